import { keyForms, limits, truncateForMessage } from '../../../base/index.ts';
import type { Client, WalkedFile } from '../../../client/index.ts';
import { keysDirectory, keysOnHoldFile } from '../../../core/paths/index.ts';
import { parseKeySpace, peekNextKey, remainingKeys } from '../../../protocol/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { type Json, jsonLine } from '../../kit/output/output.ts';
import { formatTable } from '../../kit/output/table.ts';
import type { Action, CommandContext } from '../subcommand.ts';

/** The number of keys that are buffered for one write. */
const linesPerWrite = 10_000;

type Context = CommandContext<KeysOptions>;

type KeysOptions = {
  readonly count?: number;
  readonly form?: string;
  readonly start?: number;
  readonly skip?: number;
  readonly begin?: number;
  readonly status?: boolean;
};

export const keys: Action<KeysOptions> = async (context, [space]) => {
  if (space === undefined || context.options.status) return print(context, space);
  const { begin, count } = context.options;
  const { keysPerSetMax: max } = limits;
  if (count !== undefined && (count < 1 || count > max)) {
    const hint = count < 1 ? '' : '; for more, run the command several times';
    throw new CliError(`Error: --count must be from 1 to ${max}, not ${count}${hint}`);
  }
  const client = await context.connect();
  const from = client.keys(space, parseSpaceOptions(context.options));
  if (begin !== undefined) {
    await from.begin(begin);
    if (count === undefined) {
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
};

function parseSpaceOptions(options: Context['options']) {
  const { form: text, skip, start } = options;
  const form = keyForms.find((known) => known === text);
  if (text !== undefined && form === undefined) {
    throw new CliError(
      `Error: invalid --form "${truncateForMessage(text)}": expected one of ${keyForms.join(', ')}`,
    );
  }
  return {
    ...(form && { form }),
    ...(start !== undefined && { start }),
    ...(skip !== undefined && { skip }),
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
