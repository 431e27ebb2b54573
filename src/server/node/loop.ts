import {
  assert,
  type BootNumber,
  type Direction,
  type LogIndex,
  limits,
  type NodeId,
} from '../../base/index.ts';
import type { Entry, Input, Output, PersistRequest } from '../../core/raft/index.ts';
import { encodedEntryLength, type PeerFrame } from '../../protocol/index.ts';
import type { Components } from './components.ts';
import type { Notifications } from './notifications.ts';
import { CommitNotices } from './peers/commit-notices.ts';
import { DeferredAppends } from './peers/deferred-appends.ts';
import { isLargeBatch } from './refusals.ts';

/** The delay before retrying a read barrier that no leader could confirm. */
const retryMs = limits.tickMs;
/**
 * For batches up to this size, apply and reply to clients before sending the new commit index. That
 * is quicker than sending, and lowers single-client latency. Larger batches send the index first,
 * so that all nodes apply in parallel.
 */
const replyFirstEntriesMax = 4;
/**
 * Batches up to this size are written to the log before they are sent to followers. The write is
 * quick, and the leader then waits idle for its disk, so the followers that wake up do not compete
 * with it for a processor.
 */
const writeFirstEntriesMax = 96;

/**
 * Every later write waits for a backlog of entries. A slice therefore lasts as long as the other work since the
 * previous one, such as encoding the large responses of the entries that it applied.
 */
function chooseApplySliceMs(entryCount: number, pausedMs: number): number {
  if (entryCount <= limits.smallBatchEntriesMax) return limits.smallBatchSliceMs;
  return Math.min(Math.max(limits.applySliceMs, pausedMs), limits.smallBatchSliceMs);
}

/**
 * Drives the Raft core. Each iteration steps the queued inputs, takes the core's output, then
 * saves, sends, applies and replies. Inputs that arrive during an iteration wait for the next, so
 * an iteration is one group commit: many proposals, one sync, and one frame per peer.
 *
 * An iteration steps only the latest batch of ticks, after its messages. So after this process stalls,
 * the core receives the messages queued in the sockets first, and its time hardly advances.
 */
export class Loop {
  readonly #components: Components;
  readonly #notifications: Notifications;
  readonly #deferredAppends: DeferredAppends;
  readonly #commitNotices: CommitNotices;
  #inbox: Input[] = [];
  /** The latest request of each follower for a read barrier, while the leader must not confirm one. */
  readonly #heldReadRequests = new Map<NodeId, Input>();
  #dueTickCount = 0;
  #isScheduled = false;
  #isIterating = false;
  /** True if `wake` was called during the current iteration. */
  #isWakePending = false;
  #isStopped = false;
  #idleWaiters: (() => void)[] = [];
  /** The applied index that was last reported to the core. */
  #reportedAppliedIndex: LogIndex;
  #recordedCommitIndex: LogIndex;
  #readRetryAtMs = 0;
  /** If true, messages to peers are sent at the end of the step, after the replies to clients. */
  #repliesToClientsBeforePeers = false;
  /** When the log write in progress started, on a clock that excludes stalls of this process. */
  #pendingSaveStartAwakeMs: number | null = null;
  /** When the last slice ended, if it left entries to apply. */
  #applyPausedAtMs: number | null = null;

  constructor(components: Components, notifications: Notifications) {
    this.#components = components;
    this.#notifications = notifications;
    this.#deferredAppends = new DeferredAppends(components.applier, components.raft);
    this.#commitNotices = new CommitNotices(components.clock, components.outbox, () => this.wake());
    this.#reportedAppliedIndex = components.applier.applied.index;
    this.#recordedCommitIndex = components.raft.commitIndex;
  }

  /** How long the loop has been waiting for the current log write, or 0 if there is none. */
  get diskWaitMs(): number {
    return this.#pendingSaveStartAwakeMs === null
      ? 0
      : this.#awakeMs() - this.#pendingSaveStartAwakeMs;
  }

  /** Dispatches the messages in a peer's frame. Most are queued for the next iteration. */
  onFrame(from: NodeId, boot: BootNumber, { messages, nodeMessages }: PeerFrame): void {
    const { clock, liveness, stateAge, snapshotReceiver, diskSpace, revertGuard } =
      this.#components;
    if (!revertGuard.recordAndAdmitFrame(from)) return;
    const nowMs = clock.now();
    liveness.onMessage(from, nowMs);
    // Include messages that are dropped below, since they still carry the leader's commit index.
    for (const message of messages)
      stateAge.onMessage(from, message, nowMs, liveness.messagesReadThroughMs);
    // The inbox fills up only while this node's disk is stalled. Raft retransmits dropped messages.
    if (this.#inbox.length >= limits.inboxMessagesMax) return;
    for (const message of messages) {
      // Ignore a leadership transfer: the leader is either out of disk space too, or will find
      // another successor.
      if (message.kind === 'timeoutNow' && diskSpace.isFull) continue;
      // Dropping the request is safe, because the leader will resend the entries.
      if (message.kind === 'appendRequest' && this.#isLogTooFullFor(message.entries)) continue;
      const input: Input = { kind: 'message', from, boot, message };
      if (message.kind === 'appendRequest' && this.#deferredAppends.defer(input, message)) continue;
      if (message.kind === 'appendReply' || message.kind === 'appendRefusal')
        this.#components.logSender.onResponse(from, message);
      if (message.kind === 'readRequest') this.#commitNotices.endSeries();
      if (message.kind !== 'snapshot') this.queueRaftInput(input);
      else void snapshotReceiver.onSnapshotMessage(from, boot, message);
    }
    for (const message of nodeMessages) this.#onNodeMessage(from, boot, message);
  }

  /**
   * Restarts the timeouts that wait for `peer`, because a message that is slow to transfer to or
   * from it made progress.
   */
  onLinkProgress(peer: NodeId, direction: Direction): void {
    const { clock, liveness, snapshotReceiver, revertGuard } = this.#components;
    if (!revertGuard.recordAndAdmitFrame(peer)) return;
    liveness.onLinkProgress(peer, clock.now());
    if (direction === 'inbound') snapshotReceiver.onLinkProgress(peer);
    else this.#components.snapshotSender.onLinkProgress(peer);
    if (this.#inbox.length >= limits.inboxMessagesMax) return;
    this.queueRaftInput({ kind: 'linkProgress', peer, direction });
  }

  /** Called when a link to `peer` closes, or when dialling fails and no other link exists. */
  onLinkClosed(peer: NodeId): void {
    const { backupRelay, links, revertGuard, writes } = this.#components;
    if (links.getProtocolVersion(peer) === null) revertGuard.onPeerDisconnected(peer);
    backupRelay.onLinkClosed(peer);
    this.#components.expiryClock.onLinkClosed(peer);
    writes.onLinkClosed(peer);
    this.queueRaftInput({ kind: 'linkClosed', peer });
  }

  /** Queues an input for the core's next iteration. */
  queueRaftInput(input: Input): void {
    if (this.#isStopped) return;
    this.#inbox.push(input);
    this.wake();
  }

  queueTicks(count: number): void {
    this.#dueTickCount = count;
    this.wake();
  }

  /**
   * Guarantees that an iteration starts after this call. The pending work need not be in the inbox.
   */
  wake(): void {
    if (this.#isIterating) this.#isWakePending = true;
    if (this.#isScheduled || this.#isIterating || this.#isStopped) return;
    this.#isScheduled = true;
    this.#components.clock.soon(() => void this.#run());
  }

  /** Prevents further iterations, and resolves when the running one has finished. Idempotent. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#inbox = [];
    this.#commitNotices.endSeries();
    if (this.#isIterating) await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
  }

  #awakeMs(): number {
    const { clock, liveness } = this.#components;
    return liveness.awakeMs(clock.now());
  }

  #isLogTooFullFor(entries: readonly Entry[]): boolean {
    return (
      this.#components.snapshotWriter.isLogFull && isLargeBatch(entries.map(encodedEntryLength))
    );
  }

  async #run(): Promise<void> {
    assert(!this.#isIterating, 'N1: loop iterations never overlap');
    this.#isScheduled = false;
    if (this.#isStopped) return;
    this.#isIterating = true;
    try {
      while (!this.#isStopped && (await this.#iterate())) {
        // Yield to the event loop, so that sockets are read before the next iteration.
        await new Promise<void>((resolve) => this.#components.clock.soon(resolve));
      }
    } catch (error) {
      this.#isStopped = true;
      this.#components.owner.onFatalError(error);
    }
    this.#isIterating = false;
    for (const resolve of this.#idleWaiters.splice(0)) resolve();
    // Handle a wake-up that came after the last iteration's final check.
    if (this.#isWakePending) this.wake();
  }

  /** Runs one iteration. Returns true if another is needed. */
  async #iterate(): Promise<boolean> {
    const { raft, log, writes, reads, owner } = this.#components;
    this.#isWakePending = false;
    this.#stepQueuedInputs();
    for (let out = raft.takeOutput(); out !== null; out = raft.takeOutput()) {
      this.#beforePersist(out);
      if (out.persist === null) {
        this.#flushAndApplySlice();
        // Replies to clients are sent in microtasks. Let them go before the remaining peer
        // messages.
        await Promise.resolve();
      } else {
        const saving = log.save(out.persist);
        // If applying throws meanwhile, report that error and avoid an unhandled rejection from the
        // save.
        saving.catch(() => {});
        // A small batch is already written at this point. Apply entries while the disk syncs.
        this.#flushAndApplySlice();
        this.#pendingSaveStartAwakeMs = this.#awakeMs();
        await saving;
        this.#pendingSaveStartAwakeMs = null;
        // Report the save to the core before any input that arrived meanwhile. If a truncation came
        // in between, the report would confirm entries that the truncation replaced (the ABA
        // problem of etcd's asynchronous appends).
        raft.step({ kind: 'persisted', through: out.persist.lastPosition });
        this.#noteSavedCommit(out.persist);
      }
      this.#afterPersist(out);
      // Only the report of a save can have given the core more work.
      if (out.persist === null) break;
    }
    const isDone = this.#flushAndApplySlice();
    this.#components.logReplay.readAhead();
    // Only here is the saved log certain to match the core's.
    if (raft.commitIndex > this.#recordedCommitIndex && log.recordCommit !== undefined) {
      this.#recordedCommitIndex = raft.commitIndex;
      this.#pendingSaveStartAwakeMs = this.#awakeMs();
      await log.recordCommit(raft.commitIndex);
      this.#pendingSaveStartAwakeMs = null;
    }
    if (!isDone || this.#isWakePending) return true;
    if (writes.hasDeferred || reads.needsBarrier) owner.tickSingly();
    return false;
  }

  /** A save of entries also records the commit index, as far as that covers earlier saves. */
  #noteSavedCommit({ commitIndex, entries, snapshot, truncateFrom }: PersistRequest): void {
    const [first] = entries;
    if (first === undefined || snapshot !== null || truncateFrom !== null) return;
    if (commitIndex !== undefined && commitIndex < first.index)
      this.#recordedCommitIndex = commitIndex;
  }

  /**
   * Reports the applied index to the core, then steps all inputs that arrived since the last
   * iteration.
   */
  #stepQueuedInputs(): void {
    const { raft, clock, applier, quarantine, membershipChanges, writes, reads } = this.#components;
    const { expiryClock, snapshotReceiver } = this.#components;
    snapshotReceiver.discardIfPassedToCore();
    if (quarantine.tryReplaceState()) this.#notifyWaiters();
    const { index } = applier.applied;
    if (index !== this.#reportedAppliedIndex) raft.step({ kind: 'applied', through: index });
    this.#reportedAppliedIndex = index;
    const inputs = this.#inbox;
    this.#deferredAppends.releaseInto(inputs);
    this.#inbox = [];
    if (this.#heldReadRequests.size > 0) {
      inputs.unshift(...this.#heldReadRequests.values());
      this.#heldReadRequests.clear();
    }
    for (const input of inputs) {
      const isRead = input.kind === 'message' && input.message.kind === 'readRequest';
      if (isRead && expiryClock.holdsReads) this.#heldReadRequests.set(input.from, input);
      else raft.step(input);
    }
    const snapshot = snapshotReceiver.takeRaftInput();
    if (snapshot !== null) raft.step(snapshot);
    for (const input of membershipChanges.takeInputs()) raft.step(input);
    const nowMs = clock.now();
    expiryClock.appendIfDue();
    writes.submit(nowMs);
    if (reads.needsBarrier && nowMs >= this.#readRetryAtMs && !expiryClock.holdsReads) {
      raft.step({ kind: 'read', requestId: reads.startBarrier() });
    }
    for (; this.#dueTickCount > 0; this.#dueTickCount--) raft.step({ kind: 'tick' });
  }

  /**
   * Dispatches the Raft core's results for submitted requests (receipts) and its state change
   * notices. Sends its peer requests, or leaves them for `#flushAndApplySlice`.
   */
  #beforePersist(out: Output): void {
    const { raft, membershipChanges, writes, clock, outbox, logSender } = this.#components;
    // Handle receipts first, because a notice may already report the outcome of a leadership
    // transfer that a receipt accepts.
    for (const receipt of out.receipts) {
      membershipChanges.onReceipt(receipt, raft);
      writes.onReceipt(receipt, clock.now());
    }
    for (const notice of out.notices) this.#notifications.onRaftNotice(notice);
    const { committed, persist } = out;
    this.#repliesToClientsBeforePeers =
      persist === null && committed.length > 0 && committed.length <= replyFirstEntriesMax;
    const entries = persist?.entries.length ?? 0;
    const isWrittenFirst = entries > 0 && entries <= writeFirstEntriesMax;
    for (const { to, message } of out.sendNow) {
      if (message.kind === 'snapshot') logSender.sendLogOrSnapshot(to, message);
      else this.#commitNotices.sendOrHold(to, message);
    }
    if (!this.#repliesToClientsBeforePeers && !isWrittenFirst) outbox.flush();
    // Entries committed after a snapshot must wait until the snapshot is installed.
    if ((persist?.snapshot ?? null) === null) this.#queueCommittedAndReleaseReads(out);
    else this.#components.logReplay.cancel();
  }

  /**
   * Sends the pending peer messages, then applies one time slice of committed entries. Runs while
   * the disk is syncing. Returns true if nothing is left to apply.
   */
  #flushAndApplySlice(): boolean {
    const { applier, clock, outbox } = this.#components;
    // An iteration can have peer messages without any output from the core, usually forwarded
    // writes.
    if (!this.#repliesToClientsBeforePeers) outbox.flush();
    if (applier.applicableEntryCount === 0) return true;
    const nowMs = clock.now();
    const pausedMs = nowMs - (this.#applyPausedAtMs ?? nowMs);
    const endMs = nowMs + chooseApplySliceMs(applier.applicableEntryCount, pausedMs);
    const isDone = applier.applyQueued(() => clock.now() >= endMs);
    this.#notifyWaiters();
    this.#applyPausedAtMs = isDone ? null : clock.now();
    return isDone;
  }

  /** Notifies everything that waits for the tree to advance. */
  #notifyWaiters(): void {
    const { applier, reads, revisionWaiters, snapshotWriter, feed } = this.#components;
    const { state, applied } = applier;
    reads.onApplied(applied.index, state);
    revisionWaiters.onRevisionReached(state.revision);
    feed.notifyWaiters();
    this.#components.expiryClock.poll();
    this.#notifications.onTreeStateChanged(state);
    snapshotWriter.onApplied();
    if (snapshotWriter.isDue) snapshotWriter.startWrite();
  }

  /**
   * Runs once the output is durable and clients have their replies. Sends votes and
   * acknowledgements, and installs any snapshot.
   */
  #afterPersist(out: Output): void {
    const { outbox } = this.#components;
    for (const { to, message } of out.sendAfterPersist) outbox.addRaftMessage(to, message);
    this.#repliesToClientsBeforePeers = false;
    outbox.flush();
    const snapshot = out.persist?.snapshot ?? null;
    if (snapshot === null) return;
    this.#installSnapshot(snapshot.index);
    this.#queueCommittedAndReleaseReads(out);
  }

  /** Queues the committed entries and releases the reads whose barrier has completed. */
  #queueCommittedAndReleaseReads({ committed, reads: results }: Output): void {
    const { raft, applier, reads, logReplay, stateAge, clock, feed } = this.#components;
    if (committed.length > 0 && raft.role === 'leader')
      stateAge.commitTracker.onCommitted(committed, clock.now());
    logReplay.enqueue(committed);
    feed.recordCommitted(committed);
    if (results.length === 0) return;
    for (const { requestId, index } of results) {
      reads.onBarrierResult(requestId, index);
      if (index === null) this.#readRetryAtMs = clock.now() + retryMs;
    }
    reads.onApplied(applier.applied.index, applier.state);
  }

  #installSnapshot(index: LogIndex): void {
    const { applier, writes, snapshotReceiver, quarantine } = this.#components;
    const { state, meta } = snapshotReceiver.takeForInstall(index);
    writes.onSnapshotInstalled();
    applier.installSnapshot(state, meta);
    quarantine.onStateReplaced();
    this.#notifyWaiters();
  }

  #onNodeMessage(from: NodeId, boot: BootNumber, message: PeerFrame['nodeMessages'][number]): void {
    const { clock, writes, digestExchange, keepAlives, revertGuard } = this.#components;
    const { snapshotReceiver, snapshotSender } = this.#components;
    switch (message.kind) {
      case 'forward':
        this.#commitNotices.endSeries();
        writes.onForward(from, boot, message);
        return this.wake();
      case 'forwardRefused':
        writes.onBatchRefused(message.batch, message.reason, clock.now());
        return this.wake();
      case 'snapshotPiece':
        return snapshotReceiver.onChunk(from, message);
      case 'snapshotAck':
        return snapshotSender.onAck(from, message);
      case 'portableWanted':
        return snapshotSender.onPortableWanted(from);
      case 'digest':
        return digestExchange.onMessage(message);
      case 'snapshotWanted':
        return snapshotSender.onRequest(from, message.index);
      case 'keepAlive':
        return keepAlives.onRequest(from, message);
      case 'keptAlive':
        return keepAlives.onResponse(message);
      case 'beat':
        return revertGuard.onHeartbeat(from, message.start);
      case 'valuesWanted':
        return this.#components.peerCopies.onRequest(from, message);
      case 'valuesFound':
        return this.#components.peerCopies.onResponse(message);
      case 'time':
      case 'timeWanted':
      case 'timeMeasured':
        return this.#components.expiryClock.onMessage(from, message);
      case 'unlinked':
        return this.#components.linkReports.onReport(from, message.voters);
      case 'backupConflict':
        return this.#components.keyGuard.onConflict();
      case 'backupFork':
        return this.#components.backupRelay.onPeerFork(message.fork);
      case 'backup':
        return this.#components.backupRelay.onMessage(message);
    }
  }
}
