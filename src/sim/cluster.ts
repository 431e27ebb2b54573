import type { CopyReport } from '../backup/index.ts';
import { ClusterError, limits, type NodeId } from '../base/index.ts';
import { Client, type ClientOptions } from '../client/index.ts';
import { votersInNewestLog } from './blocked.ts';
import { Checkers } from './checkers/checkers.ts';
import { type KnownCopy, OldCopies } from './checkers/old-copies.ts';
import { SimDisk } from './disk/disk.ts';
import type { Mood } from './disk/image.ts';
import type { Folder } from './disk/names.ts';
import { History } from './history.ts';
import { Machine, type MachineParts } from './machine.ts';
import { dialFrom } from './net/dial.ts';
import { SimNet } from './net/net.ts';
import type { Shape } from './net/shapes.ts';
import { addressOf, firstAddresses, letters, optionsOf } from './options.ts';
import { machinesMax, type Plan } from './plan.ts';
import { Process } from './process.ts';
import { replicaAddresses } from './replica-plan.ts';
import { SimStore } from './store.ts';
import { tallyOf } from './tally.ts';
import { Violation } from './witness.ts';
import type { World } from './world.ts';

/** Where machines move to. */
const laterAddresses = firstAddresses.map((address) => address.replace(':1', ':2'));
const everyAddress = [...firstAddresses, ...laterAddresses];

/** Something durable of a machine went. */
type Hit = {
  /** How often its process had been started by then. */
  readonly starts: number;
  /** What was committed by then, as far as anybody had applied it. */
  readonly committed: number;
};

/** A copier said that the backup goes through this index. */
export type Stored = { readonly atMs: number; readonly index: number };

/** A data folder as it was at one moment. */
export type OldCopy = {
  readonly disk: Folder;
  /** What must be true of whoever starts on it. */
  readonly known: KnownCopy;
};

/** Machines, links and people around them: everything a plan acts upon. */
export class Cluster {
  readonly world: World;
  readonly plan: Plan;
  readonly net: SimNet;
  readonly history: History;
  readonly checkers: Checkers;
  readonly oldCopies: OldCopies;
  readonly machines: Machine[] = [];
  /** Where the backup is; `null`: there is none. */
  readonly store: SimStore | null;
  /** What copiers of the first machines said. */
  readonly stored: Stored[] = [];
  /** Those that read, and are no members. */
  readonly readers: Machine[] = [];
  /** Those that took the place of lost ones. */
  readonly heirs: Machine[] = [];
  /** Beside what its checkers count. */
  readonly happened = tallyOf([
    'crashes',
    'moves',
    'powerCuts',
    'blackouts',
    'pauses',
    'partitions',
    'resets',
    'throttles',
    'quotas',
    'slowLinkChecks',
    'attaches',
    'diskErrors',
    'diskFull',
    'rots',
    'overruled',
    'foldersLost',
    'refusedToStart',
    'operatorChanges',
    'scribbles',
    'selfEnded',
    'clientsKilled',
    'clientsCutOff',
    'clientsStalled',
    'oldCopies',
    'clones',
    'replicaFaults',
    /** Everything was lost at once, and came back from the backup. */
    'returns',
    /** Of these, with an older state that an operator restored. */
    'oldRestores',
    /** Acknowledged writes that were too young to be in the backup. */
    'writesLost',
    /** Watches that were told of what they missed by it. */
    'gapsTold',
    /** Locks that were held when all was lost, and found their next holder. */
    'locksPassed',
    /** Runs in which something was lost for good, since nobody could tell an older copy of a folder. */
    'givenUp',
    /** Runs in which too many folders were lost to go on: operators had left too few voters. */
    'excused',
  ]);
  readonly #chance;
  readonly failed: (violation: unknown) => void;
  /** Machines whose process may fail with the disk, since something was done to it. */
  readonly troubled = new Set<Machine>();
  /** Machines that lost something durable, ever. */
  readonly destroyed = new Set<Machine>();
  /** Ids of nodes that may have lost what they promised. */
  readonly #broken = new Set<NodeId>();
  /** Machines that were hit and have not been seen whole since. */
  readonly hits = new Map<Machine, Hit>();
  readonly clients = new Set<Process>();
  /** Clients that came for one thing only. */
  visitors = 0;
  /** Machines to which something was done, ever; and whether anything was done to the net. */
  readonly touched = new Set<Machine>();
  netTouched = false;
  /** Some clock jumped: what waits by it may end at once. */
  clocksJumped = false;
  /** An operator asked for fewer voters, or may have. */
  operatorShrinks = false;
  /** Nothing is done to the cluster any more. */
  calm = false;
  #operator: Client | null = null;

  constructor(world: World, plan: Plan, failed: (violation: unknown) => void) {
    this.world = world;
    this.history = new History(() => world.nowMs);
    this.plan = plan;
    this.failed = failed;
    this.#chance = world.chance('cluster');
    this.net = new SimNet(world);
    this.store = plan.loss === undefined ? null : new SimStore(world);
    const { shape } = plan;
    this.checkers = new Checkers({
      history: this.history,
      minVoters: shape.silenceMs === 0 ? 1 : shape.minVoters,
      operatorShrinks: () => this.operatorShrinks,
      wasCopied: (id) => this.oldCopies.wasCopied(id),
      isAlwaysThere: (id) => this.#isAlwaysThere(id),
      lostByFault: (id) => this.#broken.has(id),
      // A node alone answers after its own bound, by a clock that may be fast.
      mayBeStale: ({ tookMs }) => this.clocksJumped || tookMs > limits.requestTimeoutMs / 1.3,
      keepsFloor: (workload) => workload.startsWith('l'),
      clocks: () => this.#clocks(),
      hasSession: (workload) =>
        plan.workloads.some(
          ({ name, kind, sessionLengthMs }) =>
            name === workload &&
            (kind === 'caller' || (kind === 'library' && sessionLengthMs !== null)),
        ),
    });
    this.oldCopies = new OldCopies(
      this.checkers,
      () => world.nowMs,
      (id) => this.#savedWithinMs(id),
    );
    this.net.tap = this.checkers.streams;
  }

  /** A new machine, not yet started. `null`: there are enough. */
  addMachine(): Machine | null {
    const { machines, net, stored, world } = this;
    if (machines.length >= machinesMax) return null;
    const name = letters.charAt(machines.length);
    const copied = ({ index }: CopyReport): void => {
      stored.push({ atMs: world.nowMs, index });
    };
    const machine = this.#machine(name, { net, witness: this.oldCopies, copied });
    machines.push(machine);
    return machine;
  }

  /** One like `before`, at its address, with nothing on its disk. */
  replace(before: Machine, parts: Pick<MachineParts, 'net' | 'witness' | 'copied'>): Machine {
    const [letter, turn = '1'] = before.name;
    const machine = this.#machine(`${letter}${Number(turn) + 1}`, parts);
    this.heirs.push(machine);
    return machine;
  }

  #machine(name: string, parts: Pick<MachineParts, 'net' | 'witness' | 'copied'>): Machine {
    const { world, plan, store } = this;
    const { shape } = plan;
    const i = letters.indexOf(name.charAt(0));
    const pace = shape.paces[i] ?? { startMs: 0, rate: 1, lookMs: 0 };
    return new Machine(name, addressOf(name.charAt(0)), {
      ...parts,
      world,
      store,
      disk: new SimDisk(world, name, shape.disks[i] ?? { slowMs: 0, tailMs: 0 }),
      options: optionsOf(plan),
      pace: () => (this.calm ? { ...pace, lookMs: 0 } : pace),
      ended: (ended, error) => this.#processEnded(ended, error),
      failed: this.failed,
    });
  }

  /** All addresses but its own: what it is given to attach through. */
  others(machine: Machine): string[] {
    return this.addresses.filter((address) => address !== machine.address);
  }

  start(machine: Machine): void {
    machine.start(this.store === null ? this.others(machine) : []);
  }

  startLater(machine: Machine, ms: number): void {
    this.world.after(ms, () => this.start(machine));
  }

  /** Its process is killed, or its power goes; after so long it starts again. */
  restart(machine: Machine, how: 'kill' | 'cutPower', afterMs: number): void {
    this.touched.add(machine);
    this.happened[how === 'kill' ? 'crashes' : 'powerCuts']++;
    machine[how]();
    this.startLater(machine, afterMs);
  }

  /** Nothing passes in these directions, for so long. */
  partition(shape: Shape, forMs: number): void {
    this.netTouched = true;
    this.happened.partitions++;
    this.world.after(forMs, this.net.cut(shape));
  }

  /** The machine whose disk may lose what was durable. */
  get bad(): Machine | null {
    const { bad } = this.plan.shape;
    return bad === null ? null : (this.machines[bad] ?? null);
  }

  get addresses(): string[] {
    return this.machines.map(({ address }) => address);
  }

  /** Kills them. Two have swapped their addresses when they come back, others have fresh ones. */
  move(machines: readonly Machine[]): void {
    const [first, second] = machines;
    for (const machine of machines) machine.kill();
    if (first !== undefined && second !== undefined && machines.length === 2) {
      [first.address, second.address] = [second.address, first.address];
      return;
    }
    for (const machine of machines) {
      const free = laterAddresses.find((address) => !this.addresses.includes(address));
      machine.address = free ?? machine.address;
    }
  }

  /** The machine whose node leads in the highest term, as far as it knows itself. */
  leader(): Machine | null {
    let best: Machine | null = null;
    let bestTerm = -1;
    for (const machine of this.machines) {
      const { node } = machine;
      if (node === null || machine.state === 'down' || !node.leads()) continue;
      const { term } = node.status().raft;
      if (term <= bestTerm) continue;
      best = machine;
      bestTerm = term;
    }
    return best;
  }

  /** One time in three whoever leads, else any. */
  victim(who: number): Machine {
    const leader = who % 3 === 0 ? this.leader() : null;
    const machine = leader ?? this.machines[Math.floor(who / 3) % this.machines.length];
    if (machine === undefined) throw new TypeError('there are machines');
    return machine;
  }

  /** Of the person at the console, who is never cut off from anybody. */
  get operator(): Client {
    this.#operator ??= this.client(new Process(this.world), 'operator');
    return this.#operator;
  }

  /** @param options  of a client's own. */
  client(
    process: Process,
    name: string,
    options: Pick<ClientOptions, 'sessionLengthMs' | 'requestTimeoutMs'> = {},
  ): Client {
    this.clients.add(process);
    return new Client(
      {
        dial: dialFrom(this.net, process),
        clock: process,
        prng: this.world.chance(`client ${name}`),
      },
      // Also those that come later: a client hears of members when it connects, and may outlive them all.
      {
        addresses: this.plan.replicas ? [...everyAddress, ...replicaAddresses] : everyAddress,
        clusterName: 'sim',
        client: name,
        ...options,
      },
    );
  }

  /** Whoever asks anything of it is gone. */
  endClients(): void {
    for (const process of this.clients) {
      process.end();
      this.net.processEnded(process, 'reset');
    }
  }

  /** What an operator tries; what comes of it is the cluster's business. */
  attempt(action: (client: Client) => Promise<unknown>): void {
    this.happened.operatorChanges++;
    action(this.operator).catch((error: unknown) => {
      if (!(error instanceof ClusterError)) this.failed(error);
    });
  }

  /**
   * Nobody can go on: folders are lost, and with them ids, or machines stay away; and what one of the
   * others doubts of its own log, only those could have told.
   */
  isLost(away: ReadonlySet<Machine>): boolean {
    const gone = new Set<NodeId>();
    for (const machine of this.machines) {
      const { ids, folderOf, isUp } = machine;
      // One whose disk lost something may find that it cannot come back under its id.
      const isBroken = this.destroyed.has(machine) && (!isUp || machine.isInDoubt);
      const isGone = away.has(machine) || isBroken;
      for (const id of ids) if (id !== folderOf || isGone) gone.add(id);
    }
    const { cluster } = this.checkers;
    // Once something was lost for good only the nodes can say who votes.
    const isWhole = this.oldCopies.loss === null;
    const inForce = isWhole ? cluster.votersInForce() : votersInNewestLog(this.machines);
    if (!inForce.flat().some((id) => gone.has(id))) return false;
    for (const machine of this.machines) {
      if (machine.id !== null && machine.isInDoubt) gone.add(machine.id);
    }
    return !cluster.hasQuorumWithout(gone, inForce);
  }

  /** Something durable of it is about to go. */
  hit(machine: Machine): void {
    this.destroyed.add(machine);
    for (const id of machine.ids) this.#broken.add(id);
    this.hits.set(machine, { starts: machine.starts, committed: this.checkers.cluster.tip.index });
  }

  /** Its folder as it is now, also while it runs. */
  copy({ disk, folderOf, name }: Machine, mood: Mood = 'all kept'): OldCopy {
    const known = this.oldCopies.copy(folderOf, name);
    return { disk: disk.names.copy(disk.chance, mood), known };
  }

  /** Puts a machine that is down on an old copy of its folder, or of another one's. */
  putBack(machine: Machine, { disk, known }: OldCopy): void {
    machine.disk.names.putBack(disk);
    machine.folderOf = known.of;
    this.destroyed.add(machine);
    this.oldCopies.putBack(machine.name, known);
  }

  /** A small file, written aside and renamed. */
  #savedWithinMs(id: NodeId): number {
    const i = this.machines.findIndex(({ folderOf }) => folderOf === id);
    const { slowMs = 0, tailMs = 0 } = this.plan.shape.disks[i] ?? {};
    return this.calm ? 150 : 10 * slowMs + 2 * tailMs;
  }

  #isAlwaysThere(id: NodeId): boolean {
    const { net, disks, paces } = this.plan.shape;
    if (this.calm || this.netTouched || net.lossPercent > 0 || net.tailPercent > 0) return false;
    const i = this.machines.findIndex(({ folderOf }) => folderOf === id);
    const machine = this.machines[i];
    if (machine === undefined || this.touched.has(machine)) return false;
    return disks[i]?.tailMs === 0 && paces[i]?.lookMs === 0;
  }

  /** The fastest of the machines' clocks, and how far a slow machine ever was ahead of the world. */
  #clocks(): { readonly fastest: number; readonly aheadMs: number } {
    const { paces } = this.plan.shape;
    let fastest = 1;
    let aheadMs = 0;
    for (const [i, machine] of this.machines.entries()) {
      fastest = Math.max(fastest, paces[i]?.rate ?? 1);
      aheadMs = Math.max(aheadMs, machine.aheadMs);
    }
    return { fastest, aheadMs };
  }

  observe(): void {
    for (const some of [this.machines, this.heirs, this.readers]) {
      for (const machine of some) machine.observe();
    }
  }

  /** A process ended by itself. Somebody starts it again, as a supervisor does. */
  #processEnded(machine: Machine, error: unknown): void {
    const { happened } = this;
    this.touched.add(machine);
    if (error !== null) happened.selfEnded++;
    const restartMs = 50 + this.#chance.below(500);
    const code = error instanceof ClusterError ? error.code : null;
    if (code === 'ERR_DISK_FAILED' && !this.troubled.has(machine)) {
      return this.failed(new Violation('disk', `${machine.name} failed without cause: ${error}`));
    }
    if (code === 'ERR_STORE_REFUSED' || code === 'ERR_STORE_UNREACHABLE') {
      const words = `${machine.name} ended instead of waiting for the backup: ${error}`;
      return this.failed(new Violation('return', words));
    }
    if (code === 'ERR_DISK_CORRUPT') {
      happened.refusedToStart++;
      if (!this.destroyed.has(machine)) {
        return this.failed(
          new Violation('recovery', `${machine.name} cannot read what nobody spoilt: ${error}`),
        );
      }
      // As the error says: the folder goes, and the machine comes back as a new node.
      this.oldCopies.givenUp();
      machine.loseFolder();
    }
    this.startLater(machine, restartMs);
  }
}
