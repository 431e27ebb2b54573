import type { ChildProcess } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { DrillCluster } from '../support/cluster.ts';
import { freePorts, type Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { run } from '../support/root.ts';
import { DrillGateway } from '../support/services/gateway.ts';
import { startLogged, stopProcess } from '../support/services/program.ts';
import { expect, median, pause, until } from '../support/wait.ts';
import { Customers, type Shop } from './customers.ts';
import {
  createFallbackServer,
  createNamespacedServer,
  hostAddress,
  type Server,
} from './servers.ts';

const shopFile = fileURLToPath(new URL('shop.ts', import.meta.url));
const names = ['east', 'north', 'west'];
const nodeIndexes = [...names.keys()];
/** The length of the lock's lease. */
const lengthMs = 5000;
const withinMs = 60_000;
/** A program that dies again within this time is restarted only after a backoff. */
const programKillIntervalMs = 11_000;
const supervisorKillIntervalMs = 1000;

type SaveStatus = { readonly savedAt: string | null };

/**
 * Three servers, each running a node and the same `doozer run` command for the shop, plus a gateway
 * and its customers.
 */
export class ShopDeployment {
  readonly #scratch: Scratch;
  readonly #reporter: Reporter;
  readonly #cluster: DrillCluster;
  readonly #hasNetwork: boolean;
  readonly #port: string;
  /**
   * The log file that all shop processes append to. Like the store, it survives the loss of a
   * machine.
   */
  readonly #log: string;
  readonly #store: string;
  readonly #servers: Server[] = [];
  readonly #supervisors: ChildProcess[] = [];
  #customers: Customers | null = null;
  /** The customers' orders that were lost with a machine before its data was saved. */
  readonly #lost = new Set<string>();
  /** The downtimes of the shop, grouped by how its machine was lost. */
  readonly #downtimesMs = { cut: [] as number[], stopped: [] as number[] };

  private constructor(
    scratch: Scratch,
    reporter: Reporter,
    cluster: DrillCluster,
    hasNetwork: boolean,
    port: number,
  ) {
    this.#scratch = scratch;
    this.#reporter = reporter;
    this.#cluster = cluster;
    this.#hasNetwork = hasNetwork;
    this.#port = String(port);
    this.#log = join(scratch.folder, 'writers');
    this.#store = join(scratch.folder, 'store');
    mkdirSync(this.#store);
  }

  static async open(
    scratch: Scratch,
    reporter: Reporter,
    hasNetwork: boolean,
  ): Promise<ShopDeployment> {
    const [port = 0, ...ports] = await freePorts(1 + nodeIndexes.length);
    const addresses = hasNetwork
      ? nodeIndexes.map((nodeIndex) => `${hostAddress(nodeIndex)}:8046`)
      : ports.map((own) => `127.0.0.1:${own}`);
    // The short timeout lets a new node quickly replace a member that lost its data directory.
    const argv = ['-c', 'prod', '-seed', addresses.join(), '-timeout', '2'];
    const cluster = DrillCluster.at(scratch, addresses, ...argv);
    const deployment = new ShopDeployment(scratch, reporter, cluster, hasNetwork, port);
    for (const nodeIndex of nodeIndexes) await deployment.#start(nodeIndex);
    const gateway = await DrillGateway.open(scratch, deployment.#uri);
    deployment.#customers = new Customers(gateway.http);
    await until('the shop to open', withinMs, () => deployment.#shop);
    await deployment.#waitUntilHealthy();
    return deployment;
  }

  /**
   * Repeatedly kills the shop's supervisor or watchdog, and the shop itself once it has been up for
   * a while.
   */
  async killProcesses(seconds: number): Promise<void> {
    const failuresBefore = this.#activeCustomers.failures.length;
    const requestsBefore = this.#activeCustomers.requests;
    const endMs = Date.now() + seconds * 1000;
    let programAtMs = Date.now() + programKillIntervalMs * Math.random();
    const downtimes: number[] = [];
    let keepers = 0;
    while (Date.now() < endMs) {
      if (Date.now() < programAtMs) {
        await this.#killSupervisorProcess(Math.random() < 0.5 ? 'keeper' : 'second');
        keepers++;
      } else {
        downtimes.push(await this.#killProgram());
        programAtMs = Date.now() + programKillIntervalMs * (1 + Math.random() / 2);
      }
      await pause(supervisorKillIntervalMs);
    }
    const failures = this.#activeCustomers.failures.slice(failuresBefore);
    const requests = this.#activeCustomers.requests - requestsBefore;
    this.#reporter.result(
      `killed the program ${downtimes.length} times and its supervisor or watchdog ${keepers} times: ${failures.length} of ${requests} requests failed; the program responded again ${formatDowntimes(downtimes)}`,
    );
    expect(failures.length === 0, `no request fails: ${failures.slice(0, 5).join('; ')}`);
  }

  /**
   * Destroys the server that runs the shop, after a graceful stop if `isGraceful`, and restarts it
   * with an empty disk.
   */
  async loseServer(isGraceful: boolean): Promise<void> {
    const shop = this.#current;
    const nodeIndex = names.indexOf(shop.server);
    const startMs = Date.now();
    if (isGraceful) {
      this.#signal(nodeIndex, 'keeper', 'TERM');
      await stopProcess(this.#supervisors[nodeIndex] ?? null, null);
    }
    const savedAtMs = isGraceful
      ? Number.POSITIVE_INFINITY
      : Date.parse(this.#readSaveStatus(nodeIndex).savedAt ?? '');
    await this.#servers[nodeIndex]?.lose();
    const { value: next } = await until('another machine to run the shop', withinMs, () => {
      const { last } = this.#activeCustomers;
      return last !== null && last.token > shop.token ? last : null;
    });
    const tookMs = next.atMs - startMs;
    const lost = await this.#countLostOrders(savedAtMs);
    this.#downtimesMs[isGraceful ? 'stopped' : 'cut'].push(tookMs);
    const how = isGraceful ? 'was stopped and then lost' : 'was lost';
    this.#reporter.log(
      `${shop.server} ${how}: ${next.server} responds after ${tookMs} ms; ${lost} orders were not saved`,
    );
    await this.#start(nodeIndex);
    await this.#waitUntilHealthy();
  }

  /**
   * Destroys a standby server and its node. The shop must keep running, and no request may fail.
   */
  async loseStandby(): Promise<void> {
    const { pid, server, token } = this.#current;
    const others = nodeIndexes.filter((one) => names[one] !== server);
    const nodeIndex = others[Math.floor(Math.random() * others.length)] ?? 0;
    const failuresBefore = this.#activeCustomers.failures.length;
    await this.#servers[nodeIndex]?.lose();
    await pause(2 * lengthMs);
    const now = this.#current;
    expect(now.token === token && now.pid === pid, `the same shop still runs on ${server}`);
    const failures = this.#activeCustomers.failures.slice(failuresBefore);
    expect(failures.length === 0, `no request fails: ${failures.slice(0, 5).join('; ')}`);
    this.#reporter.log(`the standby ${names[nodeIndex]} was lost: no request failed`);
    await this.#start(nodeIndex);
    await this.#waitUntilHealthy();
  }

  async close(): Promise<void> {
    await this.#activeCustomers.end();
    const { cut, stopped } = this.#downtimesMs;
    this.#reporter.result(
      `${cut.length} machines were lost, with a lease of ${lengthMs} ms: another responded ${formatDowntimes(cut)}`,
    );
    if (stopped.length > 0) {
      this.#reporter.result(
        `${stopped.length} machines were stopped gracefully: another responded ${formatDowntimes(stopped)}`,
      );
    }
    const { confirmed } = this.#activeCustomers;
    this.#reporter.result(
      `${confirmed.size} orders were confirmed; ${this.#lost.size} were lost because they had not been saved yet`,
    );
    this.#verifySingleWriter();
  }

  get #uri(): string {
    return `doozer:?${this.#cluster.addresses.map((address) => `ca=${address}`).join('&')}`;
  }

  get #activeCustomers(): Customers {
    if (this.#customers === null) throw new Error('the customers have not started yet');
    return this.#customers;
  }

  get #shop(): Shop | null {
    return this.#activeCustomers.last;
  }

  get #current(): Shop {
    if (this.#shop === null) throw new Error('the shop has not responded yet');
    return this.#shop;
  }

  async #start(nodeIndex: number): Promise<void> {
    const name = names[nodeIndex] ?? '';
    const disk = join(this.#scratch.folder, name);
    mkdirSync(disk);
    const server = this.#hasNetwork
      ? await createNamespacedServer(this.#scratch, nodeIndex, disk)
      : createFallbackServer(this.#scratch, disk);
    this.#servers[nodeIndex] = server;
    this.#cluster.viaAt.set(nodeIndex, server.via);
    this.#cluster.argsAt.set(nodeIndex, ['--data-dir', 'node']);
    this.#cluster.start(nodeIndex);
    const argv = [
      ...['run', '-one', '-length', `${lengthMs}ms`, '-state', 'state'],
      ...['-port', this.#port, '-check', 'http:/'],
      ...(this.#hasNetwork ? [] : ['-advertise', '127.0.0.1']),
      ...['-keep', `data=${this.#store}`],
      ...['shop', '--', process.execPath, shopFile, this.#port, 'data', this.#log],
    ];
    this.#supervisors[nodeIndex] = startLogged(
      this.#scratch,
      this.#uri,
      argv,
      `run-${name}`,
      server.via,
    );
  }

  /** Waits until all three nodes are voters and two supervisors are on standby. */
  async #waitUntilHealthy(): Promise<void> {
    const cluster = this.#cluster;
    const everyMs = 200;
    const vote = async () => {
      const ids = await Promise.all(nodeIndexes.map((nodeIndex) => cluster.id(nodeIndex)));
      const { membership } = await cluster.withClient(nodeIndexes, (client) =>
        client.admin.members(),
      );
      const { voters } = membership;
      return voters.length === ids.length && ids.every((id) => voters.some((one) => one === id))
        ? true
        : null;
    };
    await until('the nodes on all servers to vote', withinMs, vote, everyMs);
    const queue = async () => (await cluster.files(nodeIndexes, '/run/shop/lock')).size;
    const areOnStandby = async () => ((await queue()) === nodeIndexes.length ? true : null);
    await until('two servers to be on standby', withinMs, areOnStandby, everyMs);
  }

  async #killSupervisorProcess(which: 'keeper' | 'second'): Promise<void> {
    const nodeIndex = names.indexOf(this.#current.server);
    const before = this.#pid(nodeIndex, which);
    this.#signal(nodeIndex, which, 'KILL');
    const isBack = () => (this.#pid(nodeIndex, which) === before ? null : true);
    await until(`another ${which}`, withinMs, isBack);
  }

  /** Kills the program and returns its downtime. */
  async #killProgram(): Promise<number> {
    const { pid, server, token } = this.#current;
    const startMs = Date.now();
    this.#run(names.indexOf(server), `kill -KILL ${pid}`);
    const { value } = await until('the program to respond again', withinMs, () => {
      const { last } = this.#activeCustomers;
      return last !== null && last.pid !== pid ? last : null;
    });
    expect(value.token === token, 'a program that dies is restarted on the same machine');
    return value.atMs - startMs;
  }

  #run(nodeIndex: number, line: string): void {
    const [command = '', ...argv] = [...(this.#servers[nodeIndex]?.via ?? []), 'sh', '-c', line];
    run(command, ...argv);
  }

  #signal(nodeIndex: number, which: 'keeper' | 'second', signal: string): void {
    this.#run(nodeIndex, `kill -${signal} ${this.#pid(nodeIndex, which)}`);
  }

  /** Returns the pid within that machine's pid namespace. */
  #pid(nodeIndex: number, which: 'keeper' | 'second'): number {
    return Number.parseInt(this.#readStateFile(nodeIndex, which), 10);
  }

  #readSaveStatus(nodeIndex: number): SaveStatus {
    const [kept] = JSON.parse(this.#readStateFile(nodeIndex, 'kept')) as readonly SaveStatus[];
    return kept ?? { savedAt: null };
  }

  /** The supervisor overwrites only the first line of a state file, so remains of older ones may follow. */
  #readStateFile(nodeIndex: number, file: string): string {
    const disk = join(this.#scratch.folder, names[nodeIndex] ?? '');
    const text = readFileSync(join(disk, 'state', 'run', 'shop', file), 'utf8');
    return text.split('\n', 1)[0] ?? '';
  }

  /** Returns the number of lost orders. Orders confirmed up to `savedAtMs` must not be lost. */
  async #countLostOrders(savedAtMs: number): Promise<number> {
    const confirmed = [...this.#activeCustomers.confirmed].filter(
      ([order]) => !this.#lost.has(order),
    );
    const { value: orders } = await until('the list of orders', withinMs, () =>
      this.#activeCustomers.orders(),
    );
    const gone = confirmed.filter(([order]) => !orders.has(order));
    const saved = gone.filter(([, atMs]) => atMs <= savedAtMs);
    expect(saved.length === 0, `no saved order is lost (missing: ${saved.slice(0, 5).join(' ')})`);
    for (const [order] of gone) this.#lost.add(order);
    return gone.length;
  }

  /**
   * Verifies that fencing tokens never decrease, and that no shop process wrote after its successor
   * started.
   */
  #verifySingleWriter(): void {
    const writers: string[] = [];
    for (const writer of readFileSync(this.#log, 'utf8').trim().split('\n')) {
      if (writer !== writers.at(-1)) writers.push(writer);
    }
    const tokens = writers.map((writer) => Number.parseInt(writer, 10));
    expect(new Set(writers).size === writers.length, 'two shops never write concurrently');
    expect(
      tokens.every((token, i) => token >= (tokens[i - 1] ?? 0)),
      'tokens never decrease',
    );
    const { cut, stopped } = this.#downtimesMs;
    const [moves, losses] = [new Set(tokens).size - 1, cut.length + stopped.length];
    expect(moves === losses, `the shop moves once per loss (${moves} moves, ${losses} losses)`);
    this.#reporter.result(`${writers.length} shops ran, one at a time`);
  }
}

const formatDowntimes = (ms: readonly number[]): string =>
  ms.length === 0
    ? '(not measured)'
    : `after ${Math.round(median(ms))} ms (median), ${Math.max(...ms)} ms at most`;
