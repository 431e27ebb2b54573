import {
  assert,
  type BootNumber,
  ClusterError,
  isDiskFull,
  type LogIndex,
  limits,
  type NodeId,
  type Term,
} from '../../base/index.ts';
import type { Input, Message, Position, SnapshotMeta } from '../../core/raft/index.ts';
import { snapshotDecoder, type TreeState, treeUsage } from '../../core/tree/index.ts';
import type { SnapshotSink, SnapshotStore } from '../../io/interfaces/index.ts';
import type { NodeMessage } from '../../protocol/index.ts';
import type { Common } from './common.ts';

type SnapshotMessage = Extract<Message, { kind: 'snapshot' }>;
type SnapshotPiece = Extract<NodeMessage, { kind: 'snapshotPiece' }>;

/** A snapshot that arrived whole: durable aside, decoded, its digest checked. */
export type Received = { readonly meta: SnapshotMeta; readonly state: TreeState };

export type SnapshotReceiverParts = Common & {
  readonly applier: {
    readonly isFrozen: boolean;
    readonly applied: Position;
    readonly state: TreeState;
  };
  readonly snapshotStore: SnapshotStore;
  readonly snapshotWriter: { readonly busy: boolean; readonly installed: () => void };
};

type Transfer = {
  readonly from: NodeId;
  readonly meta: SnapshotMeta;
  readonly size: number;
  readonly sink: SnapshotSink;
  readonly decoder: ReturnType<typeof snapshotDecoder>;
  position: number;
};

/** A transfer that stands still, or a snapshot nobody asks for, goes after this. Senders gave up before. */
const quietMsMax = 2 * limits.requestTimeoutMs;

/**
 * Takes in the pieces of one snapshot at a time. The core hears of it once the bytes are here, and the turn in
 * which it does may install it: until that is over no other snapshot takes its place.
 */
export class SnapshotReceiver {
  readonly #parts: SnapshotReceiverParts;
  #transfer: Transfer | null = null;
  #received: Received | null = null;
  /** The core's message of what was received, to be stepped in the next turn. */
  #input: Input | null = null;
  /** It was stepped in this turn. */
  #isStepped = false;
  /** From the moment a transfer is about to begin until its sink is finished or gone. */
  #active = false;
  #newsAtMs = 0;
  #stopped = false;
  /** The index of the latest snapshot that did not fit into memory. */
  #tooLarge: LogIndex | null = null;
  /** Pieces are taken one after the other. */
  #chain: Promise<void> = Promise.resolve();

  constructor(parts: SnapshotReceiverParts) {
    this.#parts = parts;
  }

  /** One is on its way, or whole and still waited for: the store has room for no other. */
  get active(): boolean {
    return this.#active || this.#received !== null;
  }

  /** This node cannot catch up, because the snapshot that it needs does not fit into its memory. */
  get isTooLarge(): boolean {
    return this.#tooLarge !== null && this.#parts.applier.applied.index < this.#tooLarge;
  }

  piece(from: NodeId, piece: SnapshotPiece): void {
    this.#then(() => this.#take(from, piece));
  }

  /** A slow message from `from` is arriving. It may be the next piece. */
  progressed(from: NodeId): void {
    if (this.#transfer?.from === from) this.#newsAtMs = this.#parts.clock.now();
  }

  /** The core's message that follows the last piece. */
  async arrived(from: NodeId, boot: BootNumber, message: SnapshotMessage): Promise<void> {
    const { owner, core } = this.#parts;
    const { index, term } = message.meta;
    await this.#chain;
    if (this.#received !== null && this.#holds(index, term)) {
      // As the bytes came with it: what is installed is what the core is told.
      const { meta } = this.#received;
      this.#input ??= { kind: 'message', from, boot, message: { ...message, meta } };
      owner.wake();
    } else if (index <= core.commitIndex) {
      // Nothing would be installed; the core answers how far this node is.
      owner.offer({ kind: 'message', from, boot, message });
    }
  }

  /** What the core has to hear of, once, in the turn in which it may be installed. */
  take(): Input | null {
    assert(!this.#isStepped, 'a snapshot is settled in the turn in which it was stepped');
    const input = this.#input;
    this.#input = null;
    this.#isStepped = input !== null;
    return input;
  }

  /** The snapshot that the core wants at `index`. */
  install(index: LogIndex): Received {
    const received = this.#received;
    assert(received !== null && this.#isStepped, 'the core installs what has arrived');
    assert(received.meta.index === index, 'the core installs what it was told of');
    const { snapshotWriter, counters, logger } = this.#parts;
    snapshotWriter.installed();
    counters.snapshotsInstalled += 1;
    logger.info({ index, revision: received.state.revision }, 'snapshot installed');
    return received;
  }

  /** The turn before is over: what was not installed will not be. */
  settle(): void {
    if (this.#isStepped && this.#input === null) this.#received = null;
    this.#isStepped = false;
  }

  /** The state that may take the place of the diverged one, once; `upTo`: what the log handed over. */
  replacement(upTo: LogIndex): Received | null {
    const received = this.#received;
    if (received === null || this.#isAwaited) return null;
    const { index } = received.meta;
    if (index < this.#parts.applier.applied.index || index > upTo) return null;
    this.#received = null;
    return received;
  }

  /** The core is about to hear of what was received, or may install it in this turn. */
  get #isAwaited(): boolean {
    return this.#input !== null || this.#isStepped;
  }

  /** A transfer whose sender is gone would keep this node from writing snapshots of its own. */
  expire(nowMs: number): void {
    if (this.#isAwaited || nowMs - this.#newsAtMs < quietMsMax) return;
    this.#received = null;
    if (this.#transfer !== null) this.#then(() => this.#abort());
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#then(() => this.#abort());
    await this.#chain;
  }

  #then(work: () => Promise<void>): void {
    this.#chain = this.#chain.then(work).catch((error: unknown) => this.#failed(error));
  }

  /** Without room the snapshot is given up; it is sent again. */
  async #failed(error: unknown): Promise<void> {
    const { logger, owner } = this.#parts;
    if (!isDiskFull(error)) return owner.failed(error);
    logger.error(
      { index: this.#transfer?.meta.index ?? null },
      'disk is full: no room for the snapshot of the leader',
    );
    await this.#abort().catch(owner.failed);
    this.#active = false;
  }

  async #take(from: NodeId, piece: SnapshotPiece): Promise<void> {
    if (this.#stopped) return;
    const { index, term, position, size } = piece;
    const ack = (through: number): void => {
      const { outbox } = this.#parts;
      outbox.add(from, { kind: 'snapshotAck', index, term, position: through });
      outbox.flush();
    };
    if (this.#isPast(index) || this.#holds(index, term)) return ack(size);
    const transfer = this.#isOf(from, piece) ? this.#transfer : await this.#begin(from, piece);
    if (transfer === null) return;
    // A repeat or a hole is answered with how far we are, so that the sender goes on from there.
    if (transfer.position === position && !(await this.#add(transfer, piece.bytes))) return;
    ack(transfer.position);
  }

  /** This node needs no such snapshot. */
  #isPast(index: LogIndex): boolean {
    const { applier, core } = this.#parts;
    return applier.isFrozen ? index < applier.applied.index : index <= core.commitIndex;
  }

  /** False when it turned out to be no snapshot: unacknowledged, the sender gives up in the end. */
  async #add(transfer: Transfer, bytes: Uint8Array): Promise<boolean> {
    this.#newsAtMs = this.#parts.clock.now();
    await transfer.sink.write(bytes);
    try {
      transfer.decoder.push(bytes);
      if (!this.#fits(transfer)) {
        await this.#abort();
        return false;
      }
      transfer.position += bytes.length;
      if (transfer.position < transfer.size) return true;
      const state = transfer.decoder.finish();
      checkPlace(state, transfer.meta);
      await this.#finish(transfer, state);
      return true;
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== 'ERR_DISK_CORRUPT') throw error;
      const { from, meta } = transfer;
      this.#parts.logger.error(
        { from, index: meta.index, error: error.message },
        'snapshot received cannot be read',
      );
      await this.#abort();
      return false;
    }
  }

  #fits({ decoder, meta: { index } }: Transfer): boolean {
    const { applier, logger, memory } = this.#parts;
    const freeBytes = Math.max(0, memory.twoTreesBytes - treeUsage(applier.state));
    if (decoder.usage() <= freeBytes) return true;
    this.#tooLarge = index;
    logger.error({ index, freeBytes }, 'snapshot rejected: it does not fit into memory');
    return false;
  }

  #holds(index: LogIndex, term: Term): boolean {
    const meta = this.#received?.meta;
    return meta !== undefined && meta.index === index && meta.term === term;
  }

  #isOf(from: NodeId, { index, term, size }: SnapshotPiece): boolean {
    const transfer = this.#transfer;
    if (transfer === null || transfer.from !== from || transfer.size !== size) return false;
    return transfer.meta.index === index && transfer.meta.term === term;
  }

  /** The first piece of another snapshot, or from another sender, takes the place of the present one. */
  async #begin(from: NodeId, { position, meta, size }: SnapshotPiece): Promise<Transfer | null> {
    if (position !== 0 || meta === null || meta.index === this.#tooLarge) return null;
    await this.#abort();
    if (this.#parts.snapshotWriter.busy || this.#isAwaited) return null;
    this.#received = null;
    this.#active = true;
    const sink = await this.#parts.snapshotStore.begin(meta);
    this.#transfer = { from, meta, size, sink, decoder: snapshotDecoder(), position: 0 };
    return this.#transfer;
  }

  async #finish(transfer: Transfer, state: TreeState): Promise<void> {
    await transfer.sink.finish();
    this.#transfer = null;
    this.#active = false;
    this.#tooLarge = null;
    this.#received = { meta: transfer.meta, state };
  }

  async #abort(): Promise<void> {
    const transfer = this.#transfer;
    this.#transfer = null;
    if (transfer === null) return;
    await transfer.sink.abort();
    this.#active = false;
  }
}

/** The bytes are the state their sender says they are. */
function checkPlace(state: TreeState, meta: SnapshotMeta): void {
  assert(meta.index > 0, 'a snapshot stands for something');
  if (state.appliedIndex === meta.index && state.appliedTerm === meta.term) return;
  throw new ClusterError(
    'ERR_DISK_CORRUPT',
    `The snapshot is of index ${state.appliedIndex}, not ${meta.index}`,
  );
}
