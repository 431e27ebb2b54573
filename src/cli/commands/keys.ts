import { keyForms, limits, truncateForMessage } from '../../base/index.ts';
import type { Client, WalkedFile } from '../../client/index.ts';
import { keysDirectory, keysOnHoldFile } from '../../core/paths/index.ts';
import { parseKeySpace, peekNextKey, remainingKeys } from '../../protocol/index.ts';
import type { Flag } from '../arguments/flags.ts';
import { parseWholeFlag } from '../arguments/numbers.ts';
import { formatTable } from '../operators/table.ts';
import { CliError, status } from '../output/cli-error.ts';
import { type Json, jsonLine } from '../output/output.ts';
import { type CommandContext, defineCommand } from '../subcommand.ts';

/** The number of keys that are buffered for one write. */
const linesPerWrite = 10_000;

const flagTable = [
  {
    name: 'n',
    aliases: ['count'],
    valuePlaceholder: 'count',
    description: 'how many keys to take (default 1)',
    parse: parseWholeFlag,
  },
  {
    name: 'form',
    valuePlaceholder: 'form',
    description: 'the key format of a new key space: uuid, number or short (default uuid)',
  },
  {
    name: 'start',
    valuePlaceholder: 'value',
    description: 'the first key of a new key space in the "short" format (default 1)',
    parse: parseWholeFlag,
  },
  {
    name: 'skip',
    valuePlaceholder: 'number',
    description: 'for the "short" format, how many keys to skip after a restore (default 10000)',
    parse: parseWholeFlag,
  },
  {
    name: 'begin',
    valuePlaceholder: 'number',
    description:
      'where the key space resumes: the next key for the "short" format, or the next epoch for "number"',
    parse: parseWholeFlag,
  },
  {
    name: 'status',
    valuePlaceholder: null,
    description: 'print the state of the key space instead of taking keys',
  },
] as const satisfies Flag[];

type Context = CommandContext<typeof flagTable>;

export const keys = defineCommand({
  name: 'keys',
  argumentNames: ['[space]'],
  flags: flagTable,
  summary: 'generate unique keys',
  help: `Prints the next key of a space, or with --count several keys, one per line. No key is issued twice, even after failures and
restores from a backup. Servers that start from disk images repeat numbers, unless their backup store responds in time.
The first call creates the space, whose name may contain a-z, 0-9, ".", "_" and "-". It also fixes the format:

  uuid    version 8 UUIDs (default). They increase and can be guessed, so do not use them as secrets
  number  integers of 13 or more digits that every program and spreadsheet represents exactly
  short   1, 2, 3, for people to read, starting at --start; --skip sets how many are skipped after a restore

  doozer keys --form short --start 10001 invoices

--status prints how far a space has advanced and how many keys are left. Without a space, all spaces are listed.
A space is "held" if this cluster was started from a copy, since the original may have issued the same keys. It issues
no keys until an operator sets where it resumes:

  doozer keys --begin 20001 invoices   a number above all issued keys; for the number format, an unused epoch

With --json: {"keys": [KEY, ...]}; with --status, {"space", "form", "sets", "next", "left", "held"} for each space.`,
  run: async (context, [space]) => {
    if (space === undefined || context.flags.status) return print(context, space);
    const { begin, n: count } = context.flags;
    const { keysPerSetMax: max } = limits;
    if (count !== null && (count < 1 || count > max)) {
      const hint = count < 1 ? '' : '; for more, run the command several times';
      throw new CliError(`Error: --count must be from 1 to ${max}, not ${count}${hint}`);
    }
    const client = await context.connect();
    const from = client.keys(space, parseSpaceOptions(context.flags));
    if (begin !== null) {
      await from.begin(begin);
      if (count === null) {
        await context.print(`${space} resumes at ${begin}\n`, { space, begin });
        return status.done;
      }
    }
    const taken = await from.take(count ?? 1);
    if (context.isJson) await context.terminal.write(jsonLine({ keys: taken }));
    for (let at = 0; at < taken.length && !context.isJson; at += linesPerWrite) {
      await context.terminal.write(`${taken.slice(at, at + linesPerWrite).join('\n')}\n`);
    }
    return status.done;
  },
});

function parseSpaceOptions(flags: Context['flags']) {
  const { form: text, skip, start } = flags;
  const form = keyForms.find((known) => known === text);
  if (text !== null && form === undefined) {
    throw new CliError(
      `Error: invalid --form "${truncateForMessage(text)}": expected one of ${keyForms.join(', ')}`,
    );
  }
  return {
    ...(form && { form }),
    ...(start !== null && { start }),
    ...(skip !== null && { skip }),
  };
}

type KeySpaceStatus = {
  readonly space: string;
  readonly form: string;
  readonly sets: number;
  /** The next key, or `null` if the key space has no counter and no limit. */
  readonly next: number | null;
  readonly left: number | null;
  readonly held: boolean;
};

async function print(context: CommandContext, name: string | undefined): Promise<number> {
  const all = await listSpaces(await context.connect());
  const spaces = all.filter(({ space }) => name === undefined || space === name);
  if (context.isJson) {
    await context.terminal.write(spaces.map((one): string => jsonLine(one as Json)).join(''));
  } else if (spaces.length > 0) await context.terminal.write(formatSpaceTable(spaces));
  if (spaces.length > 0) return status.done;
  const names = all.map(({ space }) => space).join(', ');
  if (name === undefined) context.printNotice('there are no key spaces; see "doozer help keys"');
  else
    context.printNotice(
      `there is no key space ${truncateForMessage(name)}${names && `; existing spaces: ${truncateForMessage(names)}`}`,
    );
  return name === undefined ? status.done : status.not;
}

async function listSpaces(client: Client): Promise<KeySpaceStatus[]> {
  const files: WalkedFile[] = [];
  for await (const file of client.walk(`${keysDirectory}/*`)) files.push(file);
  const onHoldSince = files.find(({ path }) => path === keysOnHoldFile)?.revision ?? 0;
  return files.flatMap(({ body, path, revision }): KeySpaceStatus[] => {
    const space = parseKeySpace(body);
    if (space === null) return [];
    const { form, sets } = space;
    const left = remainingKeys(space);
    const isCounted = Number.isFinite(left);
    return [
      {
        ...{ space: path.slice(keysDirectory.length + 1), form, sets, next: peekNextKey(space) },
        ...{ left: isCounted ? left : null, held: isCounted && revision < onHoldSince },
      },
    ];
  });
}

const formatSpaceTable = (spaces: readonly KeySpaceStatus[]): string =>
  formatTable([
    ['SPACE', 'FORM', 'SETS', 'NEXT', 'LEFT'],
    ...spaces.map(({ form, held, left, next, sets, space }) => [
      ...[space, form, String(sets), held ? 'held' : String(next ?? '-')],
      left === null ? 'no end' : String(left),
    ]),
  ]);
