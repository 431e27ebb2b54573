// A running node publishes its address in the boot cluster.

import { ClusterError, isVoter, type Lineage, type NodeId } from '../../../base/index.ts';
import { type BootRecords, readBootRecords } from '../../../client/discovery/index.ts';
import { type Client, del, type Lease, type Operation, put, when } from '../../../client/index.ts';
import { dataHolderFile, nameServiceFile } from '../../../core/paths/index.ts';
import type { Clock, Logger, Timer } from '../../../io/interfaces/index.ts';
import type { Node } from '../../node/index.ts';
import type { BootClusterLease, InstanceDeps } from '../types.ts';
import { parseBootCluster } from './boot-cluster.ts';
import { nameLeaseMs } from './claim.ts';

/** The data that a node currently publishes about itself. */
export type Announcement = {
  readonly clusterName: string;
  readonly id: NodeId;
  readonly address: string;
  readonly clusterId: string;
  readonly isVoter: boolean;
  readonly hasDataDirectory: boolean;
  /** True if this node knows the current leader. */
  readonly knowsLeader: boolean;
  /** All member ids if this node is the leader, and `null` otherwise. */
  readonly memberIds: ReadonlySet<string> | null;
};

export type AnnouncerDeps = {
  /** Connects to the boot cluster. The announcer retries after any `ClusterError`. */
  readonly connect: (signal: AbortSignal) => Promise<Client>;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns `null` until the node has something to announce. */
  readonly currentAnnouncement: () => Announcement | null;
  /**
   * Receives the addresses that the boot cluster lists for this cluster, so that the node can find
   * peers whose address has changed.
   */
  readonly onAddresses: (addresses: readonly string[]) => void;
};

const pollMs = 500;
/** The interval for verifying the published files, which an operator may have deleted. */
const compareMs = 10_000;
/**
 * The shorter polling interval that applies while the node has no leader and is searching for its
 * peers.
 */
const searchMs = 1000;
const releaseMs = 1000;
/** After this many consecutive failures, the announcer opens a new client. */
const failuresMax = 3;

/**
 * Maintains two files in the boot cluster: /ctl/ns/NAME/ID, on a lease, while the node is a voter,
 * and /ctl/kept/NAME/ID, without a lease if the node has a data directory. Failures are retried and
 * logged once. The leader also deletes the files of former members.
 */
export class Announcer {
  readonly #deps: AnnouncerDeps;
  readonly #stopping = new AbortController();
  #bootClusterClient: Client | null;
  #lease: Lease | null;
  #publishedSummary = '';
  #recordsCheckedAtMs = Number.NEGATIVE_INFINITY;
  #hasLastAttemptFailed = false;
  #consecutiveFailureCount = 0;
  #timer: Timer | null = null;
  #currentAttempt: Promise<void> = Promise.resolve();

  /** `claim` is the client and lease with which this node bootstrapped the cluster, if it did. */
  constructor(deps: AnnouncerDeps, claim: { client: Client; lease: Lease } | null) {
    this.#deps = deps;
    this.#bootClusterClient = claim?.client ?? null;
    this.#lease = claim?.lease ?? null;
  }

  start(): void {
    if (this.#stopping.signal.aborted) return;
    this.#currentAttempt = this.#tryAnnounce();
    void this.#currentAttempt.then(() => {
      if (this.#stopping.signal.aborted) return;
      this.#timer = this.#deps.clock.after(pollMs, () => this.start());
    });
  }

  /** Releases the lease, which deletes its files if the boot cluster is reachable. Idempotent. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#timer?.cancel();
    await this.#currentAttempt;
    const client = this.#bootClusterClient;
    this.#bootClusterClient = null;
    await this.#lease?.release({ timeoutMs: releaseMs }).catch(() => undefined);
    await client?.close();
  }

  async #tryAnnounce(): Promise<void> {
    const { logger } = this.#deps;
    try {
      const announcement = this.#deps.currentAnnouncement();
      if (announcement === null) return;
      await this.#announce(announcement);
      if (this.#hasLastAttemptFailed) logger.info({}, 'announced in the boot cluster again');
      this.#hasLastAttemptFailed = false;
      this.#consecutiveFailureCount = 0;
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      if (!(error instanceof ClusterError)) throw error;
      // The outcome is unknown, so the next poll writes the files again.
      this.#publishedSummary = '';
      if (!this.#hasLastAttemptFailed)
        logger.info({ error: error.message }, 'cannot announce this node in the boot cluster');
      this.#hasLastAttemptFailed = true;
      if (++this.#consecutiveFailureCount % failuresMax === 0) await this.#resetClient();
    }
  }

  /**
   * Discards the client. The boot cluster may have been recreated, and this client would then keep
   * rejecting it as the wrong cluster.
   */
  async #resetClient(): Promise<void> {
    const client = this.#bootClusterClient;
    this.#bootClusterClient = null;
    this.#lease = null;
    await client?.close();
  }

  async #announce(announcement: Announcement): Promise<void> {
    const { clock, connect } = this.#deps;
    const { signal } = this.#stopping;
    this.#bootClusterClient ??= await connect(signal);
    const client = this.#bootClusterClient;
    const isNew = this.#lease === null || this.#lease.isLost;
    if (this.#lease === null || isNew) this.#lease = await client.grant(nameLeaseMs, { signal });
    const text = [announcement.address, announcement.clusterId, announcement.isVoter].join(' ');
    const isDue =
      clock.now() - this.#recordsCheckedAtMs >= (announcement.knowsLeader ? compareMs : searchMs);
    if (!isNew && text === this.#publishedSummary && !isDue) return;
    const { runningVoters, nodesWithData } = await readBootRecords(
      client,
      announcement.clusterName,
      { signal },
    );
    this.#deps.onAddresses(
      [...runningVoters, ...nodesWithData].flatMap(({ address }) =>
        address === null ? [] : [address],
      ),
    );
    const ifTrue = planUpdates(announcement, { runningVoters, nodesWithData }, this.#lease, isNew);
    if (ifTrue.length > 0) await client.transact({ ifTrue }, { signal });
    if (announcement.memberIds !== null)
      await this.#pruneFormerMembers(client, announcement, { runningVoters, nodesWithData });
    this.#publishedSummary = text;
    this.#recordsCheckedAtMs = clock.now();
  }

  /** Deletes the files of former members, which never return under the same id. */
  async #pruneFormerMembers(
    client: Client,
    announcement: Announcement,
    names: Pick<BootRecords, 'runningVoters' | 'nodesWithData'>,
  ) {
    const clusterOf = new Map(
      names.nodesWithData.map(({ clusterId, nodeId }) => [nodeId, clusterId]),
    );
    for (const { revision, nodeId: id, path } of [...names.runningVoters, ...names.nodesWithData]) {
      if (id === announcement.id || announcement.memberIds?.has(id) !== false) continue;
      const theirs = clusterOf.get(id) ?? announcement.clusterId;
      if (theirs !== announcement.clusterId) {
        this.#deps.logger.error(
          { path, ours: announcement.clusterId, theirs },
          'another cluster with this name is announced in the boot cluster; stop or rename one of them',
        );
        continue;
      }
      await client.transact(
        { compares: [when.changed(path, '=', revision)], ifTrue: [del(path)] },
        { signal: this.#stopping.signal },
      );
    }
  }
}

/**
 * Returns the operations that bring the published files up to date. `isNew` means that the lease
 * has no files yet.
 */
function planUpdates(
  announcement: Announcement,
  { runningVoters, nodesWithData }: Pick<BootRecords, 'runningVoters' | 'nodesWithData'>,
  lease: Lease,
  isNew: boolean,
): Operation[] {
  const { clusterName, id, address, clusterId, isVoter, hasDataDirectory } = announcement;
  const operations: Operation[] = [];
  const entry = runningVoters.find((each) => each.nodeId === id);
  const ns = nameServiceFile(clusterName, id);
  if (!isVoter) {
    if (entry !== undefined) operations.push(del(ns));
  } else if (isNew || entry?.address !== address || !entry.isLeased) {
    operations.push(put(ns, address, { lease }));
  }
  const mark = nodesWithData.find((each) => each.nodeId === id);
  const isUpToDate =
    mark?.address === address &&
    mark.clusterId === clusterId &&
    mark.isLeased === !hasDataDirectory;
  if (!isUpToDate || (isNew && !hasDataDirectory)) {
    const body = `${address} ${clusterId}`;
    operations.push(put(dataHolderFile(clusterName, id), body, hasDataDirectory ? {} : { lease }));
  }
  return operations;
}

/** Creates the announcer of a running node. Returns `null` if no boot cluster is configured. */
export function createAnnouncer(
  { options, env, address, logger }: InstanceDeps,
  node: Node,
  lineage: () => Lineage | null,
  claim: BootClusterLease | null,
  onAddresses: (addresses: readonly string[]) => void,
): Announcer | null {
  const boot = parseBootCluster(options);
  if (boot === null) return null;
  const connect = (signal: AbortSignal) =>
    env.connect({ ...boot, signal, client: `doozerd ${node.id}` });
  const currentAnnouncement = () => {
    const { membership, raft } = node.status();
    const clusterId = lineage()?.clusterId;
    if (clusterId === undefined) return null;
    return {
      clusterName: options.clusterName,
      id: node.id,
      address,
      clusterId,
      isVoter: isVoter(raft.membership, node.id),
      knowsLeader: raft.leader !== null,
      hasDataDirectory: options.dataDirectory !== null,
      memberIds: raft.isEstablishedLeader ? new Set<string>(membership.addresses.keys()) : null,
    };
  };
  return new Announcer(
    { connect, clock: env.clock, logger, currentAnnouncement, onAddresses },
    claim,
  );
}
