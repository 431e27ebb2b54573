// Tests when a node writes a snapshot, how far it compacts the log, and how it handles a full disk.
import { expect, test } from 'vitest';
import { ClusterError, limits } from '../../../../src/base/index.ts';
import { emptyTree } from '../../../../src/core/tree/index.ts';
import { encodedEntryLength } from '../../../../src/protocol/index.ts';
import { SnapshotWriter } from '../../../../src/server/node/snapshots/writer.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { FakeNodeStore } from '../../../support/fake-node-store.ts';
import { lineLogger } from '../../../support/line-logger.ts';
import { entry, metaAt } from '../../wal/support.ts';
import { componentsWith, treeOf } from '../support.ts';

const bytesEach = encodedEntryLength(entry(100, 1));

/**
 * Creates the writer of a node that has applied 100 of 200 committed entries. The first `failures`
 * attempts hit a full disk.
 */
function createWriter({
  pin = null as number | null,
  fedEntries = 0,
  entriesKept = 0,
  failures = 0,
  reserve = 0,
  stalls = false,
  state = emptyTree(),
  lastIndex = 200,
  logReplay = { isRunning: false },
  isHistoryReady = true,
} = {}) {
  const clock = new FakeClock();
  const store = new FakeNodeStore(clock);
  const lines: string[] = [];
  const compacted: number[] = [];
  const snapshotReceiver = { isReceivingOrAwaitingInstall: false };
  const logCompactions: number[] = [];
  const begun: number[] = [];
  const applier = {
    state,
    snapshotMeta: () => metaAt(100, 2),
    applied: { index: 100 },
    isFrozen: false,
  };
  let left = failures;
  const begin = async (meta) => {
    begun.push(meta.index);
    if (stalls) await new Promise(() => {});
    const sink = await store.snapshots.begin(meta);
    const write = async (bytes) => {
      await sink.write(bytes);
      if (left-- <= 0) return;
      const cause = Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
      throw new ClusterError('ERR_DISK_FAILED', 'Cannot write', { cause });
    };
    return { ...sink, write };
  };
  const writer = new SnapshotWriter(
    componentsWith({
      clock,
      logger: lineLogger(lines),
      raft: { followerProgress: [], commitIndex: 200, lastPosition: { index: lastIndex } },
      log: {
        compact: async (through) => logCompactions.push(through),
        diskMaintenance: { releaseReservedSpace: async () => reserve-- > 0 },
      },
      applier,
      snapshotStore: { begin },
      snapshotSender: {
        logRetentionForFollowers: () => pin && { index: pin, bytes: fedEntries * bytesEach },
      },
      snapshotReceiver,
      logReplay,
      historySaver: { isReady: isHistoryReady, request: () => {} },
      options: { snapshotEveryBytes: 26 * bytesEach, catchUpLogBytes: entriesKept * bytesEach },
      owner: { queueRaftInput: ({ compactThrough }) => compacted.push(compactThrough) },
    }),
  );
  writer.onCommitted(Array.from({ length: 200 }, (_, i) => entry(i + 1, 1)));
  const written = async () => {
    writer.startWrite();
    await clock.quiet();
    return compacted[0];
  };
  return { clock, writer, written, lines, snapshotReceiver, applier, begun, logCompactions };
}

test('entries committed after a snapshot count towards the next one', async () => {
  const { writer, written } = createWriter();
  expect(writer.isDue).toBe(true);
  await written();
  expect(Math.round(writer.logTailBytes / bytesEach)).toBe(100);
});

test('unapplied entries do not make a snapshot due', async () => {
  const { writer, written } = createWriter();
  await written();
  expect(writer.isDue).toBe(false);
});

test('no snapshot is due while one from the leader is arriving or waiting to be installed', () => {
  const { writer, snapshotReceiver } = createWriter();
  snapshotReceiver.isReceivingOrAwaitingInstall = true;
  expect(writer.isDue).toBe(false);
});

test('no snapshot is due or starts while the previous one is being written', async () => {
  const { clock, writer, applier, begun } = createWriter({ stalls: true });
  writer.startWrite();
  Object.assign(applier, { snapshotMeta: () => metaAt(200, 2), applied: { index: 200 } });
  expect(writer.isDue).toBe(false);
  writer.startWrite();
  await clock.quiet();
  expect(begun).toEqual([100]);
});

test('does not compact the log before the snapshot is durable', async () => {
  const { written, logCompactions } = createWriter({ stalls: true });
  expect(await written()).toBeUndefined();
  expect(logCompactions).toEqual([]);
});

test('no snapshot is due while the log is replayed', () => {
  expect(createWriter({ logReplay: { isRunning: true } }).writer.isDue).toBe(false);
});

test('writes a snapshot when a large burst ends, even if a trickle of writes continues', () => {
  const bytes = new Uint8Array(limits.burstLogBytesMin / 16);
  const isStartedAfter = (entriesBySecond: number[], lastIndex = 200) => {
    const { writer } = createWriter({ lastIndex });
    for (const length of entriesBySecond) {
      writer.onCommitted(Array.from({ length }, () => ({ ...entry(100, 1), bytes })));
      writer.tick();
    }
    return writer.isBusy;
  };
  expect(isStartedAfter([16, 1, 1])).toBe(true);
  expect(isStartedAfter([16, 0, 16, 0]), 'short gaps').toBe(false);
  expect(isStartedAfter([16, 0, 0, 0], 201), 'a stall').toBe(false);
  expect(isStartedAfter([8, 8, 8, 8]), 'a steady load').toBe(false);
  expect(isStartedAfter([8, 0, 0, 0]), 'a small burst').toBe(false);
});

test('writes a snapshot after many small changes, if the tree is small and the history can be saved', () => {
  const { replayChangesMin: many, replaySnapshotGapMs: gapMs } = limits;
  const isStartedAfter = ({ entries = 1, events = 0, waitMs = gapMs, ...options }) => {
    const { applier, clock, writer } = createWriter(options);
    writer.onApplied();
    applier.applied = { index: 100 + entries };
    applier.state = { ...applier.state, revision: applier.state.revision + events };
    clock.now = () => waitMs;
    writer.tick();
    return writer.isBusy;
  };
  expect(isStartedAfter({ entries: many })).toBe(true);
  expect(isStartedAfter({ events: many }), 'in one entry').toBe(true);
  expect(isStartedAfter({ events: many - 1 }), 'few changes').toBe(false);
  expect(isStartedAfter({ events: many, waitMs: gapMs - 1 }), 'too soon').toBe(false);
  expect(isStartedAfter({ events: many, state: treeOf(20, 100_000) }), 'large tree').toBe(false);
  expect(isStartedAfter({ events: many, isHistoryReady: false }), 'postponed history').toBe(false);
});

test('compacts the log that a snapshot covers, except for the part retained for lagging followers', async () => {
  expect(await createWriter().written()).toBe(100);
  expect(await createWriter({ entriesKept: 150 }).written()).toBe(50);
});

test('retains the log for a follower that is receiving a snapshot, up to four snapshot intervals plus the size of that snapshot', async () => {
  expect(await createWriter({ pin: 99 }).written()).toBe(99);
  // Entries more than four intervals of 26 entries behind are compacted anyway.
  expect(await createWriter({ pin: 10 }).written()).toBe(96);
  expect(await createWriter({ pin: 10, fedEntries: 20 }).written()).toBe(76);
});

test('retries a snapshot on a full disk after deleting the reserve file', async () => {
  const { written, lines } = createWriter({ failures: 1, reserve: 1 });
  expect(await written()).toBe(100);
  expect(lines).toEqual([expect.stringContaining('snapshot written')]);
});

test('postpones a snapshot if the disk stays full, without stopping the node', async () => {
  const { clock, writer, written, lines } = createWriter({ failures: 2, reserve: 1 });
  expect(await written()).toBe(undefined);
  expect(lines).toEqual([expect.stringContaining('disk is full: cannot write a snapshot')]);
  expect(writer.isDue).toBe(false);
  await clock.advance(limits.diskRetryMs);
  expect(writer.isDue).toBe(true);
  expect(await written()).toBe(100);
});

test('a new member waits for a snapshot only if the log after the latest one is long', async () => {
  expect(createWriter({ entriesKept: 60 }).writer.prepareForNewMember()).toBeNull();
  const state = { ...emptyTree(), fileBytes: 1_000_000 };
  expect(createWriter({ state }).writer.prepareForNewMember()).toBeNull();
  const { clock, writer } = createWriter({ entriesKept: 10 });
  const prepared = writer.prepareForNewMember();
  expect(writer.isBusy).toBe(true);
  await clock.quiet();
  await prepared;
  expect(writer.isBusy).toBe(false);
  expect(writer.prepareForNewMember()).toBeNull();
});

test('a new member waits at most two seconds for a slow snapshot', async () => {
  const { clock, writer } = createWriter({ stalls: true });
  let isPrepared = false;
  void writer.prepareForNewMember()?.then(() => {
    isPrepared = true;
  });
  await clock.advance(1999);
  expect(isPrepared).toBe(false);
  await clock.advance(1);
  expect(isPrepared).toBe(true);
  expect(writer.prepareForNewMember()).toBeNull();
});
