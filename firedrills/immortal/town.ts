import type { ChildProcess } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { DrillCluster } from '../support/cluster.ts';
import { freePorts, type Scratch } from '../support/processes.ts';
import { run } from '../support/root.ts';
import { DrillGateway } from '../support/services/gateway.ts';
import { endWith, startLogged } from '../support/services/program.ts';
import type { Story } from '../support/story.ts';
import { expect, median, pause, until } from '../support/wait.ts';
import { Customers, type Shop } from './customers.ts';
import { hostOf, poorServer, realServer, type Server } from './servers.ts';

const shopFile = fileURLToPath(new URL('shop.js', import.meta.url));
const names = ['east', 'north', 'west'];
const places = [...names.keys()];
/** The length of the lock's lease. */
const lengthMs = 5000;
const withinMs = 60_000;
/** A program that dies again within this time is restarted only after a backoff. */
const programRestMs = 11_000;
const keeperRestMs = 1000;

type Kept = { readonly savedAt: string | null };

/**
 * Three servers, each running a node and the same `doozer run` command for the shop, plus a gateway
 * and its customers.
 */
export class Town {
  readonly #scratch: Scratch;
  readonly #story: Story;
  readonly #cluster: DrillCluster;
  readonly #hasNetwork: boolean;
  readonly #port: string;
  /** The log and the store both outlive the machines. */
  readonly #log: string;
  readonly #store: string;
  readonly #servers: Server[] = [];
  readonly #keepers: ChildProcess[] = [];
  #customers: Customers | null = null;
  /** Orders that were lost with a machine before they were saved. */
  readonly #lost = new Set<string>();
  /** The downtimes of the shop, grouped by how its machine was lost. */
  readonly #awayMs = { cut: [] as number[], stopped: [] as number[] };

  private constructor(
    scratch: Scratch,
    story: Story,
    cluster: DrillCluster,
    hasNetwork: boolean,
    port: number,
  ) {
    this.#scratch = scratch;
    this.#story = story;
    this.#cluster = cluster;
    this.#hasNetwork = hasNetwork;
    this.#port = String(port);
    this.#log = join(scratch.folder, 'writers');
    this.#store = join(scratch.folder, 'store');
    mkdirSync(this.#store);
  }

  static async open(scratch: Scratch, story: Story, hasNetwork: boolean): Promise<Town> {
    const [port = 0, ...ports] = await freePorts(1 + places.length);
    const addresses = hasNetwork
      ? places.map((place) => `${hostOf(place)}:8046`)
      : ports.map((own) => `127.0.0.1:${own}`);
    // The short timeout lets a new node quickly replace a member that lost its data directory.
    const words = ['-c', 'prod', '-seed', addresses.join(), '-timeout', '2'];
    const cluster = DrillCluster.at(scratch, addresses, ...words);
    const town = new Town(scratch, story, cluster, hasNetwork, port);
    for (const place of places) await town.#start(place);
    const gateway = await DrillGateway.open(scratch, town.#uri);
    town.#customers = new Customers(gateway.http);
    await until('the shop to open', withinMs, () => town.#shop);
    await town.#isWhole();
    return town;
  }

  /**
   * Repeatedly kills the shop's supervisor or watchdog, and the shop itself once it has been up for
   * a while.
   */
  async loseProcesses(seconds: number): Promise<void> {
    const failuresBefore = this.#open.failures.length;
    const requestsBefore = this.#open.requests;
    const endMs = Date.now() + seconds * 1000;
    let programAtMs = Date.now() + programRestMs * Math.random();
    const away: number[] = [];
    let keepers = 0;
    while (Date.now() < endMs) {
      if (Date.now() < programAtMs) {
        await this.#loseKeeper(Math.random() < 0.5 ? 'keeper' : 'second');
        keepers++;
      } else {
        away.push(await this.#loseProgram());
        programAtMs = Date.now() + programRestMs * (1 + Math.random() / 2);
      }
      await pause(keeperRestMs);
    }
    const failures = this.#open.failures.slice(failuresBefore);
    const requests = this.#open.requests - requestsBefore;
    this.#story.figure(
      `killed the program ${away.length} times and its supervisor or watchdog ${keepers} times: ${failures.length} of ${requests} requests failed; the program responded again ${timesOf(away)}`,
    );
    expect(failures.length === 0, `no request fails: ${failures.slice(0, 5).join('; ')}`);
  }

  /**
   * Destroys the server that runs the shop, after a graceful stop if `isGraceful`, and restarts it
   * with an empty disk.
   */
  async loseServer(inOrder: boolean): Promise<void> {
    const shop = this.#current;
    const place = names.indexOf(shop.server);
    const startMs = Date.now();
    if (inOrder) {
      this.#signal(place, 'keeper', 'TERM');
      await endWith(this.#keepers[place] ?? null, null);
    }
    const savedAtMs = inOrder
      ? Number.POSITIVE_INFINITY
      : Date.parse(this.#kept(place).savedAt ?? '');
    await this.#servers[place]?.lose();
    const { value: next } = await until('another machine to run the shop', withinMs, () => {
      const { last } = this.#open;
      return last !== null && last.token > shop.token ? last : null;
    });
    const tookMs = next.atMs - startMs;
    const lost = await this.#missing(savedAtMs);
    this.#awayMs[inOrder ? 'stopped' : 'cut'].push(tookMs);
    const how = inOrder ? 'was stopped and then lost' : 'was lost';
    this.#story.tell(
      `${shop.server} ${how}: ${next.server} responds after ${tookMs} ms; ${lost} orders were not saved`,
    );
    await this.#start(place);
    await this.#isWhole();
  }

  /**
   * Destroys a standby server and its node. The shop must keep running, and no request may fail.
   */
  async loseBystander(): Promise<void> {
    const { pid, server, token } = this.#current;
    const others = places.filter((one) => names[one] !== server);
    const place = others[Math.floor(Math.random() * others.length)] ?? 0;
    const failuresBefore = this.#open.failures.length;
    await this.#servers[place]?.lose();
    await pause(2 * lengthMs);
    const now = this.#current;
    expect(now.token === token && now.pid === pid, `the same shop still runs on ${server}`);
    const failures = this.#open.failures.slice(failuresBefore);
    expect(failures.length === 0, `no request fails: ${failures.slice(0, 5).join('; ')}`);
    this.#story.tell(`the standby ${names[place]} was lost: no request failed`);
    await this.#start(place);
    await this.#isWhole();
  }

  async close(): Promise<void> {
    await this.#open.end();
    const { cut, stopped } = this.#awayMs;
    this.#story.figure(
      `${cut.length} machines were lost, with a lease of ${lengthMs} ms: another responded ${timesOf(cut)}`,
    );
    if (stopped.length > 0) {
      this.#story.figure(
        `${stopped.length} machines were stopped gracefully: another responded ${timesOf(stopped)}`,
      );
    }
    const { confirmed } = this.#open;
    this.#story.figure(`${confirmed.size} orders, ${this.#lost.size} lost before a save`);
    this.#isOneWriter();
  }

  get #uri(): string {
    return `doozer:?${this.#cluster.addresses.map((address) => `ca=${address}`).join('&')}`;
  }

  get #open(): Customers {
    if (this.#customers === null) throw new Error('the customers have not started yet');
    return this.#customers;
  }

  get #shop(): Shop | null {
    return this.#open.last;
  }

  get #current(): Shop {
    if (this.#shop === null) throw new Error('the shop has not responded yet');
    return this.#shop;
  }

  async #start(place: number): Promise<void> {
    const name = names[place] ?? '';
    const disk = join(this.#scratch.folder, name);
    mkdirSync(disk);
    const server = this.#hasNetwork
      ? await realServer(this.#scratch, place, disk)
      : poorServer(this.#scratch, disk);
    this.#servers[place] = server;
    this.#cluster.viaAt.set(place, server.via);
    this.#cluster.argsAt.set(place, ['-data', 'node']);
    this.#cluster.start(place);
    const words = [
      ...['run', '-one', '-length', `${lengthMs}ms`, '-state', 'state'],
      ...['-port', this.#port, '-check', 'http:/'],
      ...(this.#hasNetwork ? [] : ['-advertise', '127.0.0.1']),
      ...['-keep', `data=${this.#store}`],
      ...['shop', '--', process.execPath, shopFile, this.#port, 'data', this.#log],
    ];
    this.#keepers[place] = startLogged(this.#scratch, this.#uri, words, `run-${name}`, server.via);
  }

  /** Waits until all three nodes are voters and two supervisors are on standby. */
  async #isWhole(): Promise<void> {
    const cluster = this.#cluster;
    const everyMs = 200;
    const vote = async () => {
      const ids = await Promise.all(places.map((place) => cluster.id(place)));
      const { membership } = await cluster.ask(places, (client) => client.members());
      const { voters } = membership;
      return voters.length === ids.length && ids.every((id) => voters.some((one) => one === id))
        ? true
        : null;
    };
    await until('the nodes on all servers to vote', withinMs, vote, everyMs);
    const queue = async () => (await cluster.files(places, '/run/shop/lock')).size;
    const stand = async () => ((await queue()) === places.length ? true : null);
    await until('two servers to be on standby', withinMs, stand, everyMs);
  }

  async #loseKeeper(which: 'keeper' | 'second'): Promise<void> {
    const place = names.indexOf(this.#current.server);
    const before = this.#pid(place, which);
    this.#signal(place, which, 'KILL');
    const isBack = () => (this.#pid(place, which) === before ? null : true);
    await until(`another ${which}`, withinMs, isBack);
  }

  /** Kills the program and returns its downtime. */
  async #loseProgram(): Promise<number> {
    const { pid, server, token } = this.#current;
    const startMs = Date.now();
    this.#run(names.indexOf(server), `kill -KILL ${pid}`);
    const { value } = await until('the program to respond again', withinMs, () => {
      const { last } = this.#open;
      return last !== null && last.pid !== pid ? last : null;
    });
    expect(value.token === token, 'a program that dies is restarted on the same machine');
    return value.atMs - startMs;
  }

  #run(place: number, line: string): void {
    const [command = '', ...words] = [...(this.#servers[place]?.via ?? []), 'sh', '-c', line];
    run(command, ...words);
  }

  #signal(place: number, which: 'keeper' | 'second', signal: string): void {
    this.#run(place, `kill -${signal} ${this.#pid(place, which)}`);
  }

  /** Returns the pid within that machine's pid namespace. */
  #pid(place: number, which: 'keeper' | 'second'): number {
    return Number.parseInt(this.#note(place, which), 10);
  }

  #kept(place: number): Kept {
    const [kept] = JSON.parse(this.#note(place, 'kept')) as readonly Kept[];
    return kept ?? { savedAt: null };
  }

  /** Reads a state file of the supervisor on a server. */
  #note(place: number, file: string): string {
    const disk = join(this.#scratch.folder, names[place] ?? '');
    return readFileSync(join(disk, 'state', 'run', 'shop', file), 'utf8');
  }

  /** Returns the number of lost orders. Orders confirmed up to `savedAtMs` must not be lost. */
  async #missing(savedAtMs: number): Promise<number> {
    const confirmed = [...this.#open.confirmed].filter(([order]) => !this.#lost.has(order));
    const { value: orders } = await until('the list of orders', withinMs, () =>
      this.#open.orders(),
    );
    const gone = confirmed.filter(([order]) => !orders.has(order));
    const saved = gone.filter(([, atMs]) => atMs <= savedAtMs);
    expect(
      saved.length === 0,
      `no saved order is lost, but these are: ${saved.slice(0, 5).join(' ')}`,
    );
    for (const [order] of gone) this.#lost.add(order);
    return gone.length;
  }

  /** Verifies that tokens never decrease, and that no shop wrote after its successor started. */
  #isOneWriter(): void {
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
    this.#story.figure(`${writers.length} shops ran, one at a time`);
  }
}

const timesOf = (ms: readonly number[]): string =>
  ms.length === 0
    ? '(not measured)'
    : `after ${Math.round(median(ms))} ms (median), ${Math.max(...ms)} ms at most`;
