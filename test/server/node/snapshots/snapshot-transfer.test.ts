// Tests a snapshot sender and its receivers over links that lose and duplicate messages.
import { expect, test } from 'vitest';
import { bootNumber, limits, logIndex, term } from '../../../../src/base/index.ts';
import {
  diskValuesVersion,
  encodeSnapshot,
  type TreeState,
} from '../../../../src/core/tree/index.ts';
import type { NodeMessage, PeerFrame } from '../../../../src/protocol/index.ts';
import { SnapshotReceiver } from '../../../../src/server/node/snapshots/receiver.ts';
import { SnapshotSender } from '../../../../src/server/node/snapshots/sender.ts';
import {
  LocalSnapshot,
  toPortableSnapshot,
  ValueFiles,
  Values,
  valueDefaults,
} from '../../../../src/server/values/index.ts';
import { idOf, letterOf } from '../../../support/cluster.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { FakeNodeStore, joined } from '../../../support/fake-node-store.ts';
import { memoryDisk } from '../../../support/memory-disk.ts';
import { toSource } from '../../values/support.ts';
import { componentsWith, metaOf, treeOf } from '../support.ts';

const leader = idOf('A');
const big = (count: number): TreeState => treeOf(count, 100 * 1024);

type Chunk = Extract<NodeMessage, { kind: 'snapshotPiece' }>;
type Ack = Extract<NodeMessage, { kind: 'snapshotAck' }>;

class TransferHarness {
  readonly clock = new FakeClock();
  readonly source = new FakeNodeStore(this.clock);
  readonly receivers = new Map<string, SnapshotReceiver>();
  readonly stores = new Map<string, FakeNodeStore>();
  readonly pieces: Chunk[] = [];
  readonly ended: string[] = [];
  readonly lostValues = new Map();
  /** Receivers that may install a snapshot in their next loop iteration. */
  readonly arrived: string[] = [];
  readonly values = { lost: this.lostValues };
  commitIndex = 0;
  isWriting = false;
  freeBytes = Infinity;
  /** How many copies of a chunk or an acknowledgement are delivered. */
  copies: (message: Chunk | Ack) => number = () => 1;
  /** The bandwidth of the links, which carry one frame at a time. */
  bytesPerMs = Number.POSITIVE_INFINITY;
  #freeAtMs = 0;

  readonly sender = new SnapshotSender(
    componentsWith({
      clock: this.clock,
      links: {
        send: (to, frame) => this.carry(letterOf(to), frame),
        getProtocolVersion: () => 12,
        unsentBytes: () => (this.#freeAtMs > this.clock.now() ? 1 : 0),
      },
      applier: { isFrozen: false },
      snapshotStore: this.source.snapshots,
      snapshotWriter: { rewriteUnreadable: () => {} },
      values: this.values,
      owner: {
        queueRaftInput: ({ to, isDelivered }) =>
          this.ended.push(`${letterOf(to)} ${isDelivered ? 'delivered' : 'given up'}`),
      },
    }),
  );

  /** Creates a harness whose source has a snapshot of `state`. */
  static async of(state: TreeState, corrupt = false): Promise<TransferHarness> {
    const harness = new TransferHarness();
    const sink = await harness.source.snapshots.begin(metaOf(state));
    const bytes = joined([...encodeSnapshot(state)]);
    if (corrupt) bytes[bytes.length >> 1] ^= 1;
    const kept = sink.write(bytes).then(sink.finish);
    await harness.clock.quiet();
    await kept;
    return harness;
  }

  join(letter: string, values?: Values): SnapshotReceiver {
    const store = new FakeNodeStore(this.clock);
    const harness = this;
    const acked = (_: unknown, ack: Ack) =>
      this.clock.soon(() => {
        if (ack.kind !== 'snapshotAck') return this.sender.onPortableWanted(idOf(letter));
        for (let i = this.copies(ack); i > 0; i--) this.sender.onAck(idOf(letter), ack);
      });
    const receiver = new SnapshotReceiver(
      componentsWith({
        clock: this.clock,
        raft: {
          get commitIndex() {
            return harness.commitIndex;
          },
        },
        applier: { isFrozen: false, applied: { index: 0 }, state: treeOf(0) },
        snapshotStore: store.snapshots,
        snapshotWriter: {
          onSnapshotInstalled: () => {},
          get isBusy() {
            return harness.isWriting;
          },
        },
        values:
          values ??
          new Values({
            options: valueDefaults,
            disk: { getFreeBytes: async () => this.freeBytes },
          }),
        valueMaintenance: { onSnapshotReceived: () => {} },
        outbox: { add: acked, flush: () => {} },
        owner: { wakeLoop: () => this.arrived.push(letter) },
      }),
    );
    this.receivers.set(letter, receiver);
    this.stores.set(letter, store);
    return receiver;
  }

  send(letter: string, state: TreeState, inTerm = 2): void {
    this.sender.send(idOf(letter), { kind: 'snapshot', term: term(inTerm), meta: metaOf(state) });
  }

  carry(letter: string, frame: PeerFrame): void {
    if (this.bytesPerMs === Number.POSITIVE_INFINITY) {
      return this.clock.soon(() => this.deliver(letter, frame));
    }
    const chunks = frame.nodeMessages as readonly Chunk[];
    const bytes = chunks.reduce((sum, chunk) => sum + chunk.bytes.length, 0);
    const nowMs = this.clock.now();
    this.#freeAtMs = Math.max(nowMs, this.#freeAtMs) + bytes / this.bytesPerMs;
    this.clock.after(this.#freeAtMs - nowMs, () => this.deliver(letter, frame));
  }

  deliver(letter: string, { messages, nodeMessages }: PeerFrame): void {
    const receiver = this.receivers.get(letter);
    for (const chunk of nodeMessages as Chunk[]) {
      this.pieces.push(chunk);
      for (let i = this.copies(chunk); i > 0; i--) receiver?.onChunk(leader, chunk);
    }
    for (const message of messages) {
      void receiver?.onSnapshotMessage(leader, bootNumber(1), message as never);
    }
  }
}

/**
 * Simulates the loop iteration that installs the pending snapshot. Returns `null` if there is none.
 */
function installed(receiver: SnapshotReceiver): TreeState | null {
  const input = receiver.takeRaftInput();
  const { state } =
    input?.kind === 'message' && input.message.kind === 'snapshot'
      ? receiver.takeForInstall(input.message.meta.index)
      : { state: null };
  receiver.discardIfPassedToCore();
  return state;
}

/** Returns a whole snapshot as one chunk. */
function singleChunk(state: TreeState): Chunk {
  const bytes = joined([...encodeSnapshot(state)]);
  const meta = metaOf(state);
  const { index, term: inTerm } = meta;
  const location = { index, term: inTerm, position: 0, size: bytes.length };
  return { kind: 'snapshotPiece', ...location, meta, bytes };
}

test('a snapshot arrives complete and durable despite lost and duplicated chunks and acknowledgements', async () => {
  const state = big(60);
  const harness = await TransferHarness.of(state);
  const receiver = harness.join('B');
  let n = 0;
  harness.copies = () => [1, 2, 0, 1, 1][n++ % 5] ?? 1;
  harness.send('B', state);
  await harness.clock.advance(20_000);
  expect(harness.ended).toEqual(['B delivered']);
  expect(harness.arrived).toEqual(['B']);
  expect(harness.stores.get('B')?.snapshotsWritten).toBe(1);
  // No other snapshot may replace it until the core has installed or declined it.
  expect(receiver.isReceivingOrAwaitingInstall).toBe(true);
  expect(installed(receiver)?.filesDigest).toEqual(state.filesDigest);
  expect(receiver.isReceivingOrAwaitingInstall).toBe(false);
});

test.each([
  ['blocks to a peer with value files', true, [0x80]],
  ['the portable form once a peer without a disk has declined blocks', false, [0x80, 3]],
])('sends %s', async (_, hasDisk, firstBytes) => {
  const openValues = async () =>
    new Values(await ValueFiles.open(memoryDisk(), { ...valueDefaults, valueCacheBytes: 0 }));
  const state = { ...big(3), behaviourVersion: diskValuesVersion };
  const [harness, values, chunks] = [new TransferHarness(), await openValues(), []];
  const sink = { write: async (chunk) => void chunks.push(chunk), finish: async () => {} };
  await new LocalSnapshot(values, state).writeAll(sink);
  const openStored = async () => ({ ...toSource(joined(chunks)), meta: metaOf(state) });
  const openLatest = async () => toPortableSnapshot(await openStored(), values);
  Object.assign(harness.source.snapshots, { openStored, openLatest });
  Object.assign(harness.values, { files: values.files, hasValueFiles: true, hold: () => () => {} });
  const receiver = harness.join('B', hasDisk ? await openValues() : new Values());
  harness.send('B', state);
  await harness.clock.advance(500);
  expect(harness.ended).toEqual(['B delivered']);
  const firstChunks = harness.pieces.filter(({ position }) => position === 0);
  expect(firstChunks.map(({ bytes }) => bytes[0])).toEqual(firstBytes);
  expect(installed(receiver)?.filesDigest).toEqual(state.filesDigest);
});

test('sends at most one window of unacknowledged bytes', async () => {
  const state = big(60);
  const harness = await TransferHarness.of(state);
  harness.join('B');
  harness.copies = ({ kind }) => (kind === 'snapshotAck' ? 0 : 1);
  harness.send('B', state);
  await harness.clock.advance(500);
  expect(harness.pieces.length).toBe(8);
  const sent = harness.pieces.reduce((sum, { bytes }) => sum + bytes.length, 0);
  expect(sent).toBeLessThanOrEqual(8 * limits.snapshotChunkBytesMax);
});

test('sends each chunk only once over a slow link', async () => {
  const state = big(60);
  const harness = await TransferHarness.of(state);
  harness.join('B');
  harness.bytesPerMs = 100;
  harness.send('B', state);
  await harness.clock.advance(90_000);
  expect(harness.ended).toEqual(['B delivered']);
  const positions = harness.pieces.map(({ position }) => position);
  expect(positions).toEqual([...new Set(positions)]);
});

test('a re-elected leader continues its running stream', async () => {
  const state = big(60);
  const harness = await TransferHarness.of(state);
  const receiver = harness.join('B');
  harness.bytesPerMs = 1000;
  harness.send('B', state);
  await harness.clock.advance(3000);
  const inTerm = 4;
  harness.send('B', state, inTerm);
  await harness.clock.advance(10_000);
  expect(harness.ended).toEqual(['B delivered']);
  expect(harness.pieces.filter(({ position }) => position === 0).length).toBe(1);
  // The message must carry the new term, or B would reject it.
  expect(receiver.takeRaftInput()).toMatchObject({ message: { kind: 'snapshot', term: inTerm } });
});

test('aborts the stream to an unresponsive receiver, and can start a new one', async () => {
  const state = big(3);
  const harness = await TransferHarness.of(state);
  harness.send('B', state);
  await harness.clock.advance(4900);
  expect(harness.ended).toEqual([]);
  await harness.clock.advance(2000);
  expect(harness.ended).toEqual(['B given up']);
  harness.join('B');
  harness.send('B', state);
  await harness.clock.advance(100);
  expect(harness.ended[1]).toBe('B delivered');
});

test('does not acknowledge a corrupt snapshot or one with the wrong index', async () => {
  const state = big(3);
  const harness = await TransferHarness.of(state, true);
  const receiver = harness.join('B');
  harness.send('B', state);
  await harness.clock.advance(10_000);
  expect(harness.ended).toEqual(['B given up']);
  const chunk = singleChunk(treeOf(3));
  const meta = { ...metaOf(treeOf(3)), index: logIndex(4) };
  receiver.onChunk(leader, { ...chunk, index: logIndex(4), meta });
  await harness.clock.quiet();
  expect([harness.arrived, receiver.isReceivingOrAwaitingInstall]).toEqual([[], false]);
  expect(harness.stores.get('B')?.snapshotsWritten).toBe(0);
});

test('acknowledges a snapshot that it does not need immediately, without writing it', async () => {
  const state = big(30);
  const harness = await TransferHarness.of(state);
  harness.join('B');
  harness.commitIndex = 30;
  harness.send('B', state);
  await harness.clock.advance(100);
  expect(harness.ended).toEqual(['B delivered']);
  expect(harness.stores.get('B')?.snapshotsWritten).toBe(0);
});

test('starts no transfer while the receiver writes its own snapshot, and the sender retries', async () => {
  const state = big(3);
  const harness = await TransferHarness.of(state);
  harness.join('B');
  harness.isWriting = true;
  harness.send('B', state);
  await harness.clock.advance(1500);
  expect(harness.arrived).toEqual([]);
  harness.isWriting = false;
  await harness.clock.advance(2000);
  expect(harness.arrived).toEqual(['B']);
});

test('a receiver reports the space that it lacks, and leaves the store to its own snapshots', async () => {
  const state = big(3);
  const harness = await TransferHarness.of(state);
  const receiver = harness.join('B');
  harness.freeBytes = 1000;
  harness.send('B', state);
  await harness.clock.advance(1500);
  expect(receiver.isReceivingOrAwaitingInstall).toBe(false);
  expect(receiver.awaitedDiskBytes).toBeGreaterThan(harness.pieces[0].size);
  harness.freeBytes = receiver.awaitedDiskBytes;
  await harness.clock.advance(2000);
  expect(harness.arrived).toEqual(['B']);
  expect(receiver.awaitedDiskBytes).toBe(0);
});

/** Starts a transfer to B that stalls because its acknowledgements are lost. */
async function stalledTransfer(state: TreeState) {
  const harness = await TransferHarness.of(state);
  const receiver = harness.join('B');
  harness.copies = ({ kind }) => (kind === 'snapshotAck' ? 0 : 1);
  harness.send('B', state);
  await harness.clock.advance(100);
  expect(receiver.isReceivingOrAwaitingInstall).toBe(true);
  return { stage: harness, receiver };
}

test('aborts a transfer whose sender is gone', async () => {
  const { stage: harness, receiver } = await stalledTransfer(big(60));
  void harness.sender.stop();
  await harness.clock.advance(9000);
  receiver.discardIfStalled(harness.clock.now());
  expect(receiver.isReceivingOrAwaitingInstall).toBe(true);
  await harness.clock.advance(2000);
  receiver.discardIfStalled(harness.clock.now());
  await harness.clock.quiet();
  expect(receiver.isReceivingOrAwaitingInstall).toBe(false);
});

test('a new snapshot replaces a partial one, but not one that is waiting to be installed', async () => {
  const { stage: harness, receiver } = await stalledTransfer(big(60));
  const feed = async (state: TreeState): Promise<void> => {
    receiver.onChunk(idOf('C'), singleChunk(state));
    const message = { kind: 'snapshot', term: term(2), meta: metaOf(state) } as const;
    void receiver.onSnapshotMessage(idOf('C'), bootNumber(1), message);
    await harness.clock.quiet();
  };
  await feed(treeOf(3));
  await feed(treeOf(5));
  expect(installed(receiver)?.appliedIndex).toBe(3);
  // The sender retries, so the snapshot is not lost.
  await feed(treeOf(5));
  expect(installed(receiver)?.appliedIndex).toBe(5);
});

test('stop ends transfers on both sides', async () => {
  const { stage: harness, receiver } = await stalledTransfer(big(60));
  const stopped = Promise.all([harness.sender.stop(), receiver.stop()]);
  await harness.clock.quiet();
  await stopped;
  expect(receiver.isReceivingOrAwaitingInstall).toBe(false);
  const sent = harness.pieces.length;
  await harness.clock.advance(10_000);
  expect(harness.pieces.length).toBe(sent);
});

test('a late duplicate of the first chunk does not restart the transfer', async () => {
  const state = big(60);
  const harness = await TransferHarness.of(state);
  const receiver = harness.join('B');
  let acks = 0;
  harness.copies = ({ kind }) => (kind === 'snapshotAck' && ++acks > 4 ? 0 : 1);
  harness.send('B', state);
  await harness.clock.quiet();
  const [first] = harness.pieces;
  receiver.onChunk(leader, first);
  await harness.clock.quiet();
  const sent = harness.pieces.length;
  harness.copies = () => 1;
  await harness.clock.advance(3000);
  expect(harness.ended).toEqual(['B delivered']);
  // Acknowledged chunks are not resent.
  expect(harness.pieces.slice(sent).every(({ position }) => position > 0)).toBe(true);
});

test('a sender with a lost value delays the next attempt', async () => {
  const state = big(1);
  const harness = await TransferHarness.of(state);
  harness.lostValues.set({}, {});
  harness.source.snapshots.openLatest = () => Promise.reject(new Error('a value is damaged'));
  harness.send('B', state);
  await harness.clock.advance(limits.diskRetryMs - 1);
  expect(harness.ended).toEqual([]);
  await harness.clock.advance(1);
  expect(harness.ended).toEqual(['B given up']);
});
