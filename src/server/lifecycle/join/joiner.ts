import { isVoter, type Lineage } from '../../../base/index.ts';
import { alignDelay } from '../../../io/async/index.ts';
import type { SeedReport } from '../../../protocol/native/index.ts';
import type { Node } from '../../node/index.ts';
import { discoverByBootCluster } from '../bootstrap/boot-cluster.ts';
import {
  type BootstrapPermission,
  type DiscoveryContext,
  tryAttach,
} from '../bootstrap/discovery.ts';
import { discoverBySeeds } from '../bootstrap/seeds/discover.ts';
import { SeedGroup } from '../bootstrap/seeds/seed-group.ts';
import type { NodeStore } from '../node-store.ts';
import { BackupSearch } from '../restore/auto-restore.ts';
import type { JoinPlan } from '../start-plan.ts';
import { configuredAddresses, type InstanceDeps } from '../types.ts';
import { attach } from './attach.ts';
import { PermanentRemovalError } from './removal.ts';

/** How long an attached node waits to hear from a leader before it attaches again. */
const reattachIntervalMs = 5000;
const attachTimeoutMs = 10_000;
/** Timeout for one attach attempt during discovery, which then polls again. */
const attachAttemptMs = 4000;

export type JoinerDeps = {
  readonly instanceDeps: InstanceDeps;
  readonly store: NodeStore;
  readonly node: Node;
  /**
   * Returns true if the node belongs to a cluster, even if it has only recorded the cluster's id
   * and epoch or received the first log entries.
   */
  readonly belongsToCluster: () => boolean;
  /** Checks whether the cluster has removed this node and, if so, makes it rejoin. */
  readonly rejoinIfRemoved: () => void;
  readonly isConfirmingRemoval: () => boolean;
  readonly onPermanentRemoval: (error: PermanentRemovalError) => void;
  /**
   * Called once the cluster has added the node. Resolves when the data directory records that.
   * `lineage` is `null` if the response did not identify the cluster.
   */
  readonly onAttached: (lineage: Lineage | null) => Promise<void>;
  /** Aborted when the node instance stops. */
  readonly signal: AbortSignal;
};

/**
 * Attaches a node to its cluster: initially when the node is empty, and again whenever no leader
 * contacts it.
 */
export class Joiner {
  readonly #deps: JoinerDeps;
  readonly #seedGroup: SeedGroup | null;
  #isAttaching = false;
  #latestRequest: Promise<unknown> = Promise.resolve();

  constructor(deps: JoinerDeps) {
    this.#deps = deps;
    const { instanceDeps, store } = deps;
    const { seedCount } = instanceDeps.options;
    this.#seedGroup = seedCount ? new SeedGroup(instanceDeps, seedCount, store.seedVote) : null;
  }

  get seedReport(): SeedReport | undefined {
    return this.#seedGroup?.report;
  }

  get isAttaching(): boolean {
    return this.#isAttaching;
  }

  /** Resolves once the latest request to attach has a result. */
  async awaitPendingRequest(): Promise<void> {
    await this.#latestRequest.catch(() => {});
  }

  /**
   * Joins an empty node to its cluster. Returns `null` once joined, or a permission to bootstrap.
   *
   * @throws ERR_UNREACHABLE if only attach addresses were given and none responded;
   * ERR_WRONG_CLUSTER; ERR_ACCESS_DENIED; ERR_QUOTA_EXCEEDED; ERR_CANCELLED if the signal aborts.
   */
  async join(plan: JoinPlan): Promise<BootstrapPermission | null> {
    const { store, signal } = this.#deps;
    switch (plan.kind) {
      case 'rejoin':
        await this.#attach(Number.POSITIVE_INFINITY);
        return null;
      case 'attach':
        await this.#attach(attachTimeoutMs);
        return null;
      case 'discoverBySeeds':
        return this.#discover((context) => discoverBySeeds(context, signal, this.#seedGroup));
      case 'discoverByBootCluster': {
        if (await this.#tryAttachAddresses()) return null;
        const attachOnly = store.lineage !== null;
        return this.#discover((context) =>
          discoverByBootCluster(context, plan.bootCluster, attachOnly, signal),
        );
      }
    }
  }

  /**
   * Schedules a periodic check for a missing leader.
   *
   * A spare without a leader attaches again. It may have been dropped before it received anything,
   * or added by an entry that was never committed, so that no other node knows about it. A voter
   * checks whether it was removed, because all the nodes that it asks for votes may have left too.
   */
  scheduleLeaderCheck(wasLeaderless = false): void {
    const { instanceDeps: deps, node, signal } = this.#deps;
    deps.env.clock.after(alignDelay(deps.env.clock, reattachIntervalMs), () => {
      if (signal.aborted) return;
      const { raft } = node.status();
      const isLeaderless = raft.leader === null;
      const hasVote = isVoter(raft.membership, node.id);
      if (isLeaderless && wasLeaderless && hasVote) this.#deps.rejoinIfRemoved();
      // A request that arrived after the confirmation of a removal would add the abandoned id again.
      const needsAttach =
        isLeaderless && wasLeaderless && !hasVote && !this.#deps.isConfirmingRemoval();
      if (!needsAttach || this.#listAttachAddresses().length === 0) {
        this.scheduleLeaderCheck(isLeaderless);
        return;
      }
      this.#attach(this.#reattachTimeoutMs()).then(
        () => this.scheduleLeaderCheck(),
        (error: unknown) => {
          if (error instanceof PermanentRemovalError) return this.#deps.onPermanentRemoval(error);
          deps.logger.debug({ error: String(error) }, 'failed to reattach, will retry');
          this.scheduleLeaderCheck(true);
        },
      );
    });
  }

  /** Returns true if attach addresses were given and the node attached through one of them. */
  async #tryAttachAddresses(): Promise<boolean> {
    const { instanceDeps: deps, signal } = this.#deps;
    if (deps.options.attach.length === 0) return false;
    return (await tryAttach(() => this.#attach(attachTimeoutMs), signal)) === null;
  }

  #discover<T>(run: (context: DiscoveryContext) => Promise<T>): Promise<T> {
    const { instanceDeps: deps, node, store, belongsToCluster, signal } = this.#deps;
    const backup = new BackupSearch({ ...store, deps, nodeId: node.id }, signal);
    const { hardState, suspect } = store.recovered;
    // A node without entries cannot campaign, so its own vote is from an interrupted bootstrap.
    const ownTerm = hardState.votedFor === node.id && suspect === null ? hardState.term : 0;
    return run({
      deps,
      nodeId: node.id,
      attach: (addresses) =>
        this.#attach(attachAttemptMs * (deps.patience?.factor ?? 1), () => addresses),
      belongsToCluster,
      // Any other term means that another node treats this one as a member and will replicate to it.
      mayBootstrap: () => node.status().raft.term === ownTerm,
      seedVote: store.seedVote,
      backup,
    }).finally(() => backup.close());
  }

  /** Returns how long a node that lost contact with its cluster keeps trying to attach. */
  #reattachTimeoutMs(): number {
    const { instanceDeps: deps, store } = this.#deps;
    const { seeds = [], bootUri } = deps.options;
    const usesDiscovery = seeds.length > 0 || bootUri !== null;
    const retriesForever = deps.isRejoining || store.rejoinNote !== null || usesDiscovery;
    return retriesForever ? Number.POSITIVE_INFINITY : attachTimeoutMs;
  }

  #listAttachAddresses(): string[] {
    const { instanceDeps: deps, node, store } = this.#deps;
    const { options, address, joinAddresses } = deps;
    const noted = store.rejoinNote?.addresses ?? [];
    const all = [
      ...configuredAddresses(options),
      ...joinAddresses,
      ...noted,
      ...node.otherAddresses(),
    ];
    return [...new Set(all)].filter((other) => other !== address);
  }

  async #attach(
    retryForMs: number,
    listAddresses: () => readonly string[] = () => this.#listAttachAddresses(),
  ): Promise<void> {
    const { instanceDeps: deps, node, store, onAttached, signal } = this.#deps;
    const known = store.lineage ?? store.rejoinNote?.lineage ?? null;
    this.#isAttaching = true;
    try {
      const isReverted = () => node.status().isDataDirectoryReverted;
      const plan = {
        nodeId: node.id,
        lineage: known,
        listAddresses,
        retryForMs,
        isDataDirectoryReverted: isReverted,
        onRequest: (request: Promise<unknown>) => {
          this.#latestRequest = request;
        },
      };
      const { lineage, membership } = await attach(deps, plan, signal);
      await onAttached(lineage);
      if (signal.aborted) return;
      deps.logger.info({ members: [...membership.addresses.values()] }, 'attached');
    } finally {
      this.#isAttaching = false;
    }
  }
}
