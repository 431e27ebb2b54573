import type { ChildProcess } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { must } from '../../src/base/index.ts';
import { Authority, type Credentials } from '../support/authority.ts';
import { DrillCluster } from '../support/cluster.ts';
import { toTlsFlags } from '../support/etcd/launch.ts';
import { Member } from '../support/etcd/member.ts';
import type { Network } from '../support/network.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import type { CommandResult } from '../support/subprocess.ts';
import { expect, until } from '../support/wait.ts';
import { Side } from './side.ts';

export type SideName = 'etcd' | 'doozer';
/** Packets from the first machine to the second. */
export type Link = readonly [number, number];

export const machinesBySide = { etcd: [0, 1, 2], doozer: [3, 4, 5] } as const;
export const commandMachine = 6;
export const machineCount = 7;

const etcdQuotaBytes = 4 * 1024 * 1024;
const doozerQuota = '8M';

/** Three etcd members, three doozer nodes and the command, each in its own network namespace. */
export class Site {
  readonly scratch: Scratch;
  readonly etcd: Side;
  readonly doozer: Side;
  readonly uri: string;
  readonly #network: Network;
  readonly #credentials: Credentials | undefined;
  readonly #members: readonly Member[];
  readonly #cuts = new Set<readonly Link[]>();

  private constructor(scratch: Scratch, network: Network, hasTls: boolean) {
    this.scratch = scratch;
    this.#network = network;
    const authority = hasTls ? new Authority(scratch.folder, 'ca') : undefined;
    const server = authority?.create('server', '/CN=server', network.hosts);
    const client = authority?.create('client', '/CN=client', null);
    this.#credentials = client;
    const toUrl = (machine: number, port = 2379): string =>
      `${hasTls ? 'https' : 'http'}://${network.hosts[machine]}:${port}`;

    const members = planEtcd(scratch, network, toUrl, server);
    this.#members = members;
    this.etcd = new Side(
      members.map(({ clientUrl }) => clientUrl),
      client,
      {
        start: (index) => void members[index]?.start(),
        stop: (index, signal) => must(members[index], 'a member').stop(signal),
      },
    );

    const cluster = planDoozer(scratch, network, server);
    const nodes: Doozerd[] = [];
    this.doozer = new Side(
      machinesBySide.doozer.map((machine) => toUrl(machine)),
      client,
      {
        start: (index) => {
          nodes[index] = cluster.start(index);
        },
        stop: async (index, signal) => {
          nodes[index]?.signal(signal);
          await nodes[index]?.ended;
        },
      },
    );
    const addresses = cluster.addresses.map((address) => `ca=${address}`).join('&');
    this.uri = client
      ? `doozers:?${addresses}&tlsca=${client.caFile}&tlscert=${client.certFile}&tlskey=${client.keyFile}`
      : `doozer:?${addresses}`;
  }

  static async start(scratch: Scratch, network: Network, hasTls: boolean): Promise<Site> {
    const site = new Site(scratch, network, hasTls);
    network.set(() => true);
    for (const side of [site.etcd, site.doozer])
      for (const index of side.urls.keys()) side.machines.start(index);
    await site.waitUntilServing();
    const hasVoters = async (): Promise<true | null> =>
      (await scratch.doozer(site.uri, ['status'])).status === 0 || null;
    await until('a healthy doozer cluster', 30_000, hasVoters, 2000);
    return site;
  }

  async waitUntilServing(): Promise<void> {
    for (const side of [this.etcd, this.doozer])
      for (const [index, url] of side.urls.entries()) {
        const read = () => side.use((client) => client.call('range', { key: '/' }), index);
        await until(`${url} to serve reads`, 30_000, read, 300);
      }
  }

  expectRunning(): void {
    const node = this.scratch.nodes.find(({ exitedUnexpectedly }) => exitedUnexpectedly);
    expect(node === undefined, `no node exits unexpectedly (${node?.tail(5)})`);
    expect(
      this.#members.every(({ program }) => program !== null),
      'no etcd member exits unexpectedly',
    );
  }

  /** Drops the packets on these links, until the caller calls the result. */
  cut(links: readonly Link[]): () => void {
    const update = (): void => {
      const cut = [...this.#cuts].flat();
      this.#network.set((from, to) => !cut.some((link) => link[0] === from && link[1] === to));
    };
    this.#cuts.add(links);
    update();
    return () => {
      this.#cuts.delete(links);
      update();
    };
  }

  /** @param via  a command prefix, within the command's namespace. */
  startFollow(via: readonly string[]): ChildProcess {
    const prefix = [...this.#network.via(commandMachine), ...via];
    return this.scratch.client(this.uri, this.#toImport('--follow'), prefix);
  }

  runCompare(): Promise<CommandResult> {
    return this.scratch.doozer(this.uri, ['--json', ...this.#toImport('--compare')]);
  }

  runStatus(): Promise<CommandResult> {
    return this.scratch.doozer(this.uri, ['--json', 'status']);
  }

  #toImport(mode: string): string[] {
    const files = this.#credentials;
    const tls = files
      ? ['--etcd-cacert', files.caFile, '--etcd-cert', files.certFile, '--etcd-key', files.keyFile]
      : [];
    return ['etcd', 'import', mode, this.etcd.urls.join(), ...tls];
  }
}

function planEtcd(
  scratch: Scratch,
  network: Network,
  toUrl: (machine: number, port?: number) => string,
  server: Credentials | undefined,
): Member[] {
  mkdirSync(join(scratch.folder, 'etcd'));
  const peers = machinesBySide.etcd.map((machine) => `e${machine}=${toUrl(machine, 2380)}`);
  return machinesBySide.etcd.map((machine) => {
    const member = new Member(scratch, 'etcd', `e${machine}`, [...network.via(machine), 'etcd']);
    member.clientUrl = toUrl(machine);
    member.peerUrl = toUrl(machine, 2380);
    member.metricsUrl = `http://${network.hosts[machine]}:2381`;
    member.flags = {
      'initial-advertise-peer-urls': member.peerUrl,
      'initial-cluster': peers.join(),
      'quota-backend-bytes': `${etcdQuotaBytes}`,
      ...(server && toTlsFlags(server)),
    };
    // etcd preallocates 128 MB for each member.
    scratch.atEnd(async () => member.deleteData());
    return member;
  });
}

function planDoozer(
  scratch: Scratch,
  network: Network,
  server: Credentials | undefined,
): DrillCluster {
  const addresses = machinesBySide.doozer.map((machine) => network.addresses[machine] ?? '');
  const args = ['-c', 'mirror', '-seed', addresses.join(), '--quota', doozerQuota];
  if (server)
    args.push(
      '-tlscert',
      server.certFile,
      '-tlskey',
      server.keyFile,
      '--tls-ca',
      server.caFile,
      '--tls-client-auth',
    );
  const cluster = DrillCluster.at(scratch, addresses, ...args);
  for (const [index, machine] of machinesBySide.doozer.entries()) {
    cluster.viaAt.set(index, network.via(machine));
    cluster.argsAt.set(index, ['-etcd', `${network.hosts[machine]}:2379`]);
  }
  return cluster;
}
