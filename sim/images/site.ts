import { ClusterError, type ClusterId, type KeyForm, must } from '../../src/base/index.ts';
import { Client } from '../../src/client/index.ts';
import type { TreeState } from '../../src/core/tree/index.ts';
import type { CopyReport } from '../../src/server/backup/index.ts';
import type { InstanceOptions } from '../../src/server/lifecycle/index.ts';
import { RestoreChecker } from '../checkers/restore.ts';
import type { SimDirectory } from '../disk/directory-tree.ts';
import { SimDisk } from '../disk/disk.ts';
import { createHost } from '../host.ts';
import { Machine } from '../machine.ts';
import { createSimDial } from '../net/dial.ts';
import { SimNet } from '../net/net.ts';
import { SimProcess, steadyPace } from '../process.ts';
import type { SimStore } from '../store.ts';
import { sleep } from '../until.ts';
import { Violation } from '../witness.ts';
import type { World } from '../world.ts';

export type SiteDeps = {
  readonly world: World;
  /** The options of every machine. Their seeds are the addresses of the machines. */
  readonly options: InstanceOptions & { readonly seeds: readonly string[] };
  readonly onState: (state: TreeState) => void;
  readonly onKeys: (form: KeyForm, keys: readonly (string | number)[], site: Site) => void;
  readonly onCopyReport: (report: CopyReport, machine: Machine) => void;
  readonly onViolation: (violation: unknown) => void;
};

export type Images = {
  readonly disks: readonly SimDirectory[];
  readonly index: number;
  readonly term: number;
  /** The store in the options that the images contain. */
  readonly store: SimStore;
};

export const writtenDirectory = '/written';
export const countedForms = ['number', 'short'] as const;

/**
 * The machines of one history, in a network of their own. Every site has the same addresses, so
 * machines that return to their snapshots, or get a new epoch, are a new site too.
 */
export class Site {
  readonly name: string;
  readonly net: SimNet;
  readonly machines: readonly Machine[];
  /** The store of each machine's next start. */
  store: SimStore;
  /** The furthest state that any of the nodes has applied. */
  latestState: TreeState | null = null;
  /** The latest report of each machine's copier. */
  readonly reports = new Map<Machine, CopyReport>();
  readonly requestedAtMsByPath = new Map<string, number>();
  readonly wallClockErrorsMs = new Map<Machine, number>();
  /** True while clients write and take keys. */
  isBusy = false;
  isStopped = false;
  /** The last index that its images share with their original, or `null` if it has no images. */
  imageIndex: number | null = null;
  readonly #deps: SiteDeps;
  readonly #clientProcess: SimProcess;
  #clientCount = 0;

  constructor(name: string, store: SimStore, deps: SiteDeps) {
    const { onCopyReport, onViolation, options, world } = deps;
    this.name = name;
    this.store = store;
    this.#deps = deps;
    this.net = new SimNet(world);
    this.#clientProcess = new SimProcess(world);
    const observer = new RestoreChecker();
    const getStore = (): SimStore => this.store;
    this.machines = options.seeds.map((address, i) => {
      const machine: Machine = new Machine(`${name}${i + 1}`, address, {
        world,
        net: this.net,
        disk: new SimDisk(world, `${name}${i + 1}`, { slowMs: 1, tailMs: 0 }),
        observer,
        options,
        host: createHost(() => store.wallMs() + (this.wallClockErrorsMs.get(machine) ?? 0)),
        getClockPace: () => steadyPace,
        onExit: (_, error) => {
          if (error !== null)
            onViolation(new Violation('progress', `${machine.name} exited: ${error}`));
        },
        onViolation,
        get store() {
          return getStore();
        },
        onCopyReport: (report) => {
          this.reports.set(machine, report);
          onCopyReport(report, machine);
        },
      });
      return machine;
    });
    this.#repeatWhileBusy(900, () => this.write()).catch(onViolation);
    for (const form of countedForms)
      this.#repeatWhileBusy(1700, () => this.takeKeys(form)).catch(onViolation);
  }

  get state(): TreeState {
    return must(this.latestState, 'the site must have run');
  }

  get clusterId(): ClusterId {
    return must(this.state.lineage, 'a state must have an epoch').clusterId;
  }

  /** Copies all disks at the same moment. */
  takeImages(): Images {
    const disks = this.machines.map(({ disk }) =>
      disk.directoryTree.copyAfterPowerCut(disk.prng, 'all kept'),
    );
    const { appliedIndex: index, appliedTerm: term } = this.state;
    return { disks, index, term, store: this.store };
  }

  /** Gives the machines their images. With `only`, the others stay empty. */
  loadImages({ disks }: Images, only: Machine | null = null): void {
    for (const [i, machine] of this.machines.entries())
      if (only === null || machine === only)
        machine.disk.directoryTree.restoreCopy(must(disks[i], 'every machine has an image'));
  }

  start(): void {
    for (const machine of this.machines) machine.start([]);
  }

  stop(): void {
    this.isStopped = true;
    for (const machine of this.machines) machine.killPermanently();
    this.#clientProcess.end();
  }

  /** Creates a file whose name no other site uses. Returns false if the cluster does not confirm it. */
  write(): Promise<boolean> {
    const path = `${writtenDirectory}/${this.name}${this.#clientCount}`;
    this.requestedAtMsByPath.set(path, this.#deps.world.nowMs);
    return this.#withClient((client) => client.set(path, 'x'));
  }

  hasWritten(path: string): boolean {
    return path.startsWith(`${writtenDirectory}/${this.name}`);
  }

  takeKeys(form: KeyForm): Promise<boolean> {
    return this.#withClient(async (client) =>
      this.#deps.onKeys(form, await client.keys(form, { form }).take(2), this),
    );
  }

  /** Resumes a key space that is on hold, beyond the keys and epochs of any run. */
  resumeKeys(form: KeyForm): Promise<boolean> {
    const begin = form === 'short' ? 1_000_000 : 100;
    return this.#withClient((client) => client.keys(form, { form }).begin(begin));
  }

  reportStateChanges(): void {
    for (const machine of this.machines) {
      const state = machine.reportStateChanges() ? machine.node?.view() : undefined;
      if (!state?.lineage || state.appliedIndex <= (this.latestState?.appliedIndex ?? 0)) continue;
      this.latestState = state;
      this.#deps.onState(state);
    }
  }

  async #repeatWhileBusy(intervalMs: number, request: () => Promise<unknown>): Promise<void> {
    while (!this.isStopped) {
      await sleep(this.#deps.world, intervalMs);
      if (this.isBusy) await request();
    }
  }

  /** Each request has a new client, because a long-lived one would prefetch keys. */
  async #withClient(request: (client: Client) => Promise<unknown>): Promise<boolean> {
    const { options, world } = this.#deps;
    const clock = this.#clientProcess;
    const prng = world.createPrng(`client ${this.name} ${this.#clientCount++}`);
    const client = new Client(
      { dial: createSimDial(this.net, clock), clock, prng },
      {
        addresses: options.seeds,
        clusterName: options.clusterName,
        sessionLengthMs: null,
        requestTimeoutMs: 4000,
      },
    );
    try {
      await request(client);
      return true;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      world.trace(() => `client of ${this.name}: ${error.message}`);
      return false;
    } finally {
      await client.close();
    }
  }
}
