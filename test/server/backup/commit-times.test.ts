import { expect, test } from 'vitest';
import { encodeEnvelope } from '../../../src/protocol/index.ts';
import { estimateClockPairs, wallMsAt } from '../../../src/server/backup/clocks.ts';
import { Feed } from '../../../src/server/node/reads/feed.ts';
import { pathOf } from '../../support/cluster.ts';
import { envelopeOf } from '../../support/envelope.ts';

test('the clock pair of entries that are committed together dates the first of them too', () => {
  const entries = [2365, 2372].map((time, i) => ({ kind: 'noop', index: 1 + i, term: 3, time }));
  const feed = new Feed({
    raft: { role: 'leader', term: 3, termAt: () => 0, sliceEntries: () => [] },
    applier: { state: { lineage: { epochId: '' } }, applied: entries[1] },
    clock: { now: () => 0 },
    wallMs: () => 16_000,
  });
  feed.recordCommitted(entries);
  const { clock } = feed.readAfter({ epochId: '', index: 0, term: 0 }, 1000, () => true);
  const beforeOutage = { clusterMs: 2365, wallMs: 2500 };
  expect(entries.map(({ time }) => wallMsAt([beforeOutage, clock], time))).toEqual([
    15_993, 16_000,
  ]);
});

test('a follower that missed an election does not date the new term with the pair of the old one', () => {
  let committedAtMs = 0;
  const entries = [2, 4, 4].map((term, i) => ({ kind: 'noop', index: 1 + i, term, time: 100 }));
  const feed = new Feed({
    raft: { role: 'follower', term: 4, termAt: () => 0, sliceEntries: () => [] },
    stateAge: { commitTracker: { committedAtMs: () => committedAtMs } },
    applier: { state: { lineage: { epochId: '' } }, applied: entries[2] },
    clock: { now: () => 0 },
    wallMs: () => 16_000,
  });
  for (const entry of entries) {
    committedAtMs = entry.index === 2 ? null : 0;
    feed.recordCommitted([entry]);
  }
  const read = (index) => feed.readAfter({ epochId: '', index, term: 0 }, 1000, () => true).clock;
  const pair = { clusterMs: 100, wallMs: 16_000 };
  expect([0, 1, 2].map(read)).toEqual([pair, null, pair]);
});

test('the estimate for a term ignores the writes that waited for its leader, even if they are the majority', () => {
  const envelope = envelopeOf({
    kind: 'set',
    path: pathOf('/a'),
    body: new Uint8Array(),
    guard: -1,
  });
  const write = (time, wallSeconds) => ({
    kind: 'command',
    term: 4,
    time,
    bytes: encodeEnvelope({ ...envelope, by: { name: '', address: '' }, wallSeconds }),
  });
  const entries = [write(0, 11), write(0, 12), write(0, 12), write(1000, 16)];
  expect(estimateClockPairs(entries, [], 60_000)).toEqual([{ clusterMs: 0, wallMs: 15_500 }]);
});
