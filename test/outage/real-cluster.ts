// Three real voters in this process, with data directories, each behind a relay.
import { cpSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeId } from '../../src/base/index.ts';
import type { Client } from '../../src/client/connect/index.ts';
import type { Daemon, DaemonOptions } from '../../src/server/daemon/index.ts';
import { runOfflineCommand, TestNodes } from '../server/daemon/support/test-nodes.ts';
import { eventually } from '../support/until.ts';
import { Relay } from './relay.ts';
import type { Cluster } from './states.ts';

/** Leases of this length belong to the test and not to a client, so `expireSessions` spares them. */
export const lastingLeaseMs = 3_600_000;
/** Longer than a request, and than the leases of the recipes. */
const outageMs = 11_000;
const all = [0, 1, 2];

let relayCount = 0;

function createRelay(): Relay {
  const suffix = `${process.pid % 256}.${1 + (relayCount++ % 254)}`;
  return new Relay(`127.1.${suffix}`, `127.2.${suffix}`);
}

export class RealCluster implements Cluster {
  readonly #nodes = new TestNodes();
  readonly #relays = all.map(createRelay);
  readonly #daemons: Promise<Daemon>[] = [];
  #client: Promise<Client> | null = null;
  #bootstrapCount = 0;
  #outage: Promise<void> | null = null;

  static async start(): Promise<RealCluster> {
    const cluster = new RealCluster();
    await Promise.all(cluster.#relays.map((relay) => relay.listen()));
    await cluster.bootstrapAgain();
    return cluster;
  }

  /** The address of node 0, which is the one that stays or returns. */
  get address(): string {
    return this.#relays[0].address;
  }

  /** A directory that `close` removes. */
  get directory(): string {
    return this.#nodes.folder;
  }

  /** Runs `work` with a client that bypasses the relays, and repeats it until it succeeds. */
  use<T>(work: (client: Client) => Promise<T>): Promise<T> {
    return eventually(async () => {
      this.#client ??= this.#connect(all).catch((error) => {
        this.#client = null;
        throw error;
      });
      return work(await this.#client);
    });
  }

  /** Saves the state to which `restore` returns. */
  async saveState(): Promise<void> {
    await this.kill(2);
    cpSync(this.#nodes.data('2'), this.#nodes.data('saved'), { recursive: true });
    await this.start(2);
    await this.untilServing();
  }

  /** Lets calls run, and then stalls replication, so that the outage finds them waiting for it. */
  async letCallsStart(): Promise<void> {
    await sleep(400);
    for (const relay of this.#relays) relay.hold('peers');
    await sleep(100);
    setImmediate(() => {
      for (const relay of this.#relays) relay.release('peers');
    });
  }

  async kill(...nodes: number[]): Promise<void> {
    for (const node of nodes) this.#relays[node].close();
    await Promise.all(nodes.map(async (node) => (await this.#daemons[node]).stop(true)));
  }

  async start(...nodes: number[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.#launch(node)));
  }

  async joinEmpty(node: number): Promise<void> {
    this.#erase(node);
    await this.use((client) => client.nop());
    // The node would otherwise have its data before the first call arrives.
    this.#relays[node].hold('peers');
    setTimeout(() => this.#relays[node].release('peers'), outageMs / 2).unref();
    this.#launch(node).catch(() => {});
    await eventually(async () => (await this.#connect([node])).close());
  }

  async setSilent(isSilent: boolean): Promise<void> {
    for (const relay of this.#relays) relay[isSilent ? 'hold' : 'release']('clients');
  }

  expireSessions(): Promise<void> {
    return this.use(async (client) => {
      const leases = (await client.admin.leases()).filter((one) => one.lengthMs !== lastingLeaseMs);
      await Promise.all(leases.map(({ id }) => client.revoke(id)));
    });
  }

  async restore(): Promise<void> {
    this.#erase(...all);
    cpSync(this.#nodes.data('saved'), this.#nodes.data('2'), { recursive: true });
    const { status, errors } = await runOfflineCommand('new-epoch', '--yes', this.#nodes.data('2'));
    if (status !== 0) throw new Error(errors);
    await this.start(2);
    for (const node of [0, 1]) this.#launch(node).catch(() => {});
  }

  async bootstrapAgain(): Promise<void> {
    this.#erase(...all);
    // A client never moves to another cluster.
    await this.#client?.then((client) => client.close());
    this.#client = null;
    const letters = ['ABC', 'DEF'][this.#bootstrapCount++];
    const founders = new Map(
      this.#relays.map(({ address }, node) => [nodeId(letters[node].repeat(16)), address]),
    );
    await Promise.all(all.map((node) => this.#launch(node, { founders })));
  }

  /** Waits only once, because the rows wait for their own conditions after the outage. */
  outlastRequests(): Promise<void> {
    this.#outage ??= sleep(outageMs);
    return this.#outage;
  }

  async untilServing(): Promise<void> {
    await Promise.all(this.#daemons);
    const read = async (node: number) => {
      const client = await this.#connect([node]);
      await client.revision().finally(() => client.close());
    };
    await Promise.all(all.map((node) => eventually(() => read(node))));
  }

  async close(): Promise<void> {
    await Promise.allSettled(all.map((node) => this.kill(node)));
    await this.#nodes.end();
  }

  #connect(nodes: number[]): Promise<Client> {
    const addresses = nodes.map((node) => this.#relays[node].nodeAddress);
    return this.#nodes.clientWith({ addresses, onlyThese: true, sessionLengthMs: null });
  }

  #erase(...nodes: number[]): void {
    for (const node of nodes) rmSync(this.#nodes.data(`${node}`), { recursive: true, force: true });
  }

  #launch(node: number, options: Partial<DaemonOptions> = {}): Promise<Daemon> {
    const relay = this.#relays[node];
    const start = () =>
      this.#nodes.start(`${node}`, {
        listen: relay.nodeAddress,
        advertise: relay.address,
        attach: this.#relays.filter((other) => other !== relay).map(({ address }) => address),
        // Every listing takes several requests, between which the outage can start.
        server: { limits: { pageEntriesMax: 2 } },
        wal: { firstSegmentBytes: 64 * 1024, reserveBytes: 0 },
        pulseMs: 60_000,
        writeLog: (bytes) => bytes.length,
        ...options,
      });
    // A node that cannot join in time exits, and its supervisor starts it again.
    this.#daemons[node] = relay.listen().then(() => eventually(start));
    return this.#daemons[node];
  }
}
