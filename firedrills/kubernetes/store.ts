import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Authority, type Credentials, readCredentials } from '../support/authority.ts';
import type { Network } from '../support/network.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { CommandResult } from '../support/subprocess.ts';
import { expect, until } from '../support/wait.ts';
import { HttpsClient } from './https-client.ts';

const etcdPort = 2379;
const clusterName = 'prod';
/** The access name of Kubernetes, and the common name of its client certificate. */
const accessName = 'kubernetes';

/** A proxy in front of the nodes. */
type Proxy = {
  /** The nodes' certificates name it, because clients verify the address that they dial. */
  readonly ip: string;
  /** The port at which each node serves its health checks without TLS. */
  readonly checkPort: number;
};

/** Three doozer nodes that serve the etcd API, with mutual TLS, a secret and a backup. */
export class Store {
  readonly nodeIndexes = [0, 1, 2];
  readonly urls: readonly string[];
  /** The client certificate for Kubernetes. */
  readonly credentials: Credentials;
  readonly #scratch: Scratch;
  readonly #network: Network;
  readonly #nodeCredentials: readonly Credentials[];
  readonly #gateways: readonly HttpsClient[];
  readonly #uri: string;
  readonly #proxy: Proxy | undefined;
  readonly #nodes = new Map<number, Doozerd>();

  constructor(scratch: Scratch, network: Network, authority: Authority, proxy?: Proxy) {
    this.#proxy = proxy;
    this.#scratch = scratch;
    this.#network = network;
    const { hosts, addresses } = network;
    this.urls = hosts.map((host) => `https://${host}:${etcdPort}`);
    this.#nodeCredentials = hosts.map((host) =>
      authority.create(host, `/CN=${host}`, proxy ? [host, proxy.ip] : host),
    );
    this.credentials = authority.create('etcd-client', `/CN=${accessName}`, null);
    this.#gateways = this.urls.map(
      (url) => new HttpsClient(url, readCredentials(this.credentials)),
    );

    const secret = randomBytes(16).toString('hex');
    // The nodes inherit the environment.
    process.env['DOOZER_RWSECRET'] = secret;
    const { caFile, certFile, keyFile } = authority.create('operator', '/CN=operator', null);
    const nodes = addresses.map((address) => `ca=${address}`).join('&');
    this.#uri = `doozers:?${nodes}&sk=${secret}&tlsca=${caFile}&tlscert=${certFile}&tlskey=${keyFile}`;
  }

  async bootstrap(): Promise<void> {
    mkdirSync(this.#backupDirectory);
    await this.doozer('backup', 'init', this.#backupDirectory);
    for (const nodeIndex of this.nodeIndexes) this.start(nodeIndex);
    await this.waitForVoters();
    await this.doozer('access', 'add', accessName, '-write', '/etcd/**');
    await this.waitUntilServing();
  }

  start(nodeIndex: number): void {
    const { hosts, addresses } = this.#network;
    const address = addresses[nodeIndex] ?? '';
    const { caFile = '', certFile = '', keyFile = '' } = this.#nodeCredentials[nodeIndex] ?? {};
    const argv = [
      ...['-c', clusterName, '-l', address, '-seed', addresses.join(), '-w', 'false'],
      ...['-etcd', `${hosts[nodeIndex]}:${etcdPort}`, '-backup', this.#backupDirectory],
      ...['--restore-wait', '3s'],
      ...['-tlscert', certFile, '-tlskey', keyFile, '--tls-ca', caFile, '--tls-client-auth'],
    ];
    if (this.#proxy)
      argv.push('--etcd-metrics', `http://${hosts[nodeIndex]}:${this.#proxy.checkPort}`);
    this.#nodes.set(nodeIndex, this.#scratch.doozerd(address, argv, this.#network.via(nodeIndex)));
  }

  /** Sends SIGKILL to every process on these machines, which includes the backup process. */
  async kill(nodeIndexes: readonly number[]): Promise<void> {
    const exits = nodeIndexes.map(async (nodeIndex) => this.#nodes.get(nodeIndex)?.kill());
    for (const nodeIndex of nodeIndexes) this.#network.killProcesses(nodeIndex);
    await Promise.all(exits);
  }

  deleteDataDirectories(): void {
    rmSync(join(this.#scratch.folder, `${clusterName}.doozer`), { recursive: true });
  }

  async waitForVoters(): Promise<void> {
    const hasVoters = async () => {
      const voters = (await this.doozer('members')).stdout.match(/\s(leader|voter)\s/g) ?? [];
      return voters.length === this.nodeIndexes.length ? true : null;
    };
    await until('three voters', 30_000, hasVoters, 500);
  }

  /** Returns the index of the leader. */
  async findLeader(): Promise<number> {
    const find = async (): Promise<number | null> => {
      const [row = ''] = /^.*\sleader\s.*$/m.exec((await this.doozer('members')).stdout) ?? [];
      const nodeIndex = this.#network.addresses.findIndex((address) => row.includes(address));
      return nodeIndex < 0 ? null : nodeIndex;
    };
    return (await until('a leader', 30_000, find, 500)).value;
  }

  /** Waits until every node serves a linearizable read to Kubernetes. */
  async waitUntilServing(withinMs = 30_000): Promise<void> {
    for (const nodeIndex of this.nodeIndexes) {
      const read = () => this.range({ key: btoa('/') }, nodeIndex);
      await until(`${this.urls[nodeIndex]} to serve reads`, withinMs, read, 200);
    }
  }

  /** Reads keys through the JSON gateway, with the permissions of Kubernetes. */
  range(request: object, nodeIndex = 0): Promise<RangeResponse> {
    const gateway = this.#gateways[nodeIndex];
    if (gateway === undefined) throw new Error(`there is no node ${nodeIndex}`);
    return gateway.json('POST', '/v3/kv/range', request);
  }

  /** Returns the keys below `directory`, relative to it. */
  async keys(directory: string): Promise<string[]> {
    const range = { key: btoa(`${directory}/`), range_end: btoa(`${directory}0`) };
    const { kvs = [] } = await this.range({ ...range, keys_only: true });
    return kvs.map(({ key }) => atob(key).slice(directory.length + 1));
  }

  get #backupDirectory(): string {
    return join(this.#scratch.folder, 'backup');
  }

  /** Starts `doozer ARGS` and leaves it running. */
  startDoozer(args: readonly string[], via: readonly string[] = []): ChildProcess {
    return this.#scratch.client(this.#uri, args, via);
  }

  tryDoozer(...args: string[]): Promise<CommandResult> {
    return this.#scratch.doozer(this.#uri, args);
  }

  /** Like `tryDoozer`. @throws if the command fails. */
  async doozer(...args: string[]): Promise<CommandResult> {
    const result = await this.tryDoozer(...args);
    expect(result.status === 0, `doozer ${args.join(' ')} succeeds (${result.stderr.trim()})`);
    return result;
  }
}

type RangeResponse = {
  readonly header: { readonly revision: string };
  readonly kvs?: readonly { readonly key: string }[];
};
