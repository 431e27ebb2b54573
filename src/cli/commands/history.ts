import type { Event } from '../../client/index.ts';
import { timeText } from '../../protocol/native/index.ts';
import { Complaint, status } from '../complaint.ts';
import { allGiven, lastGiven } from '../go-flags.ts';
import { oldestOf, timeAt } from '../known-history.ts';
import { columns, spanText } from '../operators/table.ts';
import { pathArgument } from '../path-argument.ts';
import { byHelp, recordJson } from '../records.ts';
import { atFlag } from '../shared-flags.ts';
import type { Verb, VerbContext } from '../verb.ts';
import { parseWhen, whenWanted } from '../when.ts';
import { printAsItWas } from './as-it-was.ts';

export const history: Verb = {
  name: 'history',
  args: ['path'],
  flags: [
    atFlag,
    {
      name: 'by',
      value: 'name',
      text: 'only what this client did, by its name or address; may be repeated',
    },
    {
      name: 'since',
      value: 'time',
      text: 'only what was done since: 1h, 2d, or "2026-12-01 10:00"',
    },
  ],
  summary: 'show who changed what, and when',
  help: `Prints every change to the file at <path> and to all below it that the cluster remembers, the oldest first: when, at which
revision, what was done, and who did it. A glob stands for itself, as in "doozer history '/config/*'".

With -by, only what somebody of that name or address did. With -since, only what was done since: 1h, 2d, or a time such as
"2026-12-01 10:00".

With -at, prints the file as it was then, at a revision, 1h ago, or at a time; of a glob the paths that were there. So what was
deleted or written over can be had back, with the revision before:

  doozer history -at 41 /config/db | doozer add /config/db
  doozer history -json -at 41 '/config/**' | doozer backup put

How far back it goes is up to -hist of the nodes, usually a day; standard error says where it begins, and when that was.

With -json a line for each change, as "doozer watch" prints it.
${byHelp}`,
  run: async (context, [given = '']) => {
    const { connect, isJson, note, print } = context;
    const path = pathArgument(given);
    const at = lastGiven(context.flags, 'at');
    if (at !== null) return printAsItWas(context, path, at);
    const isChosen = choiceOf(context);
    const client = await connect();
    const to = await client.rev();
    const from = to === 0 ? 1 : await oldestOf(client);
    const isGlob = /[*?]/.test(path);
    const root = path.replace(/\/+$/, '');
    const isWanted = (event: Event): boolean =>
      event.kind !== 'nop' && (isGlob || event.path === root || event.path.startsWith(`${root}/`));
    const rows: string[][] = [];
    let count = 0;
    const deleted: Event[] = [];
    for await (const event of client.watch(isGlob ? path : `${root || '/'}**`, { from, to })) {
      if (!isWanted(event) || !isChosen(event)) continue;
      count++;
      if (event.kind === 'delete') deleted.push(event);
      else deleted.length = 0;
      if (isJson) await print('', recordJson(event));
      else rows.push(rowOf(event));
    }
    if (!isJson) await print(columns(rows), null);
    if (count === 0) note(`doozer: no such change to ${path} is remembered`);
    const way = wayBack(isGlob ? path : root, deleted);
    if (way !== null) note(`doozer: to have it back: ${way}`);
    if (from > 1) {
      const sinceMs = await timeAt(client, from, to);
      const when =
        sinceMs === null ? '' : `: ${spanText(Date.now() - sinceMs)} ago, at ${timeText(sinceMs)}`;
      note(`doozer: changes before revision ${from} are forgotten${when}`);
    }
    return status.done;
  },
};

/**
 * Returns the command that restores the most recently deleted files, given their delete events, or
 * `null`.
 */
function wayBack(path: string, deleted: readonly Event[]): string | null {
  const [first] = deleted;
  // The cluster itself deletes only leased files, such as locks and service instances, which should
  // not be restored.
  if (first === undefined || !deleted.some(({ by }) => by)) return null;
  const revision = first.revision - 1;
  if (deleted.every((event) => event.path === first.path)) {
    return `doozer history -at ${revision} ${first.path} | doozer add ${first.path}`;
  }
  const glob = /[*?]/.test(path) ? path : `${path}/**`;
  return `doozer history -json -at ${revision} '${glob}' | doozer backup put`;
}

/** Creates the filter for -by and -since. */
function choiceOf({ flags }: VerbContext): (event: Event) => boolean {
  const names = allGiven(flags, 'by');
  const since = lastGiven(flags, 'since');
  const sinceMs = since === null ? 0 : timeOf(since);
  // The cluster's own changes have no timestamp, so they count as being as recent as the change
  // before them.
  let isLate = since === null;
  return ({ by }) => {
    isLate ||= (by?.time ?? 0) >= sinceMs;
    return (
      isLate && (names.length === 0 || names.some((it) => it === by?.name || it === by?.address))
    );
  };
}

function timeOf(text: string): number {
  const ms = parseWhen(text);
  if (ms !== null) return ms;
  throw new Complaint(`Error: -since "${text}": wanted is ${whenWanted}`);
}

const rowOf = ({ body, by, kind, path, revision }: Event): string[] => [
  by ? timeText(by.time) : '-',
  String(revision),
  kind === 'set' ? `written, ${body.length} bytes` : 'deleted',
  path,
  by ? [by.name, by.address].filter((part) => part !== '').join(' at ') : 'the cluster itself',
];
