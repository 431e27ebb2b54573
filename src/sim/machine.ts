import { type Copier, type CopyReport, knowsSuccessor } from '../backup/index.ts';
import {
  AssertionError,
  ClusterError,
  must,
  type NodeId,
  type Prng,
  unlimitedBudget,
} from '../base/index.ts';
import {
  Life,
  type LifeBackup,
  type LifeEnd,
  type LifeOptions,
  type LifeParts,
  type LifeWorld,
  ReplicaLife,
} from '../life/index.ts';
import type { NodeHandle } from '../node/index.ts';
import { compileGlob } from '../paths/index.ts';
import type { Logger } from '../ports/index.ts';
import type { TreeState } from '../tree/index.ts';
import { copierBeside } from './copier.ts';
import type { SimDisk } from './disk/disk.ts';
import { MountedDisk } from './disk/mounted.ts';
import { connected } from './net/connected.ts';
import type { End } from './net/connection.ts';
import { SimListener } from './net/entrance.ts';
import { SimLinks } from './net/links.ts';
import type { SimNet } from './net/net.ts';
import { observedLinks } from './observed-links.ts';
import { observed } from './observed-log.ts';
import { type Pace, Process } from './process.ts';
import type { SimStore } from './store.ts';
import { type LifeName, Violation, type Witness } from './witness.ts';
import type { World } from './world.ts';

export type MachineParts = {
  readonly world: World;
  readonly net: SimNet;
  readonly disk: SimDisk;
  readonly witness: Witness;
  readonly options: LifeOptions;
  /** How its processes keep time; asked at each start. */
  readonly pace: () => Pace;
  /** Its process ended by itself: `error`, or `null` when it was told to. */
  readonly ended: (machine: Machine, error: unknown) => void;
  readonly failed: (violation: unknown) => void;
  /** What is committed is copied there; `null`: there is no backup. */
  readonly store: SimStore | null;
  /** Its copier tells how it is. */
  readonly copied: (report: CopyReport) => void;
};

/** What is known of one life from outside while it goes on. */
type Watched = {
  readonly name: LifeName;
  readonly node: NodeHandle;
  view: TreeState | null;
  statusDue: boolean;
};

const everything = must(compileGlob('/**'), 'the glob of everything compiles');

/** A made-up machine: an address, a disk, and on it one process after the other. */
export class Machine {
  /** One letter, for people. */
  readonly name: string;
  /** Where its next process listens. */
  address: string;
  readonly disk: SimDisk;
  /** Shared with its running node, so that a step can change the quota. */
  readonly memory = { ...unlimitedBudget };
  readonly #parts: MachineParts;
  readonly #chance: Prng;
  #process: Process | null = null;
  #life: Life | ReplicaLife | null = null;
  #watched: Watched | null = null;
  /** How often a process was started on it. */
  starts = 0;
  /** Where it was told that others are. */
  attach: readonly string[] = [];
  #retired = false;
  #lives = 0;
  /** Whose folder is on its disk, as far as a node of it ever ran; `null`: nobody's. */
  folderOf: NodeId | null = null;
  #aheadMs = 0;
  /** Every id it ever had. */
  readonly ids = new Set<NodeId>();

  constructor(name: string, address: string, parts: MachineParts) {
    this.name = name;
    this.address = address;
    this.disk = parts.disk;
    this.#parts = parts;
    this.#chance = parts.world.chance(`machine ${name}`);
  }

  /** Its node, from the moment it was put together until its process ends; it may not have started to turn. */
  get node(): NodeHandle | null {
    return this.#watched?.node ?? null;
  }

  get id(): NodeId | null {
    return this.#watched?.name.node ?? null;
  }

  /** The life that is watched, as its witness knows it. */
  get life(): LifeName | null {
    return this.#watched?.name ?? null;
  }

  /** A process runs, is paused, or there is none. */
  get state(): 'runs' | 'paused' | 'down' {
    const state = this.#process?.state ?? 'ended';
    return state === 'ended' ? 'down' : state;
  }

  /** It listens and may be asked. */
  get isUp(): boolean {
    return this.#life !== null && this.state === 'runs';
  }

  /** Its node knows that it may have held more than it shows. */
  get isInDoubt(): boolean {
    const status = this.node?.status();
    return status !== undefined && (status.raft.suspect !== null || status.isOlderCopy);
  }

  /** How far any of its processes was ever ahead of the world: what is slow looks at a later clock. */
  get aheadMs(): number {
    this.#aheadMs = Math.max(this.#aheadMs, this.#process?.aheadMs ?? 0);
    return this.#aheadMs;
  }

  /** Somebody asks its node, if it is there and not stopped; a paused one hears of it late. */
  ask(then: (node: NodeHandle) => void): void {
    this.#process?.run('callers', () => {
      const { node } = this;
      if (node !== null && this.isUp) then(node);
    });
  }

  /** Runs `look`, which costs its process no time. */
  observed<T>(look: () => T): T {
    return this.#process === null ? look() : this.#process.observed(look);
  }

  /** The clock of its process; 0: there is none. */
  get localMs(): number {
    return this.#process?.localMs ?? 0;
  }

  /** `doozerd`, with these addresses to attach through. */
  start(attach: readonly string[]): void {
    if (this.#process !== null || this.#retired) return;
    this.attach = attach;
    const { world, pace } = this.#parts;
    const process = new Process(world, pace());
    this.#process = process;
    this.starts++;
    world.say(() => `${this.name} start ${attach.join(' ')}`);
    void this.#run(process, attach);
  }

  /** The folder is gone whole, and with it who the node was. */
  loseFolder(): void {
    this.disk.names.loseAll();
    this.folderOf = null;
  }

  /** It is gone for good. */
  retire(): void {
    this.kill();
    this.startsNoMore();
  }

  /** Its process, if there is one, is the last. */
  startsNoMore(): void {
    this.#retired = true;
  }

  /** SIGTERM. Its process ends when it is done. */
  terminate(): void {
    const process = this.#process;
    this.#parts.world.say(() => `${this.name} sigterm`);
    const life = this.#life;
    if (process === null || life === null) return this.kill();
    process.run('signals', () => void life.stop());
  }

  /** SIGKILL. */
  kill(): void {
    this.#parts.world.say(() => `${this.name} kill`);
    this.#end('reset');
    this.disk.processEnded();
  }

  /** The power goes: what was not synced is as chance has it. */
  cutPower(): void {
    this.#parts.world.say(() => `${this.name} power cut`);
    this.#end('silence');
    this.disk.powerCut();
  }

  /** SIGSTOP, or the suspension of a virtual machine. */
  pause(clockStops: boolean): void {
    this.#parts.world.say(() => `${this.name} pause${clockStops ? ', clock too' : ''}`);
    this.#process?.pause(clockStops);
  }

  resume(): void {
    this.#parts.world.say(() => `${this.name} resume`);
    this.#process?.resume(this.#chance);
  }

  /** Nothing is wrong with it any more, as far as that can be mended. */
  heal(): void {
    this.disk.heal();
    this.#process?.hurry();
  }

  jumpClock(ms: number): void {
    this.#parts.world.say(() => `${this.name} clock jumps ${ms} ms`);
    this.#process?.jump(ms);
  }

  /** Called between actions: tells the witness what moved since. */
  observe(): void {
    const watched = this.#watched;
    if (watched === null) return;
    const { witness, world } = this.#parts;
    const { node, name } = watched;
    const view = node.view();
    if (view !== watched.view) {
      watched.view = view;
      world.mark(view.appliedIndex * 31 + view.revision);
      witness.applied(name, view);
    }
    if (watched.statusDue) {
      watched.statusDue = false;
      witness.status(name, node.status());
    }
  }

  // --- the process ------------------------------------------------------------------------------

  /** What a daemon does: life after life, as a node that was removed comes back under a new id. */
  async #run(process: Process, attach: readonly string[]): Promise<void> {
    let through: readonly string[] = [];
    let mustAttach = false;
    const beside = this.#copierOf(process);
    try {
      for (;;) {
        const parts: LifeParts = {
          world: { ...this.#lifeWorld(process), ...(beside && { backup: beside.backup }) },
          options: { ...this.#parts.options, attach, memory: this.memory },
          address: this.address,
          logger: this.#logger(process),
          through,
          mustAttach,
          stopping: new AbortController().signal,
        };
        const isReplica = this.#parts.options.isReplica === true;
        const life = await (isReplica ? ReplicaLife.begin(parts) : Life.begin(parts));
        if (this.#process !== process) return;
        this.#life = life;
        beside?.copier.start();
        const end: LifeEnd = await life.ended;
        if (end.kind === 'removed' && this.#watched !== null) {
          this.#parts.witness.setsAside(this.#watched.name);
        }
        this.#forget();
        this.#life = null;
        if (end.kind === 'stopped') return this.#exit(process, null);
        through = end.kind === 'removed' ? end.through : [];
        mustAttach = end.kind === 'removed';
      }
    } catch (error) {
      this.#exit(process, error);
    }
  }

  #copierOf(process: Process): { copier: Copier; backup: LifeBackup } | null {
    const { copied, net, options, store, world } = this.#parts;
    if (store === null) return null;
    const chance = world.chance(`copier ${this.name} ${this.starts}`);
    return copierBeside({
      store,
      process,
      machine: this.name,
      address: this.address,
      clusterName: options.clusterName,
      connect: (wanted) => connected(net, process, chance, wanted),
      logger: this.#logger(process),
      told: (report) => {
        if (knowsSuccessor(report)) this.#life?.node.superseded(report.successor?.why ?? null);
        this.#life?.node.copierReported(report.progress);
        copied(report);
      },
    });
  }

  #exit(process: Process, error: unknown): void {
    if (this.#process !== process) return;
    const { world, ended, failed } = this.#parts;
    world.say(() => `${this.name} exit ${error instanceof Error ? error.message : ''}`);
    this.#end('reset');
    this.disk.processEnded();
    if (
      error instanceof AssertionError ||
      error instanceof TypeError ||
      error instanceof RangeError
    ) {
      failed(new Violation('assertion', `${this.name}: ${error.stack ?? error.message}`));
    } else if (error instanceof Violation || (error !== null && !(error instanceof ClusterError))) {
      failed(error);
    } else {
      ended(this, error);
    }
  }

  #end(how: 'reset' | 'silence'): void {
    const process = this.#process;
    if (process === null) return;
    this.#aheadMs = this.aheadMs;
    this.#process = null;
    this.#life = null;
    process.end();
    this.#forget();
    this.#parts.net.processEnded(process, how);
  }

  #forget(): void {
    const watched = this.#watched;
    this.#watched = null;
    if (watched !== null) this.#parts.witness.ended(watched.name);
  }

  // --- its world --------------------------------------------------------------------------------

  #lifeWorld(process: Process): LifeWorld {
    const { world, net, witness } = this.#parts;
    const chance = world.chance(`life ${this.name} ${this.#lives++}`);
    const openedMs = world.nowMs;
    let name: LifeName | null = null;
    let links: SimLinks | null = null;
    const { address } = this;
    return {
      clock: process,
      random: {
        bytes: (count) => Uint8Array.from({ length: count }, () => chance.below(256)),
        seed: () => chance.below(2 ** 32),
      },
      hostname: this.name,
      rethrows: true,
      disk: () => Promise.resolve(new MountedDisk(this.disk, process)),
      links: (of) => {
        name = { node: of.nodeId, boot: of.boot, on: this.name, openedMs };
        links = new SimLinks(net, { ...of, process });
        net.isAt(process, of.address);
        return observedLinks(links, name, witness, process);
      },
      observeLog: (log) => (name === null ? log : observed(log, name, witness)),
      entrance: ({ server, logger }) => {
        if (name === null) {
          const { boot, id } = server.node.status();
          name = { node: id, boot, on: this.name, openedMs };
          net.isAt(process, address);
        }
        this.#watch(process, name, server.node);
        const peer = (end: End): boolean => links?.open(end) === true;
        const life = name;
        const listening = (): void => {
          try {
            if (this.#process === process) witness.listening?.(life, server.node.view());
          } catch (violation) {
            this.#parts.failed(violation);
          }
        };
        return new SimListener({ net, server, address, process, logger, peer, listening });
      },
      connect: (wanted) => connected(net, process, chance, wanted),
    };
  }

  #watch(process: Process, name: LifeName, node: NodeHandle): void {
    if (this.#process !== process) return;
    const { witness } = this.#parts;
    // Who waited for others, and founds now, begins again in the same process.
    this.#forget();
    const watched: Watched = { name, node, view: node.view(), statusDue: true };
    this.ids.add(name.node);
    this.folderOf = name.node;
    try {
      witness.started(name, node.status(), node.view());
    } catch (violation) {
      return this.#parts.failed(violation);
    }
    this.#watched = watched;
    const follow = (): void => {
      node.watch(everything, node.oldestRevision(), {
        event: (event) => {
          if (this.#watched === watched) witness.event(name, event);
        },
        compacted: (oldest) => {
          if (this.#watched !== watched) return;
          witness.jumped(name, oldest);
          // From inside the hub: it is asked again once it is done.
          process.soon(() => follow());
        },
      });
    };
    follow();
  }

  #logger(process: Process): Logger {
    const { world } = this.#parts;
    const say =
      (level: string): Logger['info'] =>
      (fields, message) => {
        if (this.#process !== process) return;
        if (message === 'role changed' || message === 'voters changed') {
          const watched = this.#watched;
          if (watched !== null) watched.statusDue = true;
        }
        world.say(() => `${this.name} ${level} ${message} ${JSON.stringify(fields)}`);
      };
    const logger: Logger = {
      error: say('error'),
      info: say('info'),
      debug: say('debug'),
      child: () => logger,
    };
    return logger;
  }
}
