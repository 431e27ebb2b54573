// Queries the change history that the connected node retains.
import { ClusterError } from '../../base/index.ts';
import { type Client, type Event, oldestRevision } from '../../client/index.ts';
import type { HistoryPage, HistoryQuery, PastChange } from '../../protocol/native/index.ts';

export type HistoryPoint =
  | { readonly kind: 'time'; readonly wallMs: number }
  | { readonly kind: 'revision' | 'etcdRevision'; readonly revision: number };

type BusyPart = NonNullable<HistoryPage['busy']>;
export type BusyGap = BusyPart['gaps'][number];
export type MissingWrite = BusyPart['writes'][number];

export type RetainedHistory = {
  /** The revision that the changes follow. */
  readonly after: number;
  readonly changes: AsyncIterable<PastChange>;
  /** The expiries up to this one have passed. 0 if the node does not say. */
  readonly passedExpiry: number;
  /**
   * Returns the revision after which the pages read so far omit nothing, which is `after` if they have
   * no gaps. A busy node can raise it during the read, so call this after consuming `changes`.
   */
  readonly getCompleteAfter: () => number;
  /** The gaps in busy files by path, and the writes in them that have a change id. Both grow as `changes` is read. */
  readonly busyGaps: ReadonlyMap<string, BusyGap>;
  readonly missingWrites: readonly MissingWrite[];
};

/**
 * Reads the changes from `start` up to the present. If `start` is `null`, begins with the oldest change, and skips
 * those that a busy node drops meanwhile. With `allowsGaps`, it also reads the older part of the history, which omits
 * counters, files with a lease and versions of busy files.
 *
 * @throws the errors of `Admin.history`.
 */
export async function readHistory(
  client: Client,
  glob: string,
  start: HistoryPoint | null,
  includesBodies: boolean,
  { allowsGaps = false }: { readonly allowsGaps?: boolean } = {},
): Promise<RetainedHistory> {
  let completeAfter = 0;
  const busyGaps = new Map<string, BusyGap>();
  const missingWrites: MissingWrite[] = [];
  const read = async (unit: HistoryQuery['unit'], after = 0) => {
    const gapOptions = { allowsGaps, allowsBusyGaps: allowsGaps };
    const page = await client.admin.history({ glob, unit, after, includesBodies, ...gapOptions });
    for (const gap of page.busy?.gaps ?? []) {
      const first = Math.min(gap.first, busyGaps.get(gap.path)?.first ?? gap.first);
      busyGaps.set(gap.path, { ...gap, first });
    }
    missingWrites.push(...(page.busy?.writes ?? []));
    const boundary = page.completeAfter;
    if (boundary > page.after) completeAfter = Math.max(completeAfter, boundary);
    if (unit === 'oldest') completeAfter = Math.max(completeAfter, page.after);
    return page;
  };
  const latest = await client.revision();
  const first = await (start === null
    ? read('oldest')
    : read(start.kind, start.kind === 'time' ? start.wallMs : start.revision));
  async function* readAll(): AsyncGenerator<PastChange> {
    for (let page = first; ;) {
      yield* page.changes;
      if (page.through >= latest) return;
      page = await read('revision', page.through).catch((error: unknown) => {
        if (start === null && error instanceof ClusterError && error.code === 'ERR_COMPACTED')
          return read('oldest');
        throw error;
      });
    }
  }
  return {
    after: first.after,
    changes: readAll(),
    passedExpiry: first.passedExpiry ?? 0,
    busyGaps,
    missingWrites,
    getCompleteAfter: () => Math.max(first.after, completeAfter),
  };
}

/** Returns the oldest revision from which on all changes are retained. */
export async function findOldestRevision(client: Client): Promise<number> {
  try {
    await client.wait('/**', 1);
    return 1;
  } catch (error) {
    const oldest = error instanceof ClusterError ? oldestRevision(error) : null;
    if (oldest === null) throw error;
    return oldest;
  }
}

/**
 * Yields the changes in `range`, which starts at the oldest revision. A full history drops that one before
 * the watch begins, so this raises `range.from` until it has a first change.
 */
export async function* watchFromOldest(
  client: Client,
  glob: string,
  range: { from: number; readonly to: number },
  previous = false,
): AsyncGenerator<Event> {
  const first = range.from;
  for (let hasYielded = false; ;) {
    try {
      for await (const event of client.watch(glob, { ...range, previous })) {
        hasYielded = true;
        yield event;
      }
      return;
    } catch (error) {
      const oldest = error instanceof ClusterError ? oldestRevision(error) : null;
      if (hasYielded || oldest === null || oldest <= range.from || oldest > range.to) throw error;
      // Skips as many as were dropped so far, because the history moves on during each attempt.
      range.from = Math.min(range.to, 2 * oldest - first);
    }
  }
}

/** How many changes to scan for a timestamp. The cluster's own changes have none. */
const untimedChangesMax = 1000;

/**
 * Returns the time of the first timestamped change at or after revision `from`, or `null` if none
 * is found.
 */
export async function findTimeOfRevision(
  client: Client,
  from: number,
  to: number,
): Promise<number | null> {
  let count = 0;
  for await (const { by } of watchFromOldest(client, '/**', { from, to })) {
    if (by) return by.time;
    if (++count > untimedChangesMax) break;
  }
  return null;
}

/**
 * Returns the last revision between `from` and `to` that was written at or before the time `ms`.
 *
 * @throws ERR_COMPACTED if compacted changes may also be later than `ms`; ERR_BAD_ARGUMENT if the time is ambiguous.
 */
export async function findRevisionAtTime(
  client: Client,
  ms: number,
  { from, to }: { readonly from: number; readonly to: number },
): Promise<number> {
  // Only the node can afford to check the order of all times in its history.
  const query = { glob: '/', unit: 'time', after: ms + 1000, includesBodies: false } as const;
  await client.admin.history(query).catch((error: unknown) => {
    if (!(error instanceof ClusterError) || error.code !== 'ERR_COMPACTED') throw error;
  });
  let last = to;
  let isKnown = false;
  const range = { from, to };
  for await (const { by, revision } of watchFromOldest(client, '/**', range)) {
    if (!by) continue;
    if (by.time > ms) {
      last = revision - 1;
      break;
    }
    isKnown = true;
  }
  if (isKnown || range.from === 1) return last;
  throw new ClusterError(
    'ERR_COMPACTED',
    `Cannot read the state at that time: changes before revision ${range.from} have been compacted; "--at ${last}" shows the oldest available state`,
  );
}

/** Returns true if the history has the changes after `revision`, except perhaps those of counters, leased files and busy files. */
export async function reachesBackTo(client: Client, revision: number): Promise<boolean> {
  if ((await findOldestRevision(client)) <= revision + 1) return true;
  const query = {
    glob: '/',
    unit: 'oldest',
    after: 0,
    includesBodies: false,
    allowsGaps: true,
    allowsBusyGaps: true,
  } as const;
  return (await client.admin.history(query)).after <= revision;
}

/** Yields the changes before revision `end` that only the history with gaps has. */
export async function* readChangesBefore(
  client: Client,
  glob: string,
  end: number,
): AsyncGenerator<PastChange> {
  const { after, changes, getCompleteAfter } = await readHistory(client, glob, null, false, {
    allowsGaps: true,
  });
  if (getCompleteAfter() === after) return;
  for await (const change of changes) {
    if (change.revision >= end) return;
    yield change;
  }
}
