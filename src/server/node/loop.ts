import {
  assert,
  type BootNumber,
  type Direction,
  type LogIndex,
  limits,
  type NodeId,
} from '../../base/index.ts';
import type { Entry, Input, Output } from '../../core/raft/index.ts';
import { encodedEntryLength, type PeerFrame } from '../../protocol/index.ts';
import type { Components } from './components.ts';
import type { Notifications } from './notifications.ts';
import { isLargeBatch } from './refusals.ts';

/** A read that nobody could answer is asked again after this. */
const retryMs = limits.tickMs;
/**
 * So few commands are applied and answered before the other nodes hear that they are committed: that is done
 * sooner than telling them, and who waits alone waits less. Many are applied on all nodes at once.
 */
const answeredFirstMax = 4;
/**
 * So few entries are written before the followers hear of them. Writing them takes a moment, then this node waits for
 * its disk and needs no processor: those who wake up do not take it away from one that still has work to do.
 */
const writtenFirstMax = 96;

/**
 * Runs the core one turn at a time: take what arrived, ask the core, save, send, apply, answer. What arrives during a
 * turn waits for the next, so a turn is one group commit: many proposals, one sync, one frame a peer.
 *
 * At most one tick a turn, after the messages that waited with it: after a stall of this process
 * what stood in the sockets is heard before time moves on, and time moves one beat.
 */
export class Loop {
  readonly #parts: Components;
  readonly #notifications: Notifications;
  #inbox: Input[] = [];
  #isTickDue = false;
  #isScheduled = false;
  #isTurning = false;
  /** Somebody woke the loop since the turn under way began. */
  #again = false;
  #isStopped = false;
  #idle: (() => void)[] = [];
  /** The core knows that the tree is this far. */
  #appliedIndex: LogIndex;
  #readAgainAtMs = 0;
  /** What is for peers leaves at the end of the step, after the answers. */
  #answersFirst = false;

  constructor(parts: Components, notifications: Notifications) {
    this.#parts = parts;
    this.#notifications = notifications;
    this.#appliedIndex = parts.applier.applied.index;
  }

  /** What a peer sent goes to whom it concerns; most of it waits for the next turn. */
  frame(from: NodeId, boot: BootNumber, { messages, nodeMessages }: PeerFrame): void {
    const { clock, liveness, age, snapshotReceiver, diskRoom, starts } = this.#parts;
    if (!starts.mayHear(from)) return;
    const nowMs = clock.now();
    liveness.heard(from, nowMs);
    // Also what there is no room for: it says how far the leader is.
    for (const message of messages) age.heard(from, message, nowMs, liveness.readThroughMs);
    // Only while this node's disk stands still. Cores ask again for what they miss.
    if (this.#inbox.length >= limits.inboxMessagesMax) return;
    for (const message of messages) {
      // Whoever hands over does so for want of room, or will find another successor.
      if (message.kind === 'timeoutNow' && diskRoom.isFull) continue;
      // The leader sends it again.
      if (message.kind === 'appendRequest' && this.#mustWait(message.entries)) continue;
      if (message.kind !== 'snapshot') this.offer({ kind: 'message', from, boot, message });
      else void snapshotReceiver.arrived(from, boot, message);
    }
    for (const message of nodeMessages) this.#nodeMessage(from, boot, message);
  }

  /** A slow message to or from `peer` made progress, which restarts the timeouts that wait for that peer. */
  linkProgress(peer: NodeId, direction: Direction): void {
    const { clock, liveness, snapshotReceiver, starts } = this.#parts;
    if (!starts.mayHear(peer)) return;
    liveness.progressed(peer, clock.now());
    if (direction === 'inbound') snapshotReceiver.progressed(peer);
    else this.#parts.snapshotSender.progressed(peer);
    if (this.#inbox.length >= limits.inboxMessagesMax) return;
    this.offer({ kind: 'linkProgress', peer, direction });
  }

  /** A link with `peer` ended, or could not be opened where there is no other. */
  linkClosed(peer: NodeId): void {
    const { links, starts, writes } = this.#parts;
    if (links.versionOf(peer) === null) starts.unlinked(peer);
    writes.linkClosed(peer);
    this.offer({ kind: 'linkClosed', peer });
  }

  /** The core takes this in in the next turn. */
  offer(input: Input): void {
    if (this.#isStopped) return;
    this.#inbox.push(input);
    this.wake();
  }

  tick(): void {
    this.#isTickDue = true;
    this.wake();
  }

  /** Something waits, perhaps outside the inbox: there will be a turn that begins after this. */
  wake(): void {
    if (this.#isTurning) this.#again = true;
    if (this.#isScheduled || this.#isTurning || this.#isStopped) return;
    this.#isScheduled = true;
    this.#parts.clock.soon(() => void this.#run());
  }

  /** Resolves once no turn is under way; none begins afterwards. May be called twice. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#inbox = [];
    if (this.#isTurning) await new Promise<void>((resolve) => this.#idle.push(resolve));
  }

  #mustWait(entries: readonly Entry[]): boolean {
    return this.#parts.snapshotWriter.isLogFull && isLargeBatch(entries.map(encodedEntryLength));
  }

  async #run(): Promise<void> {
    assert(!this.#isTurning, 'N1: turns never overlap');
    this.#isScheduled = false;
    if (this.#isStopped) return;
    this.#isTurning = true;
    try {
      while (!this.#isStopped && (await this.#turn())) {
        // The next turn begins in a later turn of the event loop, so that sockets are read.
        await new Promise<void>((resolve) => this.#parts.clock.soon(resolve));
      }
    } catch (error) {
      this.#isStopped = true;
      this.#parts.owner.failed(error);
    }
    this.#isTurning = false;
    for (const resolve of this.#idle.splice(0)) resolve();
    // What came between the turn's last look and here.
    if (this.#again) this.wake();
  }

  /** One turn. True when something waits for another. */
  async #turn(): Promise<boolean> {
    const { core, log } = this.#parts;
    this.#again = false;
    this.#stepArrived();
    for (let out = core.take(); out !== null; out = core.take()) {
      this.#begin(out);
      if (out.persist === null) {
        this.#apply();
        // Answers leave in microtasks, and some of what is for peers after them.
        await Promise.resolve();
      } else {
        const saving = log.save(out.persist);
        // If the tree breaks an assertion meanwhile, that is what is told, and not this as well.
        saving.catch(() => {});
        // What is short is written by now, and the disk works while the tree does.
        this.#apply();
        await saving;
        // At once, before anything that arrived meanwhile: a truncation stepped in between would
        // make this report confirm entries it replaced (etcd's async append ABA).
        core.step({ kind: 'persisted', through: out.persist.through });
      }
      this.#finish(out);
    }
    const isDone = this.#apply();
    return !isDone || this.#again;
  }

  /** Tells the core how far the tree is, and then of everything that came since the last turn. */
  #stepArrived(): void {
    const { core, clock, applier, quarantine, changes, writes, reads } = this.#parts;
    const { snapshotReceiver } = this.#parts;
    snapshotReceiver.settle();
    if (quarantine.settle()) this.#progressed();
    const { index } = applier.applied;
    if (index !== this.#appliedIndex) core.step({ kind: 'applied', through: index });
    this.#appliedIndex = index;
    const inputs = this.#inbox;
    this.#inbox = [];
    for (const input of inputs) core.step(input);
    const snapshot = snapshotReceiver.take();
    if (snapshot !== null) core.step(snapshot);
    for (const input of changes.take()) core.step(input);
    const nowMs = clock.now();
    writes.submit(nowMs);
    if (reads.hasWaiting && nowMs >= this.#readAgainAtMs) {
      core.step({ kind: 'read', ref: reads.ask() });
    }
    if (this.#isTickDue) core.step({ kind: 'tick' });
    this.#isTickDue = false;
  }

  /** Who asked the core for something hears what became of it; requests leave, or wait for `#apply`. */
  #begin(out: Output): void {
    const { core, changes, writes, clock, outbox, snapshotSender } = this.#parts;
    // Before the notices, which may already be of how a transfer ended.
    for (const receipt of out.receipts) {
      if (receipt.ref < 0) changes.receipt(receipt, core);
      else writes.receipt(receipt, clock.now());
    }
    for (const notice of out.notices) this.#notifications.notice(notice);
    const { committed, persist } = out;
    this.#answersFirst =
      persist === null && committed.length > 0 && committed.length <= answeredFirstMax;
    const entries = persist?.entries.length ?? 0;
    const isWrittenFirst = entries > 0 && entries <= writtenFirstMax;
    for (const { to, message } of out.sendNow) {
      if (message.kind === 'snapshot') snapshotSender.send(to, message);
      else outbox.addCore(to, message);
    }
    if (!this.#answersFirst && !isWrittenFirst) outbox.flush();
    // What is committed after a snapshot can be applied only on top of it.
    if ((persist?.snapshot ?? null) === null) this.#take(out);
  }

  /**
   * Runs while the disk is at work: what still waits for peers leaves, then a slice of what is committed is applied.
   * True when nothing is left to apply.
   */
  #apply(): boolean {
    const { applier, clock, outbox } = this.#parts;
    // A turn may have something for peers and nothing from the core: forwards, most of the time.
    if (!this.#answersFirst) outbox.flush();
    if (applier.pendingCount === 0) return true;
    const endMs = clock.now() + limits.applySliceMs;
    const isDone = applier.run(() => clock.now() >= endMs);
    this.#progressed();
    return isDone;
  }

  /** The tree moved on: who waited for that is answered. */
  #progressed(): void {
    const { applier, reads, revisions, snapshotWriter, feed } = this.#parts;
    const { state, applied } = applier;
    reads.applied(applied.index, state);
    revisions.reached(state.revision);
    feed.progressed();
    this.#notifications.stateChanged(state);
    snapshotWriter.applied();
    if (snapshotWriter.due) snapshotWriter.write();
  }

  /** All is durable, and answers have left: promises leave, a snapshot takes effect. */
  #finish(out: Output): void {
    const { outbox } = this.#parts;
    for (const { to, message } of out.sendAfterPersist) outbox.addCore(to, message);
    this.#answersFirst = false;
    outbox.flush();
    const snapshot = out.persist?.snapshot ?? null;
    if (snapshot === null) return;
    this.#install(snapshot.index);
    this.#take(out);
  }

  /** Takes over what is committed, and which reads may be answered. */
  #take({ committed, reads: results }: Output): void {
    const { core, applier, reads, snapshotWriter, age, clock, feed } = this.#parts;
    if (committed.length > 0 && core.role === 'leader')
      age.caughtUp.committed(committed, clock.now());
    applier.push(committed);
    snapshotWriter.committed(committed);
    feed.heardCommitted(committed);
    if (results.length === 0) return;
    for (const { ref, index } of results) {
      reads.result(ref, index);
      if (index === null) this.#readAgainAtMs = clock.now() + retryMs;
    }
    reads.applied(applier.applied.index, applier.state);
  }

  #install(index: LogIndex): void {
    const { applier, writes, snapshotReceiver, quarantine } = this.#parts;
    const { state, meta } = snapshotReceiver.install(index);
    writes.jumped();
    applier.install(state, meta);
    quarantine.installed();
    this.#progressed();
  }

  #nodeMessage(from: NodeId, boot: BootNumber, message: PeerFrame['nodeMessages'][number]): void {
    const { clock, writes, digests, keepAlives, starts } = this.#parts;
    const { snapshotReceiver, snapshotSender } = this.#parts;
    switch (message.kind) {
      case 'forward':
        writes.arrived(from, boot, message);
        return this.wake();
      case 'forwardRefused':
        writes.refused(message.batch, message.reason, clock.now());
        return this.wake();
      case 'snapshotPiece':
        return snapshotReceiver.piece(from, message);
      case 'snapshotAck':
        return snapshotSender.acked(from, message);
      case 'digest':
        return digests.arrived(message);
      case 'snapshotWanted':
        return snapshotSender.wanted(from, message.index);
      case 'keepAlive':
        return keepAlives.arrived(from, message);
      case 'keptAlive':
        return keepAlives.answered(message);
      case 'beat':
        return starts.beatOf(from, message.start);
      case 'backup':
        return this.#parts.backup.arrived(message);
    }
  }
}
