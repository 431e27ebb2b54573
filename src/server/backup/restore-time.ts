// Restores the state at a time, by the rule of `TimePlaces`. The dates of the full copies show which
// parts of the log can contain the time, and only those are read.
import { ClusterError, formatWallTime, limits, noTerm } from '../../base/index.ts';
import {
  ambiguousTimeError,
  type NamedChange,
  type TimeCandidate,
  type TimePlace,
  TimePlaces,
} from '../../core/watch/index.ts';
import { isArchived } from './archived.ts';
import { listFullCopies, type StoredEpoch } from './catalogue.ts';
import { dateEntries } from './clocks.ts';
import type { StoredCluster } from './clusters.ts';
import { type EntryIdentity, identifyEntry, noHash } from './entries.ts';
import { LogReader } from './log-reader.ts';
import { type ReplayListener, type RestoreDeps, type RestoredState, restore } from './restore.ts';
import { isCorrupt } from './seal.ts';

/** An entry or a full copy. The present has no epoch. */
type Point = {
  readonly epoch: StoredEpoch | null;
  readonly wallMs: number;
  readonly isEntry?: true;
  index: number;
  /** Why the entry after it cannot be read. */
  damage?: ClusterError;
};

/**
 * Returns `null` if the cluster has no data.
 *
 * @throws ERR_BAD_ARGUMENT if the time is ambiguous or its state is not kept; the errors of `restore`.
 */
export async function restoreAtTime(
  deps: RestoreDeps,
  { epochs }: StoredCluster,
  targetMs: number,
): Promise<RestoredState | null> {
  const begun = epochs.filter(({ state }) => state === 'begun');
  const places = await findPlaces(deps, begun, targetMs);
  if (places.length > 1) {
    const candidates: TimeCandidate[] = [];
    for (const place of places) candidates.push(...(await describePlace(deps, place)));
    throw ambiguousTimeError(targetMs, candidates);
  }
  const { after = null, before = null } = places[0] ?? {};
  if (!before?.epoch) {
    if (!after?.epoch) return null;
    const reason = `the backup starts later; the earliest state is --at ${formatWallTime(after.wallMs)}`;
    throw new ClusterError('ERR_BAD_ARGUMENT', `Cannot restore that time: ${reason}`);
  }
  const { epoch, index } = before;
  const restored = await restore(deps, epoch.claim.lineage, { kind: 'index', index });
  const gap = before.damage?.message ?? describeGap(before, after);
  if (gap === null) return { ...restored, isEndOfEpoch: after?.epoch !== epoch };
  await restored.values.close();
  throw new ClusterError(
    before.damage?.code ?? 'ERR_BAD_ARGUMENT',
    `Cannot restore that time: ${gap}; the closest earlier state is --at ${restored.state.revision} (from ${formatWallTime(before.wallMs)})`,
  );
}

/** Says why changes between two neighbouring points may be missing. Returns `null` if none are. */
function describeGap({ epoch, index, isEntry }: Point, after: Point | null): string | null {
  const pruned = 'only one state is kept for that day';
  if (!after?.epoch) return null;
  if (after.epoch === epoch) return after.index > index + 1 ? pruned : null;
  if (after.epoch.claim.index === 0) return 'the store does not show where that epoch ended';
  return !isEntry && after.epoch.claim.index > index ? pruned : null;
}

async function findPlaces(
  deps: RestoreDeps,
  epochs: readonly StoredEpoch[],
  targetMs: number,
): Promise<TimePlace<Point>[]> {
  // A log that starts with the first entry needs no full copy.
  const marks: Point[] = epochs.slice(0, 1).map((epoch) => ({ epoch, index: 0, wallMs: 0 }));
  for (const epoch of epochs)
    for (const { index, wallMs } of await listFullCopies(deps.store, epoch.claim.lineage))
      marks.push({ epoch, index, wallMs });
  // A directory that is full cannot tell its time, but must remain readable.
  const nowMs = await deps.store.nowMs().catch(() => 0);
  const present = { epoch: null, index: 0, wallMs: nowMs > targetMs ? nowMs : Infinity };
  const places = new TimePlaces<Point>(targetMs);
  for (const [at, mark] of marks.entries()) {
    const next = marks[at + 1] ?? present;
    const { last } = places;
    if (mark.index > (last?.epoch === mark.epoch ? last.index : 0)) places.add(mark);
    // If the date of a full copy is wrong, the correction is in the log beside it.
    const isNear =
      targetMs >= Math.min(mark.wallMs, next.wallMs) - limits.backupFullMs &&
      targetMs <= Math.max(mark.wallMs, next.wallMs) + limits.backupFullMs;
    if (isNear)
      await addEntries(deps, places, mark, next.epoch === mark.epoch ? next.index : Infinity);
  }
  places.add(present);
  return places.finish();
}

/** Adds the entries after `mark`, through `lastIndex`. */
async function addEntries(
  deps: RestoreDeps,
  places: TimePlaces<Point>,
  { epoch, index }: Point,
  lastIndex: number,
): Promise<void> {
  const reader = new LogReader(deps, (epoch as StoredEpoch).claim.lineage, index, []);
  await reader.listBeyond(index);
  if (reader.lacks(index + 1) && (index === 0 || lastIndex < Infinity)) return;
  try {
    let read = { index, term: noTerm, hash: noHash } as EntryIdentity;
    while (read.index < Math.min(lastIndex, reader.lastStoredIndex)) {
      const increment = await reader.readAfter(read);
      for (const { entry, wallMs } of dateEntries(increment, increment.wallMs)) {
        if (entry.index <= read.index || entry.index > lastIndex) continue;
        if (wallMs !== null) places.add({ epoch, index: entry.index, wallMs, isEntry: true });
        // An entry without a time belongs to the one before it.
        else if (places.last?.epoch === epoch) places.last.index = entry.index;
      }
      read = identifyEntry(increment.entries.at(-1) as Uint8Array);
      deps.onProgress?.(`times up to entry ${read.index}`);
    }
  } catch (error) {
    if (!(isCorrupt(error) || isArchived(error)) || places.last?.epoch !== epoch) throw error;
    places.last.damage = error as ClusterError;
  }
}

/** Replays the log around a place, to find its revision and the changes beside it. */
async function describePlace(
  deps: RestoreDeps,
  { before: point }: TimePlace<Point>,
): Promise<TimeCandidate[]> {
  if (!point?.epoch) return [];
  const { epoch, index } = point;
  const changes: Record<'before' | 'after', NamedChange | null> = { before: null, after: null };
  const onEntry: ReplayListener = async ({ entry, wallMs }, events) => {
    const event = events.find(({ kind, path }) => kind !== 'nop' && !path.startsWith('/ctl/'));
    if (event === undefined || wallMs === null || changes.after !== null) return;
    changes[entry.index <= index ? 'before' : 'after'] = {
      text: `${event.kind} ${event.path}`,
      wallMs,
    };
  };
  const listening = { ...deps, onEntry, needsLaterEntries: () => changes.after === null };
  const { state, values } = await restore(listening, epoch.claim.lineage, { kind: 'index', index });
  await values.close();
  return [{ ...changes, revision: state.revision }];
}
