import { keyForms, limits, shown } from '../../base/index.ts';
import type { Client, WalkedFile } from '../../client/index.ts';
import { heldKeysFile, keysFolder } from '../../core/paths/index.ts';
import { leftIn, nextKeyOf, parseKeySpace } from '../../protocol/index.ts';
import { Complaint, status } from '../complaint.ts';
import { isOn, lastGiven } from '../go-flags.ts';
import { numberOf, numberValidator } from '../numbers.ts';
import { columns } from '../operators/table.ts';
import { type Json, jsonLine } from '../output.ts';
import { startFlag } from '../shared-flags.ts';
import type { Verb, VerbContext } from '../verb.ts';

/** The number of keys that are buffered for one write. */
const linesAtOnce = 10_000;

export const keys: Verb = {
  name: 'keys',
  args: ['[space]'],
  flags: [
    {
      name: 'n',
      value: 'count',
      text: 'how many keys to take (default 1)',
      validate: numberValidator('n'),
    },
    {
      name: 'form',
      value: 'form',
      text: 'the key format of a new space: uuid, number or short (default uuid)',
    },
    { ...startFlag, validate: numberValidator('start') },
    {
      name: 'skip',
      value: 'number',
      text: 'how many short keys to skip after a restore (default 10000)',
      validate: numberValidator('skip'),
    },
    {
      name: 'begin',
      value: 'number',
      text: 'the next key of a short space, or the next epoch of a number space',
      validate: numberValidator('begin'),
    },
    {
      name: 'status',
      value: null,
      text: 'print the state of the space instead of taking keys',
    },
  ],
  summary: 'generate unique keys',
  help: `Prints the next key of a space, or with -n several keys, one per line. No key is issued twice, even after failures and
restores. The first call creates the space, whose name may contain a-z, 0-9, ".", "_" and "-". It also fixes the format:

  uuid    version 8 UUIDs (default). They increase and can be guessed, so do not use them as secrets
  number  integers of 13 or more digits that every program and spreadsheet represents exactly
  short   1, 2, 3, for people to read, starting at -start; -skip sets how many are skipped after a restore

  doozer keys -form short -start 10001 invoices

-status prints how far a space has advanced and how many keys are left. Without a space, all spaces are listed.
A space is "held" if this cluster was started from a copy, since the original may have issued the same keys. It issues
no keys until an operator sets where it resumes:

  doozer keys -begin 20001 invoices   a number above all issued keys; for the number format, an unused epoch

With -json: {"keys": [KEY, ...]}; with -status, {"space", "form", "sets", "next", "left", "held"} for each space.`,
  run: async (context, [space]) => {
    const { flags } = context;
    if (space === undefined || isOn(flags, 'status')) return print(context, space);
    const [begin, count] = [numberOf(flags, 'begin'), numberOf(flags, 'n')];
    const { keysOfSetMax: max } = limits;
    if (count !== null && (count < 1 || count > max)) {
      const way = count < 1 ? '' : '; for more, run the command several times';
      throw new Complaint(`Error: -n must be from 1 to ${max}, not ${count}${way}`);
    }
    const client = await context.connect();
    const from = client.keys(space, optionsOf(flags));
    if (begin !== null) {
      await from.begin(begin);
      if (count === null) {
        await context.print(`${space} goes on at ${begin}\n`, { space, begin });
        return status.done;
      }
    }
    const taken = await from.take(count ?? 1);
    if (context.isJson) await context.terminal.write(jsonLine({ keys: taken }));
    for (let at = 0; at < taken.length && !context.isJson; at += linesAtOnce) {
      await context.terminal.write(`${taken.slice(at, at + linesAtOnce).join('\n')}\n`);
    }
    return status.done;
  },
};

function optionsOf(flags: VerbContext['flags']) {
  const text = lastGiven(flags, 'form');
  const [skip, start] = [numberOf(flags, 'skip'), numberOf(flags, 'start')];
  const form = keyForms.find((known) => known === text);
  if (text !== null && form === undefined) {
    throw new Complaint(
      `Error: invalid -form "${shown(text)}": expected one of ${keyForms.join(', ')}`,
    );
  }
  return {
    ...(form && { form }),
    ...(start !== null && { start }),
    ...(skip !== null && { skip }),
  };
}

type Space = {
  readonly space: string;
  readonly form: string;
  readonly sets: number;
  /** `null` for a space that has no counter and no limit. */
  readonly next: number | null;
  readonly left: number | null;
  readonly held: boolean;
};

async function print(context: VerbContext, wanted: string | undefined): Promise<number> {
  const all = await spacesOf(await context.connect());
  const spaces = all.filter(({ space }) => wanted === undefined || space === wanted);
  if (context.isJson) {
    await context.terminal.write(spaces.map((one): string => jsonLine(one as Json)).join(''));
  } else if (spaces.length > 0) await context.terminal.write(tableOf(spaces));
  if (spaces.length > 0) return status.done;
  const names = all.map(({ space }) => space).join(', ');
  if (wanted === undefined) context.note('there are no key spaces; see "doozer help keys"');
  else
    context.note(
      `there is no key space ${shown(wanted)}${names && `; existing spaces: ${shown(names)}`}`,
    );
  return wanted === undefined ? status.done : status.not;
}

async function spacesOf(client: Client): Promise<Space[]> {
  const files: WalkedFile[] = [];
  for await (const file of client.walk(`${keysFolder}/*`)) files.push(file);
  const heldAt = files.find(({ path }) => path === heldKeysFile)?.revision ?? 0;
  return files.flatMap(({ body, path, revision }): Space[] => {
    const space = parseKeySpace(body);
    if (space === null) return [];
    const { form, sets } = space;
    const left = leftIn(space);
    const isCounted = Number.isFinite(left);
    return [
      {
        ...{ space: path.slice(keysFolder.length + 1), form, sets, next: nextKeyOf(space) },
        ...{ left: isCounted ? left : null, held: isCounted && revision < heldAt },
      },
    ];
  });
}

const tableOf = (spaces: readonly Space[]): string =>
  columns([
    ['SPACE', 'FORM', 'SETS', 'NEXT', 'LEFT'],
    ...spaces.map(({ form, held, left, next, sets, space }) => [
      ...[space, form, String(sets), held ? 'held' : String(next ?? '-')],
      left === null ? 'no end' : String(left),
    ]),
  ]);
