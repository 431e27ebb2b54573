import { expect, test } from 'vitest';
import { encodeEntry } from '../../../src/protocol/index.ts';
import { LogReplay } from '../../../src/server/node/log-replay.ts';
import { entry, nextLoopIteration } from '../wal/support.ts';
import { componentsWith } from './support.ts';

/** Creates the replay of ten entries, which the log returns two at a time. */
function createReplay({ isReadable = true, waitIfBacklogged = async () => {} } = {}) {
  const queued: number[] = [];
  const errors: unknown[] = [];
  const applier = {
    applied: { index: 0 },
    isFrozen: false,
    get lastQueuedIndex() {
      return queued.length;
    },
    enqueue: (entries) => queued.push(...entries.map(({ index }) => index)),
  };
  const read = async ({ index }) =>
    isReadable
      ? { kind: 'entries', entries: [1, 2].map((i) => encodeEntry(entry(index + i, 1, ''))) }
      : { kind: 'compacted' };
  const deps = componentsWith({
    applier,
    log: { read },
    snapshotWriter: { onCommitted: () => {} },
    values: { waitIfBacklogged },
    owner: { onFatalError: (error) => errors.push(error) },
  });
  const replay = new LogReplay(deps, 10);
  const run = async () => {
    for (let i = 0; i < 10; i++) {
      replay.readAhead();
      await nextLoopIteration();
    }
  };
  return { applier, errors, queued, replay, run };
}

test('reads only one chunk ahead of the one that is being applied', async () => {
  const { applier, queued, run } = createReplay();
  await run();
  expect(queued.length).toBe(4);
  applier.applied.index = 2;
  await run();
  expect(queued.length).toBe(6);
});

test('reads on for a diverged state, and passes on newly committed entries last', async () => {
  const { applier, queued, replay, run } = createReplay();
  applier.isFrozen = true;
  replay.enqueue([entry(11, 1, '')]);
  await run();
  replay.enqueue([entry(12, 1, '')]);
  expect(queued).toEqual(Array.from({ length: 12 }, (_, i) => i + 1));
});

test('waits while values are not written yet', async () => {
  const { queued, run } = createReplay({ waitIfBacklogged: () => new Promise(() => {}) });
  await run();
  expect(queued).toEqual([]);
});

test('stops the node if the log cannot be read, unless a snapshot has replaced it', async () => {
  const failed = createReplay({ isReadable: false });
  await failed.run();
  expect(failed.errors).toMatchObject([{ code: 'ERR_DISK_CORRUPT' }]);
  const replaced = createReplay({ isReadable: false });
  replaced.replay.readAhead();
  replaced.replay.cancel();
  await replaced.run();
  expect(replaced.errors).toEqual([]);
});
