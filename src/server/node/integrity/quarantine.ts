import { limits, type NodeId } from '../../../base/index.ts';
import type { Applier } from '../applier.ts';
import type { CommonDeps } from '../common.ts';
import type { RevertGuard } from '../reverts/revert-guard.ts';
import type { SnapshotReceiver } from '../snapshots/receiver.ts';
import type { SnapshotSender } from '../snapshots/sender.ts';
import type { SnapshotWriter } from '../snapshots/writer.ts';
import type { Divergence } from './digest-comparison.ts';
import type { DigestExchange } from './digest-exchange.ts';

export type QuarantineDeps = CommonDeps & {
  readonly applier: Applier;
  readonly digestExchange: DigestExchange;
  readonly revertGuard: RevertGuard;
  readonly snapshotReceiver: SnapshotReceiver;
  readonly snapshotSender: SnapshotSender;
  readonly snapshotWriter: SnapshotWriter;
};

/**
 * How many times one node is asked for a snapshot before the next node is tried. It may have to
 * write the snapshot first.
 */
const requestsPerSource = 5;
/**
 * A diverged node may have the longest log, in which case no other node can be elected. After this
 * many digest comparison rounds without a leader it may campaign anyway. If it wins, it transfers
 * leadership immediately.
 */
const leaderlessRoundsMax = Math.ceil((2 * limits.requestTimeoutMs) / limits.digestEveryMs);

/**
 * Recovers a node whose state differs from the majority's. The node stops serving, gives up
 * leadership, saves the bad state for inspection, and replaces it with another node's state. Its
 * log, term and vote are still valid, so it keeps voting and acknowledging and the cluster loses no
 * voter. It writes no snapshots meanwhile, so the log grows until the state is replaced.
 *
 * The quarantine is not persisted. If the state on disk is also wrong after a restart, the digest
 * comparison detects that again within a round or two.
 */
export class Quarantine {
  readonly #deps: QuarantineDeps;
  #divergence: Divergence | null = null;
  #snapshotRequestCount = 0;
  #leaderlessRounds = 0;
  #isBarredFromElection = false;

  constructor(deps: QuarantineDeps) {
    this.#deps = deps;
  }

  get divergence(): Divergence | null {
    return this.#divergence;
  }

  /** Starts or continues the quarantine. Call after each round of digest comparison. */
  onDigestRound(): void {
    const { digestExchange, revertGuard } = this.#deps;
    const { ownDivergence } = digestExchange.comparison;
    // Two histories can use the same terms, so that only the states show their difference.
    if (ownDivergence !== null && revertGuard.isLogContested)
      return revertGuard.onConflict('contested');
    if (this.#divergence === null && ownDivergence !== null) this.#enter(ownDivergence);
    if (this.#divergence !== null) this.#stepDownAndRequestSnapshot(this.#divergence);
  }

  /**
   * Starts the quarantine because this node needs a damaged value that no peer still has. The
   * peers' later states do not need it. Does nothing unless there is such a state.
   */
  onValueLost(): void {
    const { applier, digestExchange, id, logger, options, raft } = this.#deps;
    const { index } = applier.applied;
    const ahead = digestExchange.listPeersBeyond(index);
    if (this.#divergence !== null || (ahead.length === 0 && !options.isLogCommitted)) return;
    const majorityVoters = [...new Set([...ahead, ...raft.membership.voters])].filter(
      (it) => it !== id,
    );
    logger.error({ index }, 'cannot repair a damaged value: this node replaces its whole state');
    this.#enter({ index, ownDigest: 'damaged', majorityDigest: 'intact', majorityVoters });
  }

  /**
   * Replaces the diverged state with the received one, once the log has reached its index. Call
   * between loop iterations.
   *
   * @returns true if the state was replaced.
   */
  tryReplaceState(): boolean {
    if (this.#divergence === null) return false;
    const { applier, snapshotReceiver } = this.#deps;
    const received = snapshotReceiver.takeDivergedStateReplacement(applier.lastQueuedIndex);
    if (received === null) return false;
    applier.replaceDivergedState(received.state, received.meta);
    this.onStateReplaced();
    return true;
  }

  /**
   * Ends the quarantine. Call whenever the state is replaced with another node's, including by a
   * regular snapshot.
   */
  onStateReplaced(): void {
    const { digestExchange, logger, applier } = this.#deps;
    digestExchange.onTreeReplaced();
    if (this.#divergence === null) return;
    this.#divergence = null;
    this.#setBarredFromElection(false);
    logger.info({ index: applier.applied.index }, 'replaced the condemned state');
  }

  #enter(divergence: Divergence): void {
    const { applier, snapshotSender, snapshotWriter, logger, owner } = this.#deps;
    this.#divergence = divergence;
    this.#snapshotRequestCount = 0;
    this.#leaderlessRounds = 0;
    const { index, ownDigest, majorityDigest, majorityVoters } = divergence;
    const fields = { index, digest: ownDigest, majority: majorityDigest, agree: majorityVoters };
    logger.error(
      fields,
      "the state of this node differs from the majority's: it is condemned and stops serving",
    );
    applier.freeze();
    snapshotSender.endAll();
    snapshotWriter.onDiverged();
    this.#setBarredFromElection(true);
    owner.onDiverged();
  }

  #stepDownAndRequestSnapshot({ majorityVoters }: Divergence): void {
    const { raft, snapshotReceiver, applier, id, outbox, owner } = this.#deps;
    const { leader, membership, role, followerProgress, isTransferringLeadership, term } = raft;
    this.#leaderlessRounds = leader === null ? this.#leaderlessRounds + 1 : 0;
    this.#setBarredFromElection(this.#leaderlessRounds < leaderlessRoundsMax);
    const others = majorityVoters.filter(
      (other) => other !== id && membership.addresses.has(other),
    );
    if (role === 'leader' && !isTransferringLeadership) {
      const matchedIndex = (other: NodeId) =>
        followerProgress.find((p) => p.id === other)?.matched ?? 0;
      const voters = others.filter((other) => membership.voters.includes(other));
      const best = voters.sort((a, b) => matchedIndex(b) - matchedIndex(a))[
        this.#snapshotRequestCount % voters.length
      ];
      // If the transfer is rejected or times out, the next round retries.
      if (best !== undefined) void owner.transferLeadership(best).catch(() => {});
    }
    const source =
      others[Math.floor(this.#snapshotRequestCount / requestsPerSource) % others.length];
    this.#snapshotRequestCount++;
    if (source === undefined || snapshotReceiver.isReceivingOrAwaitingInstall) return;
    outbox.add(source, { kind: 'snapshotWanted', term, index: applier.applied.index });
    outbox.flush();
  }

  #setBarredFromElection(isDiverged: boolean): void {
    if (this.#isBarredFromElection === isDiverged) return;
    this.#isBarredFromElection = isDiverged;
    this.#deps.owner.queueRaftInput({ kind: 'diverged', isDiverged });
  }
}
