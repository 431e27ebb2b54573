import { assert, limits } from '../../base/index.ts';
import { type ClockPair, decodeEntry, encodeIncrement } from '../../protocol/index.ts';
import type { BackupStore } from './catalogue.ts';
import { wallMsAt } from './clocks.ts';
import { hashEntry, identifyEntry, isBookkeeping, totalBytes } from './entries.ts';
import { formatIncrementName } from './names.ts';
import type { NodeResponse } from './node-view.ts';
import { seal } from './seal.ts';
import { dateAfter } from './store-clock.ts';
import type { StoredLogEnd } from './stored-end.ts';

/**
 * Returns true if the new entries are all bookkeeping, which does not justify an upload. Each voter
 * adds some after every write, and a long lease does every few seconds.
 */
export function hasOnlyBookkeeping({ committed, entries }: NodeResponse): boolean {
  const last = entries.at(-1);
  const isComplete = last !== undefined && decodeEntry(last).index === committed.index;
  return isComplete && entries.every(isBookkeeping);
}

/** Uploads the entries that follow `end`, of which there is at least one. Returns the new end of the stored log. */
export async function storeIncrement(
  { store, key, wallMs }: BackupStore & { readonly wallMs: () => number },
  end: StoredLogEnd,
  { lineage, entries, digests }: Pick<NodeResponse, 'lineage' | 'entries' | 'digests'>,
  clocks: readonly ClockPair[],
): Promise<StoredLogEnd & { readonly objectName: string }> {
  const last = entries.at(-1) as Uint8Array;
  const lastEntry = identifyEntry(last);
  const { index, term, hash: beforeHash } = end.lastEntry;
  assert(
    lastEntry.index === index + entries.length,
    'B2: an increment must continue the stored log without a gap or an overlap',
  );
  const body = encodeIncrement({ before: { index, term }, beforeHash, clocks, digests, entries });
  const committedMs = wallMsAt(clocks, decodeEntry(last).time) ?? wallMs();
  const range = {
    firstIndex: index + 1,
    lastIndex: lastEntry.index,
    wallMs: await dateAfter(store, end.lastEntryWallMs, Math.round(committedMs)),
    isFinal: totalBytes(entries) >= limits.backupIncrementBytesMax / 2,
  };
  const objectName = formatIncrementName(lineage, range, hashEntry(body));
  await store.create(objectName, seal(objectName, body, key));
  const previous = entries.at(-2);
  const previousEntry = previous === undefined ? end.lastEntry : identifyEntry(previous);
  return { lastEntry, secondToLastEntry: previousEntry, lastEntryWallMs: range.wallMs, objectName };
}
