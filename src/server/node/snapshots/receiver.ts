import {
  assert,
  type BootNumber,
  ClusterError,
  isDiskFull,
  type LogIndex,
  limits,
  type NodeId,
  type Term,
} from '../../../base/index.ts';
import type { Input, Message, Position, SnapshotMeta } from '../../../core/raft/index.ts';
import { memoryUsage, type TreeState } from '../../../core/tree/index.ts';
import type { SnapshotStore } from '../../../io/interfaces/index.ts';
import type { NodeMessage } from '../../../protocol/index.ts';
import { IncomingBlocks, IncomingSnapshot, isBlockForm, type Values } from '../../values/index.ts';
import type { CommonDeps } from '../common.ts';
import type { Timing } from '../options.ts';
import { stallMsMax } from './sender.ts';

type SnapshotMessage = Extract<Message, { kind: 'snapshot' }>;
type SnapshotChunk = Extract<NodeMessage, { kind: 'snapshotPiece' }>;

/** A complete snapshot: stored durably but not installed, decoded, and with its digest verified. */
export type ReceivedSnapshot = { readonly meta: SnapshotMeta; readonly state: TreeState };

export type SnapshotReceiverDeps = CommonDeps & {
  readonly timing: Timing;
  readonly applier: {
    readonly isFrozen: boolean;
    readonly applied: Position;
    readonly state: TreeState;
  };
  readonly snapshotStore: SnapshotStore;
  readonly values: Values;
  readonly valueMaintenance: { readonly onSnapshotReceived: () => void };
  readonly snapshotWriter: { readonly isBusy: boolean; readonly onSnapshotInstalled: () => void };
};

type IncomingTransfer = {
  readonly from: NodeId;
  readonly meta: SnapshotMeta;
  readonly size: number;
  readonly snapshot: IncomingSnapshot | IncomingBlocks;
  receivedBytes: number;
  loggedAtMs: number;
};

/**
 * Receives the chunks of one snapshot at a time. The core is notified once all bytes have arrived,
 * and may install the snapshot in that loop iteration. No other snapshot can replace it until the
 * iteration ends.
 */
export class SnapshotReceiver {
  readonly #deps: SnapshotReceiverDeps;
  #transfer: IncomingTransfer | null = null;
  #received: ReceivedSnapshot | null = null;
  /**
   * The Raft message for the received snapshot, to be passed to the core in the next loop
   * iteration.
   */
  #pendingRaftInput: Input | null = null;
  /** True if the snapshot's Raft message was passed to the core in the current loop iteration. */
  #wasPassedToCore = false;
  /** True from just before a transfer starts until its sink is finished or aborted. */
  #isSinkOpen = false;
  #progressAtMs = 0;
  #isStopped = false;
  /** The index of the latest snapshot that did not fit into memory. */
  #tooLargeIndex: LogIndex | null = null;
  /** The latest snapshot that did not fit on the disk, and the free space that it needs. */
  #awaitingSpace: { readonly index: LogIndex; readonly bytes: number } | null = null;
  /** Serialises the processing of chunks. */
  #workQueue: Promise<void> = Promise.resolve();

  constructor(deps: SnapshotReceiverDeps) {
    this.#deps = deps;
  }

  /**
   * True while a snapshot is being received or waits to be installed. The store can hold only one
   * such snapshot.
   */
  get isReceivingOrAwaitingInstall(): boolean {
    return this.#isSinkOpen || this.#received !== null;
  }

  /**
   * True if this node cannot catch up, because the snapshot that it needs does not fit into its
   * memory.
   */
  get isNeededSnapshotTooLarge(): boolean {
    return this.#tooLargeIndex !== null && this.#deps.applier.applied.index < this.#tooLargeIndex;
  }

  /** The free disk space that this node needs in order to catch up, or 0 if it lacks none. */
  get awaitedDiskBytes(): number {
    const awaiting = this.#awaitingSpace;
    return awaiting === null || this.#isPast(awaiting.index) ? 0 : awaiting.bytes;
  }

  onChunk(from: NodeId, chunk: SnapshotChunk): void {
    this.#enqueue(() => this.#receiveChunk(from, chunk));
  }

  /**
   * Resets the timeout while a slow message from `from` is arriving, since it may be the next
   * chunk.
   */
  onLinkProgress(from: NodeId): void {
    if (this.#transfer?.from === from) this.#progressAtMs = this.#deps.clock.now();
  }

  /** Handles the Raft snapshot message that follows the last chunk. */
  async onSnapshotMessage(from: NodeId, boot: BootNumber, message: SnapshotMessage): Promise<void> {
    const { owner, raft } = this.#deps;
    const { index, term } = message.meta;
    await this.#workQueue;
    if (this.#received !== null && this.#hasReceived(index, term)) {
      // Use the metadata that came with the bytes, so that the core sees exactly what will be
      // installed.
      const { meta } = this.#received;
      this.#pendingRaftInput ??= { kind: 'message', from, boot, message: { ...message, meta } };
      owner.wakeLoop();
    } else if (index <= raft.commitIndex) {
      // Nothing will be installed, but the core still replies with this node's position.
      owner.queueRaftInput({ kind: 'message', from, boot, message });
    }
  }

  /**
   * Returns the pending snapshot message once, for the iteration in which the snapshot may be
   * installed.
   */
  takeRaftInput(): Input | null {
    assert(
      !this.#wasPassedToCore,
      'the previous snapshot must be settled before another is passed to the core',
    );
    const input = this.#pendingRaftInput;
    this.#pendingRaftInput = null;
    this.#wasPassedToCore = input !== null;
    return input;
  }

  /** Returns the received snapshot, which the core has decided to install at `index`. */
  takeForInstall(index: LogIndex): ReceivedSnapshot {
    const received = this.#received;
    assert(
      received !== null && this.#wasPassedToCore,
      'the core must only install a snapshot that was received',
    );
    assert(
      received.meta.index === index,
      'the core must install the snapshot that was announced to it',
    );
    const { snapshotWriter, counters, logger } = this.#deps;
    snapshotWriter.onSnapshotInstalled();
    counters.snapshotsInstalled += 1;
    logger.info({ index, revision: received.state.revision }, 'snapshot installed');
    return received;
  }

  /**
   * Discards a snapshot that was passed to the core in the previous loop iteration, whether or not
   * it was installed.
   */
  discardIfPassedToCore(): void {
    if (this.#wasPassedToCore && this.#pendingRaftInput === null) this.#received = null;
    this.#wasPassedToCore = false;
  }

  /**
   * Takes the received snapshot if it can replace a diverged state. `upTo` is the last committed
   * index given to the applier.
   */
  takeDivergedStateReplacement(upTo: LogIndex): ReceivedSnapshot | null {
    const received = this.#received;
    if (received === null || this.#isReservedForCore) return null;
    const { index } = received.meta;
    if (index < this.#deps.applier.applied.index || index > upTo) return null;
    this.#received = null;
    return received;
  }

  /**
   * True if the core is about to be notified of the snapshot, or may install it in this iteration.
   */
  get #isReservedForCore(): boolean {
    return this.#pendingRaftInput !== null || this.#wasPassedToCore;
  }

  /**
   * Aborts a stalled transfer, which would otherwise keep this node from writing its own snapshots.
   */
  discardIfStalled(nowMs: number): void {
    // The sender times out earlier.
    const idleMsMax = 2 * stallMsMax(this.#transfer?.receivedBytes ?? 0, this.#deps.timing);
    if (this.#isReservedForCore || nowMs - this.#progressAtMs < idleMsMax) return;
    this.#received = null;
    if (this.#transfer !== null) this.#enqueue(() => this.#abort());
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#enqueue(() => this.#abort());
    await this.#workQueue;
  }

  #enqueue(work: () => Promise<void>): void {
    this.#workQueue = this.#workQueue.then(work).catch((error: unknown) => this.#onError(error));
  }

  /** Aborts the transfer if the disk is full; the sender will retry. Any other error is fatal. */
  async #onError(error: unknown): Promise<void> {
    const { logger, owner } = this.#deps;
    if (!isDiskFull(error)) return owner.onFatalError(error);
    logger.error(
      { index: this.#transfer?.meta.index ?? null },
      "disk is full: cannot store the leader's snapshot",
    );
    if (this.#transfer !== null) {
      const { meta, size } = this.#transfer;
      this.#awaitingSpace = { index: meta.index, bytes: this.#estimateDiskBytes(size) };
    }
    await this.#abort().catch(owner.onFatalError);
    this.#isSinkOpen = false;
  }

  async #receiveChunk(from: NodeId, chunk: SnapshotChunk): Promise<void> {
    if (this.#isStopped) return;
    const { index, term, position, size } = chunk;
    const ack = (through: number): void => {
      const { outbox } = this.#deps;
      outbox.add(from, { kind: 'snapshotAck', index, term, position: through });
      outbox.flush();
    };
    if (this.#isPast(index) || this.#hasReceived(index, term)) return ack(size);
    const transfer = this.#isCurrentTransfer(from, chunk)
      ? this.#transfer
      : await this.#start(from, chunk);
    if (transfer === null) return;
    // For a duplicate or a gap, acknowledge the current position so that the sender resumes from
    // there.
    if (transfer.receivedBytes === position && !(await this.#appendChunk(transfer, chunk.bytes)))
      return;
    ack(transfer.receivedBytes);
  }

  /** Returns true if this node is already past a snapshot at `index`. */
  #isPast(index: LogIndex): boolean {
    const { applier, raft } = this.#deps;
    return applier.isFrozen ? index < applier.applied.index : index <= raft.commitIndex;
  }

  /**
   * Appends a chunk. Returns false if the snapshot is invalid or too large; without an
   * acknowledgement, the sender times out.
   */
  async #appendChunk(transfer: IncomingTransfer, bytes: Uint8Array): Promise<boolean> {
    this.#progressAtMs = this.#deps.clock.now();
    try {
      await transfer.snapshot.push(bytes);
      if (!this.#fitsInMemory(transfer)) {
        await this.#abort();
        return false;
      }
      transfer.receivedBytes += bytes.length;
      this.#logProgress(transfer);
      if (transfer.receivedBytes < transfer.size) return true;
      const state = transfer.snapshot.decoder.finish();
      verifyPosition(state, transfer.meta);
      await this.#finish(transfer, state);
      return true;
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== 'ERR_DISK_CORRUPT') throw error;
      const { from, meta } = transfer;
      this.#deps.logger.error(
        { from, index: meta.index, error: error.message },
        'cannot decode the received snapshot',
      );
      await this.#abort();
      return false;
    }
  }

  #logProgress(transfer: IncomingTransfer): void {
    if (this.#progressAtMs - transfer.loggedAtMs < limits.progressLogMs) return;
    transfer.loggedAtMs = this.#progressAtMs;
    const { from, receivedBytes, size: totalBytes } = transfer;
    this.#deps.logger.info({ from, receivedBytes, totalBytes }, 'receiving a snapshot');
  }

  #fitsInMemory({ snapshot: { decoder }, meta: { index } }: IncomingTransfer): boolean {
    const { applier, logger, memory } = this.#deps;
    const freeBytes = Math.max(0, memory.treeAndSnapshotBytes - memoryUsage(applier.state, memory));
    if (decoder.usageBytes() <= freeBytes) return true;
    this.#tooLargeIndex = index;
    logger.error({ index, freeBytes }, 'snapshot rejected: it does not fit into memory');
    return false;
  }

  #hasReceived(index: LogIndex, term: Term): boolean {
    const meta = this.#received?.meta;
    return meta !== undefined && meta.index === index && meta.term === term;
  }

  #isCurrentTransfer(from: NodeId, { index, term, size }: SnapshotChunk): boolean {
    const transfer = this.#transfer;
    if (transfer === null || transfer.from !== from || transfer.size !== size) return false;
    return transfer.meta.index === index && transfer.meta.term === term;
  }

  /**
   * Starts a transfer. The first chunk of another snapshot, or from another sender, replaces the
   * current transfer.
   */
  async #start(
    from: NodeId,
    { position, meta, size, bytes }: SnapshotChunk,
  ): Promise<IncomingTransfer | null> {
    if (position !== 0 || meta === null || meta.index === this.#tooLargeIndex) return null;
    const { outbox, values } = this.#deps;
    const Incoming = isBlockForm(bytes) ? IncomingBlocks : IncomingSnapshot;
    if (isBlockForm(bytes) && !values.shouldStoreSnapshot(size)) {
      outbox.add(from, { kind: 'portableWanted', term: meta.term });
      outbox.flush();
      return null;
    }
    await this.#abort();
    if (!(await this.#hasDiskSpaceFor(meta.index, size))) return null;
    if (this.#deps.snapshotWriter.isBusy || this.#isReservedForCore) return null;
    this.#received = null;
    this.#isSinkOpen = true;
    const sink = await this.#deps.snapshotStore.begin(meta);
    const snapshot = new Incoming(values, size, sink);
    this.#transfer = {
      from,
      meta,
      size,
      snapshot,
      receivedBytes: 0,
      loggedAtMs: this.#deps.clock.now(),
    };
    return this.#transfer;
  }

  /**
   * A transfer that cannot finish would fill the disk, and keep this node from writing the
   * snapshots that free space.
   */
  async #hasDiskSpaceFor(index: LogIndex, size: number): Promise<boolean> {
    const { logger, values } = this.#deps;
    const freeBytes = (await values.files?.disk.getFreeBytes?.()) ?? Infinity;
    const neededBytes = this.#estimateDiskBytes(size);
    const fits = freeBytes >= neededBytes;
    if (!fits && this.awaitedDiskBytes === 0)
      logger.error(
        { index, freeBytes, neededBytes },
        "disk is full: cannot store the leader's snapshot",
      );
    this.#awaitingSpace = fits ? null : { index, bytes: neededBytes };
    return fits;
  }

  #estimateDiskBytes(snapshotBytes: number): number {
    // An empty node has no segments yet, and would exit if the entries after the snapshot did not fit.
    const isEmpty = this.#deps.applier.applied.index === 0;
    const logBytes = isEmpty ? 2 * Math.min(snapshotBytes, limits.segmentBytes) : 0;
    // A reference adds up to a sixteenth to the size of its value.
    return Math.ceil((17 / 16) * snapshotBytes) + logBytes;
  }

  async #finish(transfer: IncomingTransfer, state: TreeState): Promise<void> {
    await transfer.snapshot.finish();
    this.#progressAtMs = this.#deps.clock.now();
    this.#transfer = null;
    this.#isSinkOpen = false;
    this.#tooLargeIndex = null;
    this.#received = { meta: transfer.meta, state };
    this.#deps.valueMaintenance.onSnapshotReceived();
  }

  async #abort(): Promise<void> {
    const transfer = this.#transfer;
    this.#transfer = null;
    if (transfer === null) return;
    await transfer.snapshot.abort();
    this.#isSinkOpen = false;
  }
}

/** Verifies that the decoded state has the index and term that the sender announced. */
function verifyPosition(state: TreeState, meta: SnapshotMeta): void {
  assert(meta.index > 0, 'a snapshot must have a positive index');
  if (state.appliedIndex === meta.index && state.appliedTerm === meta.term) return;
  throw new ClusterError(
    'ERR_DISK_CORRUPT',
    `The snapshot has index ${state.appliedIndex}, expected ${meta.index}`,
  );
}
