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
      text: 'show only changes by the client with this name or address; may be repeated',
    },
    {
      name: 'since',
      value: 'time',
      text: 'show only changes since this time: 1h, 2d, or "2026-12-01 10:00"',
    },
  ],
  summary: 'show who changed what, and when',
  help: `Prints every retained change at or below <path>, oldest first, with its time, revision, operation and client. <path> may
also be a glob, as in "doozer history '/config/*'".

-by selects the changes of one client, by name or address. -since selects those after a time: 1h, 2d, or a timestamp
such as "2026-12-01 10:00".

With -at, prints the file as it was at a revision, a timestamp, or a time ago such as 1h. For a glob, prints the paths
that existed then. To recover a deleted or overwritten file, use the revision before the change:

  doozer history -at 41 /config/db | doozer add /config/db
  doozer history -json -at 41 '/config/**' | doozer backup put

The nodes' -hist sets how much history is retained, by default a day. Standard error shows the oldest revision and its time.

With -json, prints one line per change, in the format of "doozer watch".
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
    if (count === 0) note(`doozer: no matching changes to ${path} in the retained history`);
    const way = wayBack(isGlob ? path : root, deleted);
    if (way !== null) note(`doozer: to restore it, run: ${way}`);
    if (from > 1) {
      const sinceMs = await timeAt(client, from, to);
      const when =
        sinceMs === null ? '' : `: ${spanText(Date.now() - sinceMs)} ago, at ${timeText(sinceMs)}`;
      note(`doozer: the retained history starts at revision ${from}${when}`);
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
  throw new Complaint(`Error: invalid -since "${text}": expected ${whenWanted}`);
}

const rowOf = ({ body, by, kind, path, revision }: Event): string[] => [
  by ? timeText(by.time) : '-',
  String(revision),
  kind === 'set' ? `written, ${body.length} bytes` : 'deleted',
  path,
  by ? [by.name, by.address].filter((part) => part !== '').join(' at ') : 'the cluster itself',
];
