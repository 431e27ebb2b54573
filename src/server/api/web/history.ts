import { limits, must, type Revision } from '../../../base/index.ts';
import {
  compileGlob,
  controlDirectory,
  type Glob,
  isBelow,
  type Path,
} from '../../../core/paths/index.ts';
import { type Event, eventFiles, type Scan, wasLeased } from '../../../core/tree/index.ts';
import type { ClientNode } from '../../node/index.ts';
import type { HistoryEntry, HistoryPage } from './messages.ts';

const everything = must(compileGlob('/**'), '/** is a valid glob');

const isAtOrBelow = (path: Path, directory: Path): boolean =>
  path === directory || isBelow(path, directory);

/** Unlike `event.previous`, this never reads from the disk. */
const hasPrevious = (event: Event): boolean =>
  eventFiles(event, true).length > eventFiles(event, false).length;

/** Returns the event at `revision`, or `null` if it was compacted or the client may not read it. */
export function findEvent(node: ClientNode, revision: number): Event | null {
  if (revision > node.view().revision) return null;
  const past = node.findPastEvent(everything, revision as Revision, 1);
  return past.kind === 'found' && past.event.revision === revision ? past.event : null;
}

/**
 * Finds the latest changes at or below `path` within a range of revisions. History can only be read
 * forwards, so this reads one window after another, starting with the latest.
 */
export function* scanHistory(
  node: ClientNode,
  path: Path,
  range: { readonly min: number; readonly max: number },
): Scan<HistoryPage> {
  const glob = must(compileGlob(`${path}**`), 'a path followed by ** is a valid glob');
  // The members' heartbeats under /ctl would crowd out everything else in the root's history.
  const includesControl = isAtOrBelow(path, controlDirectory);
  const isShown = (event: Event): boolean =>
    (event.kind === 'set' || hasPrevious(event)) &&
    isAtOrBelow(event.path, path) &&
    (includesControl || !isAtOrBelow(event.path, controlDirectory));
  const to = Math.min(range.max, node.view().revision);
  const entries: HistoryEntry[] = [];
  let from = to + 1;
  let isOldest = false;
  while (from > range.min && !isOldest) {
    const start = Math.max(range.min, from - limits.webPastRevisions);
    const window = yield* scanWindow(node, glob, start, from, isShown);
    entries.push(...window.entries.reverse());
    isOldest = window.start > start || start === 1;
    from = window.start;
    const last = entries[limits.webPastEvents - 1];
    if (last !== undefined && entries.length > limits.webPastEvents) {
      entries.length = limits.webPastEvents;
      return { entries, from: last.revision, to, isOldest: false };
    }
  }
  return { entries, from, to, isOldest };
}

/** Reads the revisions from `start` up to but excluding `end`. The result starts later after a compaction. */
function* scanWindow(
  node: ClientNode,
  glob: Glob,
  start: number,
  end: number,
  isShown: (event: Event) => boolean,
): Scan<{ entries: HistoryEntry[]; start: number }> {
  let window = { entries: [] as HistoryEntry[], start };
  for (let next = start; next < end; ) {
    const before = next;
    const past = node.findPastEvent(glob, next as Revision, end - next);
    if (past.kind === 'compacted') {
      next = Math.min(past.oldestRevision, end);
      window = { entries: [], start: next };
      continue;
    }
    next = past.kind === 'none' ? past.nextRevision : past.event.revision + 1;
    if (past.kind === 'found' && isShown(past.event)) window.entries.push(toEntry(past.event));
    // One entry beyond a page shows that there are more.
    if (window.entries.length > limits.webPastEvents + 1) window.entries.shift();
    yield next - before;
  }
  return window;
}

function toEntry(event: Event): HistoryEntry {
  const { by, kind, path, revision, wallSeconds } = event;
  return {
    revision,
    path,
    kind: kind === 'delete' ? 'deleted' : hasPrevious(event) ? 'changed' : 'created',
    by: by && { name: by.name, address: by.address, timeMs: wallSeconds * 1000 },
    wasLeased: wasLeased(event),
  };
}
