// Detects that the data directory is an outdated copy, such as a restored volume, a snapshot of a
// virtual machine or the result of `cp`. Every node records the latest start (boot) of each peer,
// and peers exchange these records in a start report on every new link. A restarted node takes no
// part in Raft until enough peers have confirmed that they know of no later start.
import {
  type BootNumber,
  ClusterError,
  isMember,
  isVoter,
  limits,
  listMembers,
  type Membership,
  type NodeId,
  type Term,
} from '../../../base/index.ts';
import { comparePositions, hasQuorum, type Position } from '../../../core/raft/index.ts';
import type { BootHistoryStore } from '../../../io/interfaces/index.ts';
import {
  decodeStartsReport,
  emptyRevertRecord,
  encodeStartsReport,
  type NodeStart,
  type StartsReport,
} from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import { BootHistory } from './boot-history.ts';
import { lacksStart, mergeStarts, ranLast } from './compare-starts.ts';
import { DuplicateIdDetector } from './duplicate-id-detector.ts';
import type { OlderCopyPlan, OwnEntries } from './older-copy-plan.ts';
import { OtherHistories } from './other-histories.ts';
import { RevertTracker, type RevertTrackerDeps } from './revert-tracker.ts';
import { StartupConfirmation } from './startup-confirmation.ts';

/**
 * Exchanges boot histories (start reports) with peers, and decides from them whether this node's
 * data directory is current, so that it may take part in Raft.
 */
export class RollbackDetector {
  readonly #deps: CommonDeps;
  readonly #bootHistory: BootHistory;
  readonly #confirmation: StartupConfirmation;
  readonly #duplicateIdDetector: DuplicateIdDetector;
  readonly #otherHistories: OtherHistories;
  readonly #reverts: RevertTracker;
  /** The latest start report from each peer, or `null` if its protocol version has none. */
  readonly #startsReportByPeer = new Map<NodeId, StartsReport>();
  /**
   * The address from which each peer reported, which may differ from its address in the membership.
   */
  readonly #reportAddressByPeer = new Map<NodeId, string>();
  /**
   * Peers that had an outdated data directory at their last handshake. The value is true if a frame
   * from a later boot of that peer has arrived since.
   */
  readonly #hasSentFrameByOutdatedPeer = new Map<NodeId, boolean>();
  #hasPeerLostEntries = false;
  #hasYielded = false;

  /** `hasPast` is true if this node may have voted or acknowledged entries before this start. */
  constructor(deps: CommonDeps & RevertTrackerDeps, store: BootHistoryStore, hasPast: boolean) {
    this.#deps = deps;
    this.#reverts = new RevertTracker(deps, store);
    this.#bootHistory = new BootHistory(store, (error) => deps.owner.onFatalError(error));
    this.#duplicateIdDetector = new DuplicateIdDetector(() => deps.awakeMs());
    this.#otherHistories = new OtherHistories(deps);
    const isAlone = this.#otherMembers(deps.raft.membership).length === 0;
    const mustWait = hasPast && (!isAlone || deps.options.wasStartedWithPeers === true);
    this.#confirmation = new StartupConfirmation(deps.id, mustWait);
  }

  /**
   * True once enough peers have confirmed that the data directory is current, so that the Raft core
   * may send and receive.
   */
  get mayParticipate(): boolean {
    return this.#confirmation.phase === 'active';
  }

  get isDataDirectoryOutdated(): boolean {
    return this.#confirmation.phase === 'olderCopy';
  }

  /** See `RevertTracker.isContested`. */
  get isLogContested(): boolean {
    return this.#reverts.isContested;
  }

  /** What the handshakes and the leaders have shown of this node's entries. */
  get ownEntries(): OwnEntries {
    if (this.#confirmation.isOverruled || this.#hasYielded) return 'otherHistory';
    if (this.#reverts.isContested) return 'contested';
    const reports = this.#otherMembers(this.#deps.raft.membership).flatMap(
      (id) => this.#startsReportByPeer.get(id) ?? [],
    );
    const areIntact = reports.every(({ isInDoubt, isOlderCopy }) => !isInDoubt && !isOlderCopy);
    return reports.length > 0 && areIntact && !this.#hasPeerLostEntries ? 'continued' : 'unknown';
  }

  /** Returns true if frames from this peer may be passed to the core. */
  recordAndAdmitFrame(peer: NodeId): boolean {
    if (this.#hasSentFrameByOutdatedPeer.has(peer))
      this.#hasSentFrameByOutdatedPeer.set(peer, true);
    const start = this.#bootHistory.getUnconfirmedStart(peer);
    if (start !== null) this.#bootHistory.recordPeerStart(peer, start);
    return this.mayParticipate && !this.#bootHistory.isUnsaved(peer);
  }

  /**
   * The members that have yet to confirm that the data directory is current, or `null` if the node
   * is not waiting.
   */
  get awaitedConfirmers(): NodeId[] | null {
    if (!this.#confirmation.isUnconfirmed) return null;
    return this.#confirmation.unconfirmedPeers(this.#otherMembers(this.latestKnownMembership));
  }

  /**
   * Encodes the report to send to `peer` on a new link. `isElsewhere` is true if its id is already
   * connected from another address.
   */
  encodeReport(peer: NodeId, isLinkedElsewhere: boolean): Uint8Array {
    const { term, membership, membershipAt, suspect } = this.#deps.raft.view();
    return encodeStartsReport({
      own: this.#bootHistory.savedOwnStarts,
      yours: this.#bootHistory.latestStartByPeer.get(peer) ?? null,
      // A node on a copied data directory may use the same address as the original node.
      isElsewhere: isLinkedElsewhere || this.#hasSentFrameByOutdatedPeer.get(peer) === true,
      waitingElsewhere: isLinkedElsewhere ? this.#bootHistory.getUnconfirmedStart(peer) : null,
      isOlderCopy: this.isDataDirectoryOutdated,
      isInDoubt: suspect !== null,
      isWaiting: this.#confirmation.isUnconfirmed,
      term,
      membership,
      membershipAt,
      revertReport: this.#reverts.createReport(),
    });
  }

  /**
   * Handles the report that `peer` sends on a new link. Returns the reason to reject the link, or `null` to accept it.
   */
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
    const isOutdated =
      report.yours !== null && lacksStart(this.#bootHistory.savedOwnStarts, report.yours);
    const lackedStart = this.#findLackedStart(peer, report);
    const verdict = this.#otherHistories.judge(peer, report, {
      phase: this.#confirmation.phase,
      isOutdated,
      isPeerOutdated: lackedStart !== null,
    });
    // A peer that is refused cannot overwrite this log.
    if (verdict === 'refuse')
      return `data directory: node ${peer} and this node have run in separate copies of the cluster`;
    this.#startsReportByPeer.set(peer, report);
    this.#reportAddressByPeer.set(peer, address);
    this.#observeDuplicate(peer, report);
    this.#reverts.onPeerReport(report.revertReport);
    const hasPeerRun = !report.isWaiting || report.revertReport.hasRunUnconfirmed;
    if ((isOutdated && this.#mayHaveParticipated) || (lackedStart !== null && hasPeerRun))
      this.#reverts.onFork();
    this.#deps.owner.queueRaftInput({
      kind: 'membershipReported',
      membershipAt: this.#latestVoterReportedMembershipAt(),
    });
    const newest = report.own.at(-1);
    if (newest !== undefined) {
      if (verdict === 'yield') {
        this.#hasYielded = true;
        this.#markDataOutdated(
          'this node and other members have run in separate copies of the cluster, and this data directory may hold acknowledged writes that they lack',
        );
      } else if (isOutdated) {
        this.#markDataOutdated(
          'this data directory is an outdated copy: the node has run since the copy was made',
        );
      }
      if (this.#hasForgottenVoters(report)) {
        this.#markDataOutdated(
          'this data directory is an outdated copy: the node has added other voters since the copy was made',
        );
      }
      if (lackedStart !== null) {
        this.#hasSentFrameByOutdatedPeer.set(peer, false);
        this.#hasPeerLostEntries = true;
        return `data directory: node ${peer} runs on an outdated copy, which lacks its start ${lackedStart.boot}`;
      }
    }
    if (this.isDataDirectoryOutdated) return 'data directory: this node runs on an outdated copy';
    if (isLinkedElsewhere)
      return `data directory: a duplicate of node ${peer} is already connected`;
    if (report?.isElsewhere === true) {
      this.#confirmation.revoke(peer);
      return 'data directory: a duplicate of this node is already connected to the peer';
    }
    if (report?.isOlderCopy === true)
      return `data directory: node ${peer} runs on an outdated copy`;
    this.#confirmation.confirm(peer);
    this.#reverts.onConfirmed(peer);
    this.#hasSentFrameByOutdatedPeer.delete(peer);
    if (newest !== undefined) {
      if (report.isWaiting) this.#bootHistory.setUnconfirmedStart(peer, newest);
      else this.#bootHistory.recordPeerStart(peer, newest);
    }
    return null;
  }

  /**
   * Discards the startup confirmation from a peer whose last link has closed. The peer may learn of
   * a later start of this node before it reconnects.
   */
  onPeerDisconnected(peer: NodeId): void {
    this.#confirmation.revoke(peer);
  }

  /** Records a peer's heartbeat. It becomes durable with this node's next heartbeat. */
  onHeartbeat(peer: NodeId, start: NodeStart): void {
    this.#bootHistory.recordHeartbeat(peer, start);
  }

  /**
   * Activates the node once enough peers have confirmed its start. At that moment, returns the
   * number of members that gave no reliable confirmation; otherwise returns `null`.
   */
  heartbeatAndTryActivate(nowMs: number): number | null {
    this.#bootHistory.saveHeartbeatIfDue(nowMs, this.mayParticipate, () => this.#sendHeartbeat());
    if (this.isDataDirectoryOutdated) return null;
    this.#reverts.settleIfDue(nowMs);
    // A new node waits for no confirmation, but peers may have mistaken it for the node whose data
    // directory it copied.
    const isNew = this.#deps.raft.term === 0;
    if ((this.#confirmation.isUnconfirmed || isNew) && this.#duplicateIdDetector.isCertain) {
      this.#markDataOutdated('another node is running on a copy of this data directory');
      return null;
    }
    if (!this.#confirmation.isUnconfirmed) return null;
    const { membership } = this.#deps.raft;
    // A peer may know a later membership, in which there is a quorum.
    const isConfirmed = [membership, this.latestKnownMembership].some((candidate) =>
      this.#confirmation.hasQuorum(candidate),
    );
    const isEligible = isConfirmed && !this.#duplicateIdDetector.isSuspected;
    const others = this.#otherMembers(membership);
    if (!this.#confirmation.tryActivate(nowMs, isEligible, others)) return null;
    const missing = this.#confirmation.unconfirmedPeers(others);
    this.#reverts.onActivated(missing);
    // Peers must record this start before they receive any other message from it.
    this.#sendHeartbeat();
    // A peer that itself resumed from an outdated data directory may have lost its record of this
    // node's starts.
    const suspectPeers = others.filter(
      (id) => this.#startsReportByPeer.get(id)?.isInDoubt === true,
    );
    return new Set([...missing, ...suspectPeers]).size;
  }

  /**
   * Returns true if connected peers should be asked for their reports again. Voters that were added
   * since their last reports may complete a quorum.
   */
  shouldQueryAgain(nowMs: number): boolean {
    return this.#confirmation.shouldQueryAgain(nowMs);
  }

  /** Decides how to recover when the data directory is an outdated copy. */
  planRecovery(isStuck: boolean): OlderCopyPlan {
    const { id } = this.#deps;
    const membership = this.latestKnownMembership;
    const reports = [...this.#startsReportByPeer.values()];
    if (this.#duplicateIdDetector.isCertain) return { kind: 'yield' };
    if (this.#duplicateIdDetector.isSuspected) return { kind: 'wait', awaitedMembers: [] };
    const isIntact = (other: NodeId) => {
      const report = other === id ? undefined : this.#startsReportByPeer.get(other);
      return report !== undefined && !(report?.isOlderCopy || report?.isInDoubt);
    };
    const voters = this.#otherMembers(membership).filter((other) => isVoter(membership, other));
    // Another voter may run on an outdated data directory that was not detected. It then uses an
    // earlier membership, in which it may need this node's vote.
    const theirs = voters.flatMap((voter) => this.#startsReportByPeer.get(voter)?.membership ?? []);
    const needingVote = isStuck ? theirs.filter((candidate) => isVoter(candidate, id)) : [];
    const isNeeded = [membership, ...needingVote].some(
      (candidate) => !hasQuorum(candidate, isIntact),
    );
    if (!isMember(membership, id) || !isNeeded) return { kind: 'leave' };
    const unreportedVoters = voters.filter((other) => !this.#startsReportByPeer.has(other));
    if (voters.length === 0) return { kind: 'wait', awaitedMembers: null };
    if (unreportedVoters.length > 0) return { kind: 'wait', awaitedMembers: unreportedVoters };
    const known = reports.flatMap(({ yours }) => (yours === null ? [] : [yours]));
    const { isOverruled } = this.#confirmation;
    const longestLog = voters
      .flatMap((voter) => this.#startsReportByPeer.get(voter)?.revertReport.lastPosition ?? [])
      .reduce((a, b) => (isLater(b, a) ? b : a), this.#reverts.createReport().lastPosition);
    return {
      kind: 'resume',
      term: this.highestKnownTerm,
      isLogSetAside: isOverruled,
      reverts: this.#reverts.recordForResume(longestLog),
      knownStarts: {
        ownStarts: mergeStarts(this.#bootHistory.savedOwnStarts, known),
        latestStartByPeer: this.#bootHistory.latestStartByPeer,
      },
    };
  }

  /**
   * Called when the other voters have lost entries that are committed here, and have continued
   * without them.
   */
  onCommittedEntriesDiscarded(): void {
    this.#reverts.onFork();
    const reason = 'the other voters have discarded entries that are committed on this node';
    this.#markDataOutdated(reason, { isOverruled: true });
  }

  /** Called when this node could follow the others only by discarding its contested log or state. */
  onContestedEntriesOutvoted(): void {
    const reason =
      'a data directory was reverted, and the other voters may lack writes that this node has acknowledged';
    this.#markDataOutdated(reason, { isOverruled: true });
  }

  /** The highest term that this node or any peer has reported. */
  get highestKnownTerm(): Term {
    let newest = this.#deps.raft.term;
    for (const report of this.#startsReportByPeer.values()) {
      if (report.term > newest) newest = report.term;
    }
    return newest;
  }

  /** The latest membership that this node or any peer has reported. */
  get latestKnownMembership(): Membership {
    let newest: { readonly membership: Membership; readonly membershipAt: Position } =
      this.#deps.raft.view();
    for (const report of this.#startsReportByPeer.values()) {
      if (isLater(report.membershipAt, newest.membershipAt)) newest = report;
    }
    return newest.membership;
  }

  get reportAddressByPeer(): ReadonlyMap<NodeId, string> {
    return this.#reportAddressByPeer;
  }

  /** Returns all known addresses of other members, from the log and from peers' reports. */
  otherMemberAddresses(): string[] {
    const { id } = this.#deps;
    const all = new Map(this.#deps.raft.membership.addresses);
    for (const [other, address] of this.latestKnownMembership.addresses) all.set(other, address);
    all.delete(id);
    return [...new Set([...this.#reportAddressByPeer.values(), ...all.values()])];
  }

  /** Resolves when all saves have finished. Handshakes with peers remain possible. */
  async stop(): Promise<void> {
    await Promise.all([this.#bootHistory.stop(), this.#reverts.stop()]);
  }

  /** True if this node may have voted or acknowledged entries since its data directory was reverted. */
  get #mayHaveParticipated(): boolean {
    return !this.#confirmation.isUnconfirmed || this.#reverts.hasRunUnconfirmed;
  }

  /**
   * Returns the position of the latest membership reported by a peer that is a voter in it and
   * could be leader. This node may no longer be in that membership.
   */
  #latestVoterReportedMembershipAt(): Position | null {
    let last: Position | null = null;
    for (const [peer, report] of this.#startsReportByPeer) {
      if (report.isOlderCopy) continue;
      const { membership, membershipAt } = report;
      if (!isVoter(membership, peer)) continue;
      if (last === null || isLater(membershipAt, last)) last = membershipAt;
    }
    return last;
  }

  /**
   * Returns true if the local log has this node as the only voter, but a peer reports other voters
   * that were added after the log ends. They could not have been added without an entry that was
   * durable here. Joint memberships are excluded, since this node may never have saved one.
   */
  #hasForgottenVoters({ membership, membershipAt }: StartsReport): boolean {
    const { raft, id } = this.#deps;
    const { outgoing, voters } = raft.membership;
    // A node that knows it may have lost entries already relies on the other voters' logs.
    const isLogTrusted = raft.view().suspect === null;
    const isAlone = isLogTrusted && outgoing === null && voters.length === 1 && voters[0] === id;
    const areOthers =
      membership.outgoing === null && membership.voters.some((candidate) => candidate !== id);
    return isAlone && areOthers && isLater(membershipAt, raft.lastPosition);
  }

  /** Returns the peer's latest known start if its data directory lacks it. */
  #findLackedStart(peer: NodeId, { own }: StartsReport): NodeStart | null {
    const known = this.#bootHistory.latestStartByPeer.get(peer);
    // If the peer has not restarted, a later heartbeat count may have arrived first on another link.
    if (known === undefined || own.at(-1)?.nonce === known.nonce) return null;
    return lacksStart(own, known) ? known : null;
  }

  #markDataOutdated(reason: string, { isOverruled = false } = {}): void {
    if (!this.#confirmation.markDataOutdated(isOverruled)) return;
    if (!isOverruled) this.#reverts.onOutdated();
    this.#deps.logger.error(
      {},
      `${reason}. This node stops serving, and recovers with the other members`,
    );
    this.#deps.owner.onOutdatedDataDirectory();
  }

  /**
   * Handles a link to a node with this node's id. One of the two runs on a copy of the other's data
   * directory.
   */
  #onDuplicateIdLink(report: StartsReport): null {
    const waitingElsewhere = report.isWaiting ? (report.own.at(-1) ?? null) : null;
    if (waitingElsewhere !== null) {
      this.#duplicateIdDetector.setUnconfirmedDuplicate(
        waitingElsewhere.nonce,
        this.#ranLaterThanDuplicate(report),
      );
    }
    const theirs = report.isOlderCopy ? null : { ...report, isElsewhere: true, waitingElsewhere };
    this.#observeDuplicate(this.#deps.id, theirs);
    return null;
  }

  /**
   * Returns true if this node ran more recently than the other node with the same id, when both are
   * waiting for startup confirmation. A higher term shows later participation.
   */
  #ranLaterThanDuplicate({ own, term }: StartsReport): boolean {
    const { term: ours } = this.#deps.raft;
    return term === ours ? ranLast(this.#bootHistory.savedOwnStarts, own) : term < ours;
  }

  #observeDuplicate(peer: NodeId, report: StartsReport | null): void {
    this.#duplicateIdDetector.observe(
      peer,
      report,
      this.#bootHistory.savedOwnStarts.at(-1)?.nonce ?? '',
    );
  }

  #otherMembers(membership: Membership): NodeId[] {
    return listMembers(membership).filter((id) => id !== this.#deps.id);
  }

  /** Sends a heartbeat for the current start to the peers. */
  #sendHeartbeat(): void {
    const { raft, outbox, owner } = this.#deps;
    const start = this.#bootHistory.savedOwnStarts.at(-1);
    if (start === undefined) return;
    for (const peer of this.#startsReportByPeer.keys())
      outbox.add(peer, { kind: 'beat', term: raft.term, start });
    owner.wakeLoop();
  }

  /** Bounds the per-peer state, since a peer can connect under any number of ids. */
  #evictNonMembers(): void {
    if (
      this.#startsReportByPeer.size < limits.peerLinksMax &&
      this.#bootHistory.latestStartByPeer.size < limits.peerLinksMax
    )
      return;
    const { membership } = this.#deps.raft;
    const isNonMember = (id: NodeId) => !isMember(membership, id);
    for (const map of [
      this.#startsReportByPeer,
      this.#reportAddressByPeer,
      this.#hasSentFrameByOutdatedPeer,
    ]) {
      for (const id of map.keys()) if (isNonMember(id)) map.delete(id);
    }
    for (const part of [
      this.#bootHistory,
      this.#confirmation,
      this.#duplicateIdDetector,
      this.#otherHistories,
    ])
      part.evict(isNonMember);
  }
}

const isLater = (a: Position, b: Position): boolean => comparePositions(a, b) > 0;

/** Creates the store for a node without a disk, for which every start is the first. */
export const createMemoryStartsStore = (boot: BootNumber, nonce: string): BootHistoryStore => ({
  loadedHistory: { ownStarts: [{ boot, nonce, beats: 0 }], latestStartByPeer: new Map() },
  save: async () => {},
  loadedReverts: emptyRevertRecord,
  saveReverts: async () => {},
});

/** Decodes a start report. Returns the error message if it is malformed. */
function parseStartsReport(bytes: Uint8Array): StartsReport | string {
  try {
    return decodeStartsReport(bytes);
  } catch (error) {
    if (error instanceof ClusterError) return error.message;
    throw error;
  }
}
