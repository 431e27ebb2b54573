import { expect, test } from 'vitest';
import { DeferredAppends } from '../../../src/server/node/peers/deferred-appends.ts';

const entries = [{ kind: 'command', index: 101, term: 1, time: 0, bytes: new Uint8Array(100_000) }];
const raft = { commitIndex: 100 };
const createApplier = () => ({
  applied: { index: 0, term: 1 },
  isFrozen: false,
});

test('holds committed appends, in order, until most earlier entries are applied', () => {
  const applier = createApplier();
  const appends = new DeferredAppends(applier, raft);
  const inbox = [];
  expect(appends.defer('large', { entries, commit: 500 })).toBe(true);
  expect(appends.defer('probe', { entries: [], commit: 500 })).toBe(true);
  appends.releaseInto(inbox);
  expect(inbox).toEqual([]);
  applier.applied.index = 90;
  appends.releaseInto(inbox);
  expect(inbox).toEqual(['large', 'probe']);
});

test('does not delay a commit, or a diverged node, which applies nothing', () => {
  expect(new DeferredAppends(createApplier(), raft).defer('new', { entries, commit: 100 })).toBe(
    false,
  );
  const frozen = new DeferredAppends({ ...createApplier(), isFrozen: true }, raft);
  expect(frozen.defer('old', { entries, commit: 500 })).toBe(false);
});
