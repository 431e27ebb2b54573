import { isVoter, noLease, sameBytes, utf8 } from '../../base/index.ts';
import {
  awaitsSeedsName,
  backupKeepName,
  nameServiceFile,
  nodeFile,
} from '../../core/paths/index.ts';
import { type Command, fileAt } from '../../core/tree/index.ts';
import { repeat } from '../../io/async/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { NodeHandle, NodeQuotas, NodeStatus } from '../node/index.ts';

/** How a node appears in etcd's member list. */
export type EtcdListing = {
  /** Absent or empty if the node does not serve the etcd API. */
  readonly etcdAdvertisedUrls?: readonly string[] | undefined;
  /** Default: the node's id. */
  readonly etcdName?: string | undefined;
  /** Default: the node's address, with the scheme of its first client URL. */
  readonly etcdPeerUrls?: readonly string[] | undefined;
  /** If true, the address in the member list takes precedence over the configured one. */
  readonly followsMemberList?: boolean;
};

/** Returns the text of each file, which is empty if the file must not exist. */
function listEtcdFiles(listing: EtcdListing = {}): [name: string, text: string][] {
  const {
    etcdAdvertisedUrls: [first = '', ...more] = [],
    etcdName = '',
    etcdPeerUrls = [],
  } = listing;
  return [
    ['etcd', first],
    ['etcd-more-urls', more.join('\n')],
    ['etcd-name', etcdName],
    ['etcd-peer-urls', etcdPeerUrls.join('\n')],
  ];
}

export type PublisherDeps = {
  readonly node: NodeHandle;
  readonly clock: Clock;
  readonly heartbeatIntervalMs: number;
  readonly address: string;
  readonly hostname: string;
  readonly version: string;
  readonly memory?: NodeQuotas | undefined;
  readonly etcdListing?: EtcdListing;
  /** Absent if the node has no backup. */
  readonly backupKeep?: string | undefined;
};

type NamedBody = { readonly name: string; readonly body: Uint8Array };

/**
 * The check interval while files are missing, so that a new member appears quickly even if the
 * interval for publishing `applied` (the pulse) is long.
 */
const initialCheckMs = 100;
/** The check interval once all files exist, to notice a deleted file or a promotion. */
const steadyCheckMs = 1000;

/**
 * Publishes this node's files under /ctl/node/ID: `addr`, `hostname`, `version`, the quotas, `backup-keep` and
 * `etcd` once it is a member, and `writable` while it is a voter. Like the legacy doozerd, it also writes
 * `applied` at a fixed interval (the pulse), but only if something other than `applied` files has
 * changed since the last write, so that an idle cluster writes nothing.
 */
export class NodeFilePublisher {
  readonly #deps: PublisherDeps;
  #timer: Timer | null = null;
  #isProposalInFlight = false;
  #isStopped = false;
  #nextAppliedWriteAtMs = 0;
  /** The revision that was last published in `applied`, or 0 if it must be published again. */
  #publishedRevision = 0;
  /** True if all files are up to date, apart from `applied`. */
  #areStaticFilesCurrent = false;
  /**
   * The files that were missing at the last attempt. They may stay missing if a client's directory
   * blocks the path.
   */
  #lastOutdatedFileNames = '';

  constructor(deps: PublisherDeps) {
    this.#deps = deps;
  }

  start(): void {
    if (this.#isStopped) return;
    const { clock, heartbeatIntervalMs } = this.#deps;
    const getIntervalMs = () =>
      Math.min(this.#areStaticFilesCurrent ? steadyCheckMs : initialCheckMs, heartbeatIntervalMs);
    this.#timer = repeat(clock, getIntervalMs, () => this.#publish());
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** The configured address may be outdated. */
  get #address(): string {
    const { address, etcdListing, node } = this.#deps;
    return (
      (etcdListing?.followsMemberList && node.view().membership.addresses.get(node.id)) || address
    );
  }

  #publish(): void {
    const { node, clock, heartbeatIntervalMs } = this.#deps;
    const status = node.status();
    if (this.#isProposalInFlight || status.lineage === null || status.phase !== 'ready') return;
    if (!status.raft.membership.addresses.has(status.id)) return;
    if (this.#deleteObsoleteFiles(status) || this.#updateNameServiceAddress(status)) return;
    const files = this.#findOutdatedFiles(status);
    const nowMs = clock.now();
    const missing = files.map(({ name }) => name).join();
    this.#areStaticFilesCurrent = missing === '';
    const isDue =
      nowMs >= this.#nextAppliedWriteAtMs && status.workRevision > this.#publishedRevision;
    if (!isDue && missing === this.#lastOutdatedFileNames) return;
    this.#lastOutdatedFileNames = missing;
    if (isDue && isVoter(status.raft.membership, status.id)) {
      files.push({ name: 'applied', body: utf8(String(status.revision)) });
      this.#publishedRevision = status.revision;
    }
    if (files.length === 0) return;
    this.#nextAppliedWriteAtMs = nowMs + heartbeatIntervalMs;
    this.#propose({ kind: 'publish', node: status.id, files });
  }

  /**
   * Deletes `writable` after a demotion, `etcd`, `disk-quota` and `backup-keep` after a restart without them,
   * and `awaits-seeds` once the seeds have joined. Returns false if there is nothing to delete.
   */
  #deleteObsoleteFiles({ id, missingVoterCount, raft }: NodeStatus): boolean {
    if (missingVoterCount === 0 && this.#deleteFile(id, awaitsSeedsName)) return true;
    if (!isVoter(raft.membership, id) && this.#deleteFile(id, 'writable')) return true;
    if (!this.#deps.memory?.diskQuotaBytes && this.#deleteFile(id, 'disk-quota')) return true;
    if (!this.#deps.backupKeep && this.#deleteFile(id, backupKeepName)) return true;
    return listEtcdFiles(this.#deps.etcdListing).some(
      ([name, text]) => text === '' && this.#deleteFile(id, name),
    );
  }

  #deleteFile(id: NodeStatus['id'], name: string): boolean {
    const path = nodeFile(id, name);
    if (fileAt(this.#deps.node.view(), path) === null) return false;
    this.#propose({ kind: 'delete', path, guard: -1 });
    return true;
  }

  /**
   * Updates this node's address in the cluster's own name service entry, which the bootstrapping
   * node writes so that clients can find the cluster by name.
   */
  #updateNameServiceAddress({ id }: NodeStatus): boolean {
    const view = this.#deps.node.view();
    const path = nameServiceFile(view.name, id);
    const file = fileAt(view, path);
    const body = utf8(this.#address);
    // An entry with a lease is maintained by the client that owns the lease.
    if (file === null || file.lease !== noLease || sameBytes(file.body, body)) return false;
    this.#propose({ kind: 'set', path, body, guard: file.changed });
    return true;
  }

  /** Returns the files that are missing or have different contents. */
  #findOutdatedFiles(status: NodeStatus): NamedBody[] {
    const { address: configured, backupKeep, hostname, version, node, memory } = this.#deps;
    const address = this.#address;
    const etcdPeerUrls = this.#deps.etcdListing?.etcdPeerUrls?.map((url) =>
      address === configured ? url : `${url.split('://')[0]}://${address}`,
    );
    const expected: NamedBody[] = [
      { name: 'addr', body: utf8(address) },
      { name: 'hostname', body: utf8(hostname) },
      { name: 'version', body: utf8(version) },
    ];
    const quotaBytes = memory?.quotaBytes;
    if (Number.isFinite(quotaBytes))
      expected.push({ name: 'quota', body: utf8(String(quotaBytes)) });
    if (memory?.diskQuotaBytes)
      expected.push({ name: 'disk-quota', body: utf8(String(memory.diskQuotaBytes)) });
    if (backupKeep) expected.push({ name: backupKeepName, body: utf8(backupKeep) });
    for (const [name, text] of listEtcdFiles({ ...this.#deps.etcdListing, etcdPeerUrls }))
      if (text !== '') expected.push({ name, body: utf8(text) });
    if (isVoter(status.raft.membership, status.id)) {
      expected.push({ name: 'writable', body: utf8('true') });
    }
    const view = node.view();
    return expected.filter(({ name, body }) => {
      const file = fileAt(view, nodeFile(status.id, name));
      return file === null || !sameBytes(file.body, body);
    });
  }

  #propose(command: Command): void {
    this.#isProposalInFlight = true;
    this.#deps.node.propose({
      command,
      waiter: {
        onApplied: () => {
          this.#isProposalInFlight = false;
        },
        onFailed: () => {
          this.#isProposalInFlight = false;
          this.#lastOutdatedFileNames = '';
          this.#publishedRevision = 0;
        },
      },
    });
  }
}
