// What one copier knows about whose history the store has in an epoch.
import { ClusterError, type Lineage } from '../../../base/index.ts';
import type { Position } from '../../../core/raft/index.ts';
import type { Continuation } from '../../../protocol/index.ts';
import { type BackupStore, readEpochState } from '../catalogue.ts';
import { noHash } from '../entries.ts';
import { addNote, type SettledEpochs } from '../epochs.ts';
import { claimName } from '../names.ts';
import type { NodeResponse, NodeView } from '../node-view.ts';
import type { StoredLogEnd } from '../stored-end.ts';
import type { HistoryConflict } from '../types.ts';
import { describeConflict } from './conflict.ts';
import { claimContinuation, createContinuation } from './continuations.ts';
import { ForkError, LogComparer } from './fork.ts';
import type { OpenNote } from './notes.ts';

export type StoredHistoryDeps = BackupStore & {
  readonly node: NodeView;
  readonly lineage: Lineage;
  readonly clusterName: string;
  readonly address: string;
  readonly holdsClaims: boolean;
};

/** The methods that compare with the node's log throw ForkError if it differs. */
export class StoredHistory {
  readonly #deps: StoredHistoryDeps;
  readonly settledEpochs: SettledEpochs;
  /** Set once another history is known. Its keys stay issued, even if the store loses that history. */
  #fork: ForkError | null = null;
  /** True if another member has been uploading since the fork was last found. */
  #isPeerUploading = false;
  /** True once the stored log is known to be this cluster's, until there is a new note. */
  #isOwn = false;
  #knownNote: OpenNote | null = null;

  constructor(deps: StoredHistoryDeps) {
    this.#deps = deps;
    this.settledEpochs = { throughEpoch: deps.lineage.epoch, openNote: null };
  }

  get conflict(): HistoryConflict | null {
    const { openNote } = this.settledEpochs;
    const isWinner = this.#isOwn && openNote === 'fork' && this.#knownNote === 'fork';
    const side = this.#fork === null ? (isWinner ? 'stored' : null) : 'diverged';
    const kind = openNote === 'retired' ? openNote : side;
    return kind && describeConflict(this.#deps, this.#deps.lineage.clusterId, kind);
  }

  /** Returns true once for a new `fork` note. It does not say which cluster wrote it, so each copier must compare. */
  takeNewFork(): boolean {
    const { openNote } = this.settledEpochs;
    const isNew = openNote === 'fork' && this.#knownNote !== 'fork' && this.#fork === null;
    this.#knownNote = openNote;
    if (isNew) this.#isOwn = false;
    return isNew;
  }

  /** True if the stored log is another cluster's, or has not been compared since a `fork` note. */
  get isDisputed(): boolean {
    return this.#fork !== null || (this.#knownNote === 'fork' && !this.#isOwn);
  }

  markAsDiverged(fork: ForkError): void {
    this.#fork = fork;
    this.#isPeerUploading = false;
  }

  /** Keeps the fork of `earlier` after the store has lost the whole epoch. */
  inheritFork(earlier: StoredHistory): void {
    this.#fork ??= earlier.#fork;
  }

  /** A member that has not seen the fork may have continued the log, and all must report the same. */
  onPeerUpload(): void {
    this.#isPeerUploading = true;
  }

  markAsOwn(): void {
    this.#fork = null;
    this.#isOwn = true;
  }

  /** Call it after a rollback of the store, which may have taken back claims. */
  forgetClaims(): void {
    Object.assign(this.settledEpochs, { throughEpoch: this.#deps.lineage.epoch, openNote: null });
  }

  /** Returns true, and forgets the claims, if a rollback of the store has taken back the last settled one. */
  async forgetLostClaims(): Promise<boolean> {
    const { throughEpoch: epoch, openNote } = this.settledEpochs;
    const { lineage, store } = this.#deps;
    if (epoch === lineage.epoch) return false;
    // The refused claimant may have taken that number again.
    const isAbandoned = async (epoch: number) =>
      (await readEpochState(this.#deps, { ...lineage, epoch })) === 'given up';
    // After the rollback, a member may have written the note's outcome again, or a refused copy the whole note.
    const isNoteIntact = async () =>
      (await store.read(claimName(lineage.clusterId, epoch))) !== null &&
      (epoch - 1 === lineage.epoch || (await isAbandoned(epoch - 1)));
    if ((await isAbandoned(epoch)) && (openNote === null || (await isNoteIntact()))) return false;
    this.forgetClaims();
    return true;
  }

  /** Tells the other cluster and any automatic restore. A failure is ignored, because every round repeats this. */
  async recordFork(): Promise<void> {
    const { address, clusterName, lineage } = this.#deps;
    const { throughEpoch, openNote } = this.settledEpochs;
    if (openNote !== null) return;
    const at = { ...lineage, epoch: throughEpoch + 1, clusterName, address };
    await addNote(this.#deps, 'fork', at).catch((error: unknown) => {
      if (!(error instanceof ClusterError)) throw error;
    });
  }

  /**
   * Returns true if the node's log continues the stored one, and false if that cannot be told yet.
   *
   * @param verifiedIndex  the stored log is known to be this cluster's up to here.
   */
  async isContinuedBy(
    nodeState: NodeResponse,
    end: StoredLogEnd,
    verifiedIndex: number,
    signal: AbortSignal,
  ): Promise<boolean> {
    if (this.#fork !== null && !this.#isPeerUploading) throw this.#fork;
    const comparison = await new LogComparer(this.#deps.node, signal).compareEnd(nodeState, end);
    if (comparison === 'same') return true;
    if (this.#fork !== null) throw this.#fork;
    if (comparison === 'behind') return false;
    // Without a sign of a second history, the log was compacted while the store was away.
    if (this.#knownNote !== 'fork' || end.lastEntry.index <= verifiedIndex) return true;
    if (nodeState.leads) throw new ForkError(end.lastEntry);
    return false;
  }

  /**
   * Claims the log after `afterIndex`, where the entries of `own` start. Returns the entries that may
   * be uploaded, or `null` if another copier has claimed some that the node does not have yet.
   */
  async claimEntries(
    own: NodeResponse,
    afterIndex: number,
    isStopping: boolean,
    signal: AbortSignal,
  ): Promise<NodeResponse | null> {
    const other = await this.#claim(afterIndex, createContinuation(own.entries));
    if (other === null) return own;
    if (isStopping && other.last.index > own.committed.index) return null;
    return new LogComparer(this.#deps.node, signal).follow(own, other);
  }

  /** Claims the log from `afterIndex` up to a full copy, following any continuations whose uploads have not arrived. */
  async claimFullCopy(
    nodeState: NodeResponse,
    afterIndex: number,
    { index, term }: Position,
    signal: AbortSignal,
  ): Promise<void> {
    const comparer = new LogComparer(this.#deps.node, signal);
    for (let at = afterIndex; at < index; ) {
      const other = await this.#claim(at, { last: { index, term }, hash: noHash });
      if (other === null) return;
      at = other.last.index;
      if ((await comparer.compareContinuationEnd(nodeState, other)) === 'behind')
        throw new ClusterError('ERR_NO_LEADER', `the node has not applied index ${at} yet`);
    }
  }

  #claim(afterIndex: number, continuation: Continuation): Promise<Continuation | null> {
    const { holdsClaims, lineage } = this.#deps;
    return claimContinuation(this.#deps, lineage, afterIndex + 1, continuation, holdsClaims);
  }
}
