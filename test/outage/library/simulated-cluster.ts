// Three whole nodes and any number of clients on simulated time.

import { SimDisk } from '../../../sim/disk/disk.ts';
import { MountedDisk } from '../../../sim/disk/mounted.ts';
import { Machine } from '../../../sim/machine.ts';
import { createSimDial } from '../../../sim/net/dial.ts';
import { SimNet } from '../../../sim/net/net.ts';
import { clientsAddress } from '../../../sim/net/network.ts';
import { Client, type ClientOptions } from '../../../src/client/index.ts';
import { startEpoch } from '../../../src/server/lifecycle/index.ts';
import { sha256 } from '../../server/api/rpc/support/accounts.ts';
import { silentLogger } from '../../server/api/rpc/support/silent.ts';
import { Stage } from '../../sim/stage.ts';
import type { Cluster } from '../states.ts';

export const addresses = ['a:1', 'b:1', 'c:1'];

const nodeOptions = {
  clusterName: 'sim',
  attach: [],
  seeds: addresses,
  bootUri: null,
  pulseMs: 2000,
  silenceMs: 0,
  historyRevisions: 100_000,
  eventSeconds: 3600,
  dataDirectory: 'data',
  minVoters: 1,
  secrets: { rw: '', ro: '' },
  version: 'sim',
  promoteAfterMs: 200,
  wal: { segmentBytes: 2 ** 20, firstSegmentBytes: 2 ** 18, reserveBytes: 2 ** 14 },
};

/** The simulator's checkers assume that the cluster is never replaced. */
const noObserver = new Proxy({}, { get: () => () => {} });

export class SimulatedCluster extends Stage implements Cluster {
  readonly net = new SimNet(this.world);
  readonly machines: Machine[];
  /** The process of the clients. */
  readonly program = this.process();
  readonly prng = this.world.createPrng('rows');
  /** As in Node, a timer that became due during a pause can still be cancelled. */
  readonly #clock = {
    now: this.program.now,
    soon: this.program.soon,
    after: (ms, then) => {
      let isCancelled = false;
      const timer = this.program.after(ms, () => isCancelled || then());
      return {
        cancel: () => {
          isCancelled = true;
          timer.cancel();
        },
      };
    },
  };
  readonly #secret: string;
  #clientCount = 0;
  #earlierDirectories = [];
  #failure = null;

  constructor(seed = 1, options = {}) {
    super(seed);
    this.#secret = options.secrets?.rw ?? '';
    this.machines = addresses.map(
      (address, i) =>
        new Machine('ABC'.charAt(i), address, {
          world: this.world,
          net: this.net,
          disk: new SimDisk(this.world, address, { slowMs: 0, tailMs: 0 }),
          observer: noObserver,
          options: { ...nodeOptions, ...options },
          store: null,
          sha256,
          getClockPace: () => ({ startMs: 0, rate: 1, pollMs: 0 }),
          onCopyReport: () => {},
          onExit: (_, error) => this.#fail(error),
          onViolation: (error) => this.#fail(error),
        }),
    );
  }

  #fail(error) {
    this.#failure ??= error;
  }

  protected override step(): boolean {
    if (this.#failure !== null) throw this.#failure;
    return super.step();
  }

  /** Runs the simulation until `work` ends. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    let isDone = false;
    const running = work().finally(() => {
      isDone = true;
    });
    running.catch(() => {});
    await this.until(() => isDone, 600_000);
    return running;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.world.after(ms, resolve));
  }

  /** Returns a client, and the number of its sockets that are open or being opened. */
  createClient(options: Partial<ClientOptions> = {}) {
    const dial = createSimDial(this.net, this.program);
    const handles = new Set();
    const connect = async (...args) => {
      const handle = {};
      const remove = () => handles.delete(handle);
      handles.add(handle);
      try {
        const socket = await dial.connect(...args);
        return {
          ...socket,
          close: () => {
            remove();
            socket.close();
          },
        };
      } catch (error) {
        remove();
        throw error;
      }
    };
    const prng = this.world.createPrng(`client ${this.#clientCount++}`);
    // An expression is a period in milliseconds.
    const calendar = {
      nowMs: () => this.world.nowMs,
      parse: (period) => (ms) => (Math.floor(ms / period) + 1) * period,
    };
    const deps = { calendar, dial: { connect }, clock: this.#clock, prng };
    const client = new Client(deps, { addresses, ...options });
    return { client, countHandles: () => handles.size };
  }

  /** Starts the nodes, and waits until all three are voters. */
  async bootstrap() {
    await this.start(0, 1, 2);
    await this.untilServing(3);
  }

  /** Copies the data directories for `restore` and `revert`. */
  saveEarlierState(): void {
    this.#earlierDirectories = this.machines.map(({ disk }) =>
      disk.directoryTree.copyAfterPowerCut(disk.prng, 'all kept'),
    );
  }

  async kill(...nodes: number[]) {
    for (const i of nodes) this.machines[i].kill();
  }

  async start(...nodes: number[]) {
    for (const i of nodes) this.machines[i].start([]);
  }

  async joinEmpty(node: number) {
    this.machines[node].loseDataDirectory();
    this.machines[node].start(addresses.filter((_, i) => i !== node));
  }

  async setSilent(isSilent: boolean) {
    if (!isSilent) return this.net.healAll();
    for (const address of addresses) {
      this.net.block(clientsAddress, address);
      this.net.block(address, clientsAddress);
    }
  }

  /** Suspends the program for longer than a session. */
  async expireSessions() {
    this.program.pause();
    await this.sleep(35_000);
    this.program.resume(this.prng);
  }

  async restore() {
    const { disk } = this.machines[0];
    disk.directoryTree.restoreCopy(this.#earlierDirectories[0]);
    const process = this.process();
    const random = {
      bytes: (count) => Uint8Array.from({ length: count }, () => this.prng.below(256)),
      seed: () => this.prng.below(2 ** 32),
    };
    const deps = { disk: new MountedDisk(disk, process), random, logger: silentLogger };
    await startEpoch(deps, async () => true);
    process.end();
    disk.onProcessEnded();
    await this.start(0);
    await this.joinEmpty(1);
    await this.joinEmpty(2);
  }

  /** With all nodes stopped, puts all the earlier directories back, which starts no new epoch. */
  async revert() {
    for (const [i, { disk }] of this.machines.entries())
      disk.directoryTree.restoreCopy(this.#earlierDirectories[i]);
    await this.start(0, 1, 2);
  }

  async bootstrapAgain() {
    for (const machine of this.machines) machine.loseDataDirectory();
    await this.start(0, 1, 2);
  }

  /** Also outlasts a lease of the default length. */
  outlastRequests() {
    return this.sleep(15_000);
  }

  async untilServing(voterCount = 1) {
    for (const address of addresses) {
      const { client } = this.createClient({
        addresses: [address],
        onlyThese: true,
        secret: this.#secret,
      });
      const isServing = async () =>
        (await client.revision()) > 0 &&
        (await client.admin.members()).membership.voters.length >= voterCount;
      while (!(await isServing().catch(() => false))) await this.sleep(100);
      await client.close();
    }
  }
}
