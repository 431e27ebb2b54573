import { must } from '../../src/base/index.ts';
import { Store } from '../kubernetes/store.ts';
import { Authority } from '../support/authority.ts';
import { Cluster } from '../support/etcd/cluster.ts';
import { GrpcClient } from '../support/etcd/grpc-client.ts';
import { toTlsFlags } from '../support/etcd/launch.ts';
import type { Member } from '../support/etcd/member.ts';
import { isEtcdBefore } from '../support/etcd/version.ts';
import type { Network } from '../support/network.ts';
import type { Scratch } from '../support/processes.ts';
import { expect, until } from '../support/wait.ts';

export type Side = 'etcd' | 'doozer';

/** etcd's members listen here too. */
export const proxyIp = '127.0.0.1';
export const doozerCheckPort = 2381;
/** The time allowed to load or compare all keys. */
export const allKeysMs = 120_000;

/** Any other failure, such as a timeout, does not show that a server rejects writes. */
const rejectionBySide: Readonly<Record<Side, RegExp>> = {
  etcd: /corrupt cluster/,
  doozer: /read-only mirror/,
};

/** Three etcd members and three doozer nodes, which accept the same client certificate. */
export class Sides {
  readonly scratch: Scratch;
  readonly etcd: Cluster;
  readonly store: Store;
  /** The commands use the first of these that responds. */
  etcdUrls: readonly string[];

  private constructor(scratch: Scratch, etcd: Cluster, store: Store) {
    this.scratch = scratch;
    this.etcd = etcd;
    this.store = store;
    this.etcdUrls = etcd.founders.map(({ clientUrl }) => clientUrl);
  }

  static async start(scratch: Scratch, network: Network): Promise<Sides> {
    const authority = new Authority(scratch.folder, 'store-ca');
    const proxy = { ip: proxyIp, checkPort: doozerCheckPort };
    const store = new Store(scratch, network, authority, proxy);
    const etcd = await planEtcd(scratch, authority);
    const { caFile, certFile, keyFile } = store.credentials;
    etcd.clientFlags = { cacert: caFile, cert: certFile, key: keyFile };
    await Promise.all([etcd.startAndWait(...etcd.founders), store.bootstrap()]);
    return new Sides(scratch, etcd, store);
  }

  connect(url: string): GrpcClient {
    return new GrpcClient(new URL(url).host, this.store.credentials);
  }

  /** Calls `use` with the side's servers in turn, until it succeeds. */
  async withClient<T>(side: Side, use: (client: GrpcClient) => Promise<T>): Promise<T> {
    const urls = this.#listUrls(side);
    let attempts = 0;
    const attempt = (): Promise<T> => this.#callAt(urls[attempts++ % urls.length] ?? '', use);
    return (await until(`a response from ${side}`, 30_000, attempt, 200)).value;
  }

  async readRevision(side: Side): Promise<number> {
    const { header } = await this.withClient(side, (client) => client.call('range', { key: '/' }));
    return must(header, 'a response has a header').revision;
  }

  /** Waits until the mirror has a revision that etcd writes after this call. */
  async waitForMirror(): Promise<void> {
    const revision = await this.readRevision('etcd');
    const isPast = async (): Promise<true | null> =>
      (await this.readRevision('doozer')) > revision || null;
    await until(`the mirror to pass revision ${revision}`, allKeysMs, isPast, 250);
  }

  async findEtcdLeader(): Promise<Member> {
    const find = async (): Promise<Member | null> => {
      for (const member of this.etcd.running) {
        const { header, leader } = await this.#callAt(member.clientUrl, (client) =>
          client.call('status'),
        );
        if (header?.memberId === leader) return member;
      }
      return null;
    };
    return (await until("etcd's leader", 30_000, find, 200)).value;
  }

  /** Writes directly to all six servers. @throws unless exactly those of `expected` accept it. */
  async expectWritable(expected: Side | 'neither side'): Promise<void> {
    for (const side of ['etcd', 'doozer'] as const) {
      const results = await Promise.all(this.#listUrls(side).map((url) => this.#probe(side, url)));
      expect(
        results.every((isAccepted) => isAccepted === (side === expected)),
        `${expected} accepts writes, but the servers of ${side} accepted them: ${results}`,
      );
    }
  }

  async #probe(side: Side, url: string): Promise<boolean> {
    const write = async (): Promise<boolean> => {
      try {
        await this.#callAt(url, (client) => client.call('put', { key: '/probe' }));
        return true;
      } catch (error) {
        if (rejectionBySide[side].test(String(error))) return false;
        throw error;
      }
    };
    return (await until(`${url} to accept or reject a write`, 10_000, write, 200)).value;
  }

  #listUrls(side: Side): readonly string[] {
    return side === 'etcd' ? this.etcdUrls : this.store.urls;
  }

  async #callAt<T>(url: string, use: (client: GrpcClient) => Promise<T>): Promise<T> {
    const client = this.connect(url);
    try {
      return await use(client);
    } finally {
      client.close();
    }
  }
}

async function planEtcd(scratch: Scratch, authority: Authority): Promise<Cluster> {
  const etcd = await Cluster.plan(scratch, 'etcd', ['etcd']);
  for (const member of etcd.founders) {
    member.clientUrl = member.clientUrl.replace('http:', 'https:');
    member.peerUrl = member.peerUrl.replace('http:', 'https:');
  }
  etcd.configure(etcd.founders);
  etcd.setFlags(toTlsFlags(authority.create('etcd-member', '/CN=etcd', proxyIp)));
  // As in kubeadm's manifest. An idle watch of the API server then resumes after a compaction.
  const stage = isEtcdBefore('3.6') ? 'experimental-' : '';
  etcd.setFlags({ [`${stage}watch-progress-notify-interval`]: '5s' });
  return etcd;
}
