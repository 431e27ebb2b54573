import { expect, test } from 'vitest';
import { logIndex, must, noTerm } from '../../../src/base/index.ts';
import type { Segment } from '../../../src/server/wal/segments.ts';
import { SparseIndex } from '../../../src/server/wal/sparse-index.ts';
import { at, me } from './support.ts';

const kib = 1024;
const start = {
  previousPosition: at(0, 0),
  restartPosition: at(0, 0),
  previousSyncNumber: 0,
  previousChecksum: 0,
};
const segment: Segment = {
  path: 'log/00000001.seg',
  header: { nodeId: me, lineage: null, segmentNumber: 1, ...start },
  checksumSeed: 0,
  nextMarker: null,
  fileBytes: Number.MAX_SAFE_INTEGER,
};
const markAt = (syncNumber: number) => ({
  offset: syncNumber * 64 * kib,
  syncNumber,
  chainChecksum: 0,
});

test('bounds the number of spans in a long log and still locates every entry', () => {
  const sparseIndex = new SparseIndex();
  sparseIndex.beginSegment(segment, markAt(0), { index: logIndex(0), term: noTerm });
  const syncs = 50_000;
  for (let sync = 1; sync <= syncs; sync++) sparseIndex.recordSyncEnd(markAt(sync), at(sync, 1));
  for (const index of [0, 1, 16_383, 16_384, 30_001, syncs - 1]) {
    const range = must(sparseIndex.findRangeAfter(logIndex(index), 1), 'the range exists');
    expect(range.previousPosition.index).toBeLessThanOrEqual(index);
    expect(range.lastIndex).toBeGreaterThan(index);
    // Spans have grown to four times their size, because 50,000 spans of 64 KiB exceed the limit of
    // 16,384.
    expect(range.endOffset - range.startMark.offset).toBeLessThanOrEqual(2 * 4 * 64 * kib);
  }
});

test('retains only the position of the entry that precedes an index span, not the whole entry', () => {
  const sparseIndex = new SparseIndex();
  sparseIndex.beginSegment(segment, markAt(0), at(0, 0));
  const entry = { ...at(1, 1), kind: 'command', bytes: new Uint8Array(64 * kib) };
  sparseIndex.recordSyncEnd(markAt(1), entry);
  sparseIndex.recordSyncEnd(markAt(2), at(2, 1));
  expect(sparseIndex.findRangeAfter(logIndex(1), 1)?.previousPosition).toEqual(at(1, 1));
});
