// Keeps a reverted data directory from losing acknowledged writes. Every node records the latest start (boot) of each
// peer, and peers exchange these records in a report on every new link. This file gathers the facts for `decide`, and
// performs its decisions.
import {
  ClusterError,
  isMember,
  limits,
  type Membership,
  must,
  type NodeId,
  type Term,
} from '../../../base/index.ts';
import type { BootHistoryStore } from '../../../io/interfaces/index.ts';
import {
  decodeStartsReport,
  encodeStartsReport,
  type NodeStart,
  type StartsReport,
} from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import { getPeerIdleMs } from '../options.ts';
import { BootHistory } from './boot-history.ts';
import { lacksStart, mergeStarts, ranLast } from './compare-starts.ts';
import { type Conflict, type Decision, decide, type Handshake } from './decide.ts';
import { DuplicateIdDetector } from './duplicate-id-detector.ts';
import { describeRefusal, stopReasons } from './messages.ts';
import { PeerReports } from './peer-reports.ts';
import { RevertTracker, type RevertTrackerDeps } from './revert-tracker.ts';
import { StartWait } from './start-wait.ts';
import { hasStopped, type OwnEntries, type RecoveryPlan, type Standing } from './state.ts';

export class RevertGuard {
  readonly #deps: CommonDeps;
  readonly #starts: BootHistory;
  readonly #duplicates: DuplicateIdDetector;
  readonly #peers: PeerReports;
  readonly #reverts: RevertTracker;
  #standing: Standing;
  /** `null` once the node has been active in this start. */
  #wait: StartWait | null;

  /** `hasPast` is true if this node may have voted or acknowledged entries before this start. */
  constructor(deps: CommonDeps & RevertTrackerDeps, store: BootHistoryStore, hasPast: boolean) {
    this.#deps = deps;
    this.#reverts = new RevertTracker(deps, store);
    this.#starts = new BootHistory(store, (error) => deps.owner.onFatalError(error));
    this.#duplicates = new DuplicateIdDetector(
      () => deps.awakeMs(),
      getPeerIdleMs(deps.options.timing),
    );
    this.#peers = new PeerReports(deps);
    const isAlone = this.#peers.listOthers(deps.raft.membership).length === 0;
    const mustWait = hasPast && (!isAlone || deps.options.wasStartedWithPeers === true);
    this.#standing = mustWait ? 'waiting' : 'active';
    this.#wait = mustWait ? new StartWait() : null;
  }

  /** True if the Raft core may send and receive. */
  get mayParticipate(): boolean {
    return this.#standing === 'active';
  }

  get isDataDirectoryReverted(): boolean {
    return hasStopped(this.#standing);
  }

  /** See `RevertTracker.isContested`. */
  get isLogContested(): boolean {
    return this.#reverts.isContested;
  }

  get ownEntries(): OwnEntries {
    const facts = { isContested: this.#reverts.isContested, arePeersIntact: this.#peers.areIntact };
    const { ownEntries } = decide(this.#standing, { kind: 'departure', ...facts });
    return must(ownEntries, 'a departure has a result');
  }

  /** The members that have yet to confirm the start, or `null` if the node has been active. */
  get awaitedConfirmers(): NodeId[] | null {
    return this.#wait && this.#peers.listUnconfirmed(this.latestKnownMembership);
  }

  get highestKnownTerm(): Term {
    return this.#peers.highestTerm;
  }

  get latestKnownMembership(): Membership {
    return this.#peers.latestMembership;
  }

  get reportAddressByPeer(): ReadonlyMap<NodeId, string> {
    return this.#peers.addressByPeer;
  }

  /** Returns all known addresses of other members, from the log and from peers' reports. */
  otherMemberAddresses(): string[] {
    const { id, raft } = this.#deps;
    const all = new Map([...raft.membership.addresses, ...this.latestKnownMembership.addresses]);
    all.delete(id);
    return [...new Set([...this.reportAddressByPeer.values(), ...all.values()])];
  }

  /** Returns true if frames from this peer may be passed to the core. */
  recordAndAdmitFrame(peer: NodeId): boolean {
    const { hasSentFrameByRevertedPeer } = this.#peers;
    if (hasSentFrameByRevertedPeer.has(peer)) hasSentFrameByRevertedPeer.set(peer, true);
    const start = this.#starts.getUnconfirmedStart(peer);
    if (start !== null) this.#starts.recordPeerStart(peer, start);
    return this.mayParticipate && !this.#starts.isUnsaved(peer);
  }

  /** Encodes the report for a new link. `isLinkedElsewhere` is true if the peer's id has a link from another address. */
  encodeReport(peer: NodeId, isLinkedElsewhere: boolean): Uint8Array {
    const { term, membership, membershipAt, suspect } = this.#deps.raft.view();
    return encodeStartsReport({
      own: this.#starts.savedOwnStarts,
      yours: this.#starts.latestStartByPeer.get(peer) ?? null,
      // A node on a copied data directory may use the same address as the original node.
      isElsewhere: isLinkedElsewhere || this.#peers.hasSentFrameByRevertedPeer.get(peer) === true,
      waitingElsewhere: isLinkedElsewhere ? this.#starts.getUnconfirmedStart(peer) : null,
      isReverted: this.isDataDirectoryReverted,
      isInDoubt: suspect !== null,
      isWaiting: this.#wait !== null,
      term,
      membership,
      membershipAt,
      revertReport: this.#reverts.createReport(),
    });
  }

  /** Handles the report that `peer` sends on a new link. Returns the reason to refuse the link, or `null`. */
  onReport(
    peer: NodeId,
    address: string,
    isLinkedElsewhere: boolean,
    bytes: Uint8Array,
  ): string | null {
    const report = parseStartsReport(bytes);
    if (typeof report === 'string') return report;
    if (peer === this.#deps.id) return this.#onDuplicateIdLink(report);
    this.#evictNonMembers();
    const facts = this.#compare(peer, report, isLinkedElsewhere);
    const decision = decide(this.#standing, facts);
    const { isRival, refusal = null } = decision;
    const reason =
      refusal && describeRefusal(refusal, peer, this.#starts.latestStartByPeer.get(peer)?.boot);
    if (isRival) this.#peers.rivals.set(peer, facts.isPeerActive);
    else this.#peers.rivals.delete(peer);
    if (refusal === 'separateCopies') return reason;
    this.#recordReport(peer, address, report, decision);
    this.#enter(decision);
    this.#recordLink(peer, report, decision);
    return reason;
  }

  /** The peer may learn of a later start of this node before it reconnects, so its confirmation ends. */
  onPeerDisconnected(peer: NodeId): void {
    this.#peers.confirmers.delete(peer);
  }

  /** Records a peer's heartbeat. It becomes durable with this node's next heartbeat. */
  onHeartbeat(peer: NodeId, start: NodeStart): void {
    this.#starts.recordHeartbeat(peer, start);
  }

  /** Called when this node could follow the other voters only by discarding such entries. */
  onConflict(entries: Conflict['entries']): void {
    const decision = decide(this.#standing, { kind: 'conflict', entries });
    if (decision.isFork) this.#reverts.onFork();
    this.#enter(decision);
  }

  /**
   * Activates the node once enough peers have confirmed its start. At that moment, returns the number of members that
   * gave no reliable confirmation; otherwise returns `null`.
   */
  heartbeatAndTryActivate(nowMs: number): number | null {
    this.#starts.saveHeartbeatIfDue(nowMs, this.mayParticipate, () => this.#sendHeartbeat());
    if (this.isDataDirectoryReverted) return null;
    this.#reverts.settleIfDue(nowMs);
    // A new node waits for no confirmation, but peers may have mistaken it for the node whose directory it copied.
    if (this.#wait === null && this.#deps.raft.term > 0) return null;
    const [duplicate, confirmers] = [this.#duplicates.finding, this.#peers.countConfirmers()];
    const hasQuorum = confirmers !== 'noQuorum' && duplicate === null;
    const waited = this.#wait?.measure(nowMs, hasQuorum) ?? 'briefly';
    this.#enter(decide(this.#standing, { kind: 'tick', confirmers, duplicate, waited }));
    return this.#wait !== null && this.mayParticipate ? this.#onActivated() : null;
  }

  /** Returns true if the peers should report again. Voters that were added since their last reports may complete a quorum. */
  shouldQueryAgain(nowMs: number): boolean {
    return this.#standing === 'waiting' && this.#wait?.shouldQueryAgain(nowMs) === true;
  }

  /** `isStuck` is true if the other members have failed to remove this node. */
  planRecovery(isStuck: boolean): RecoveryPlan {
    const peers = this.#peers;
    const facts = { duplicate: this.#duplicates.finding, ...peers.assessVoters(isStuck) };
    const { recovery } = decide(this.#standing, { kind: 'recovery', ...facts });
    switch (must(recovery, 'a recovery has a plan')) {
      case 'yield':
        return { kind: 'yield' };
      case 'leave':
        return { kind: 'leave' };
      case 'awaitOriginal':
        return { kind: 'wait', awaitedMembers: [] };
      case 'awaitOperator':
        return { kind: 'wait', awaitedMembers: null };
      case 'awaitVoters':
        return {
          kind: 'wait',
          awaitedMembers: peers.listOtherVoters().filter((id) => !peers.byPeer.has(id)),
        };
      case 'resume':
      case 'resumeWithoutLog':
        return this.#planResume(recovery === 'resumeWithoutLog');
    }
  }

  /** Resolves when all saves have finished. Handshakes with peers remain possible. */
  async stop(): Promise<void> {
    await Promise.all([this.#starts.stop(), this.#reverts.stop()]);
  }

  #compare(peer: NodeId, report: StartsReport, isLinkedElsewhere: boolean): Handshake {
    const { isElsewhere, isReverted, isWaiting, own, revertReport, yours } = report;
    const known = this.#starts.latestStartByPeer.get(peer);
    const isPeerActive = !isWaiting && !isReverted;
    return {
      kind: 'handshake',
      lacksOwnStart: yours !== null && lacksStart(this.#starts.savedOwnStarts, yours),
      // If the peer has not restarted, a later heartbeat count may have arrived first on another link.
      peerLacksStart:
        known !== undefined && own.at(-1)?.nonce !== known.nonce && lacksStart(own, known),
      hasRun: this.#wait === null || this.#reverts.hasRunUnconfirmed,
      hasPeerRun: !isWaiting || revertReport.hasRunUnconfirmed,
      isPeerActive,
      hasPeerStopped: isReverted,
      duplicate: isLinkedElsewhere ? 'peer' : isElsewhere ? 'thisNode' : null,
      ...this.#peers.compareMemberships(peer, report, isPeerActive),
    };
  }

  #recordReport(peer: NodeId, address: string, report: StartsReport, { isFork }: Decision): void {
    this.#peers.byPeer.set(peer, report);
    this.#peers.addressByPeer.set(peer, address);
    this.#observeDuplicate(peer, report);
    this.#reverts.onPeerReport(report.revertReport);
    if (isFork) this.#reverts.onFork();
    const membershipAt = this.#peers.latestVoterMembershipAt;
    this.#deps.owner.queueRaftInput({ kind: 'membershipReported', membershipAt });
  }

  #recordLink(peer: NodeId, { isWaiting, own }: StartsReport, { refusal }: Decision): void {
    const peers = this.#peers;
    if (refusal === 'duplicateSelf') peers.confirmers.delete(peer);
    if (refusal === 'peerLacksStart') {
      peers.hasSentFrameByRevertedPeer.set(peer, false);
      peers.hasSeenRevert = true;
    }
    if (refusal !== null) return;
    peers.confirmers.add(peer);
    this.#reverts.onConfirmed(peer);
    peers.hasSentFrameByRevertedPeer.delete(peer);
    const start = own.at(-1);
    if (start === undefined) return;
    if (isWaiting) this.#starts.setUnconfirmedStart(peer, start);
    else this.#starts.recordPeerStart(peer, start);
  }

  #enter({ standing, stopCause }: Decision): void {
    this.#standing = standing;
    if (stopCause === undefined) return;
    if (standing !== 'overruled') this.#reverts.onReverted();
    const text = `${stopReasons[stopCause]}. This node stops serving, and recovers with the other members`;
    this.#deps.logger.error({}, text);
    this.#deps.owner.onRevertedDataDirectory();
  }

  #onActivated(): number {
    const { membership } = this.#deps.raft;
    const peers = this.#peers;
    this.#wait = null;
    const missing = peers.listUnconfirmed(membership);
    this.#reverts.onActivated(missing);
    // Peers must record this start before they receive any other message from it.
    this.#sendHeartbeat();
    // A peer that itself resumed after a revert may have lost its record of this node's starts.
    const doubtful = peers.listOthers(membership).filter((id) => peers.byPeer.get(id)?.isInDoubt);
    return new Set([...missing, ...doubtful]).size;
  }

  #planResume(isLogSetAside: boolean): RecoveryPlan {
    const { latestStartByPeer, savedOwnStarts } = this.#starts;
    const known = [...this.#peers.byPeer.values()].flatMap(({ yours }) => yours ?? []);
    const longestLog = this.#peers.findLongestLog(this.#reverts.createReport().lastPosition);
    return {
      kind: 'resume',
      term: this.highestKnownTerm,
      isLogSetAside,
      reverts: this.#reverts.recordForResume(longestLog),
      knownStarts: { ownStarts: mergeStarts(savedOwnStarts, known), latestStartByPeer },
    };
  }

  /** Handles a link to a node with this node's id. One of the two runs on a copy of the other's data directory. */
  #onDuplicateIdLink(report: StartsReport): null {
    const { id, raft } = this.#deps;
    const { isReverted, isWaiting, own, term } = report;
    const waitingElsewhere = isWaiting ? (own.at(-1) ?? null) : null;
    if (waitingElsewhere !== null) {
      // A higher term shows later participation.
      const ranLater =
        term === raft.term ? ranLast(this.#starts.savedOwnStarts, own) : term < raft.term;
      this.#duplicates.setUnconfirmedDuplicate(waitingElsewhere.nonce, ranLater);
    }
    this.#observeDuplicate(
      id,
      isReverted ? null : { ...report, isElsewhere: true, waitingElsewhere },
    );
    return null;
  }

  #observeDuplicate(peer: NodeId, report: StartsReport | null): void {
    this.#duplicates.observe(peer, report, this.#starts.savedOwnStarts.at(-1)?.nonce ?? '');
  }

  #sendHeartbeat(): void {
    const { raft, outbox, owner } = this.#deps;
    const start = this.#starts.savedOwnStarts.at(-1);
    if (start === undefined) return;
    for (const peer of this.#peers.byPeer.keys())
      outbox.add(peer, { kind: 'beat', term: raft.term, start });
    owner.wakeLoop();
  }

  /** Bounds the per-peer state, since a peer can connect under any number of ids. */
  #evictNonMembers(): void {
    const count = Math.max(this.#peers.byPeer.size, this.#starts.latestStartByPeer.size);
    if (count < limits.peerLinksMax) return;
    const isNonMember = (id: NodeId): boolean => !isMember(this.#deps.raft.membership, id);
    for (const part of [this.#peers, this.#starts, this.#duplicates]) part.evict(isNonMember);
  }
}

/** Returns the error message if the report is malformed. */
function parseStartsReport(bytes: Uint8Array): StartsReport | string {
  try {
    return decodeStartsReport(bytes);
  } catch (error) {
    if (error instanceof ClusterError) return error.message;
    throw error;
  }
}
