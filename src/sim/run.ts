import type { NodeId } from '../base/index.ts';
import { askAges } from './ask-ages.ts';
import { isBlocked, isOutOfReach } from './blocked.ts';
import { doAgree } from './checkers/states.ts';
import { Cluster } from './cluster.ts';
import { addCounts, type Counts } from './coverage.ts';
import { cutHalf } from './faults/half-cut.ts';
import { checkSlowLink } from './faults/slow-links.ts';
import { carryOut } from './faults/steps.ts';
import { TotalLoss } from './faults/total-loss.ts';
import { found } from './found.ts';
import { leasesGone } from './leases-gone.ts';
import type { Machine } from './machine.ts';
import { calmSettings } from './net/network.ts';
import type { Left, Plan } from './plan.ts';
import { Process } from './process.ts';
import { replicaAddresses } from './replica-plan.ts';
import { SimReplicas } from './replicas.ts';
import { stayAlive } from './stay-alive.ts';
import { sleep, until } from './until.ts';
import { Violation } from './witness.ts';
import { endWorkload, sendClient } from './workloads/send.ts';
import type { Task, WorkloadKind, WorkloadPlan } from './workloads/tasks.ts';
import { World } from './world.ts';

/** How a run ended. */
export type Outcome = {
  readonly seed: number;
  readonly violation: { readonly checker: string; readonly message: string } | null;
  readonly happened: Readonly<Record<string, number>>;
  readonly madeUpMs: number;
  readonly actions: number;
  /** Equal for two runs of one plan by one build. */
  readonly fingerprint: string;
};

export type RunOptions = {
  /** A line for each thing that happens. */
  readonly listener?: (line: string) => void;
  /** What of the plan is left out, if anything. */
  readonly left?: Left;
};

/** No run takes longer, made-up: beyond, it is stuck. */
const runMsMax = 300_000;
/** Nor does it hold more actions. */
const actionsMax = 3_000_000;
const drainWithinMs = 30_000;
const agesEveryMs = 53;
const slowLinkEveryRuns = 13;
/**
 * Of two that run on one folder one gives way only when the other's link cannot be a dead one any more, and the other one
 * takes part only when the same is true of the first.
 */
const twinsApartMs = 16_000;
/** A client may ask each replica before it comes to a member: so long it waits for a session there. */
const replicaMs = 2750;
/** While some are half cut off, and nothing else is wrong. */
const electionsMax = 2;
/** Clients that may be killed; of the others something is wanted at the end. */
const mayDie: ReadonlySet<WorkloadKind> = new Set(['library', 'caller', 'locker']);

/**
 * One life of a cluster, in two phases: anything may happen, and everything must stay true; then a core is
 * healed, and it must go on.
 */
export class Run {
  readonly #plan: Plan;
  readonly #world: World;
  readonly #cluster: Cluster;
  readonly #replicas: SimReplicas | null;
  readonly #left: Left | null;
  #over = false;
  #failure: unknown = null;
  #clientsBusy = 0;
  #recoveredMs = 0;
  #isUnlucky = false;

  constructor(plan: Plan, options: RunOptions) {
    this.#plan = plan;
    this.#left = options.left ?? null;
    this.#world = new World(plan.seed);
    if (options.listener !== undefined) this.#world.listen(options.listener);
    this.#cluster = new Cluster(this.#world, plan, (failure) => this.fail(failure));
    this.#replicas = plan.replicas ? new SimReplicas(this.#cluster, plan.replicas) : null;
    this.#story().catch((error: unknown) => this.fail(error));
  }

  /** One action. False once it is over. To be called again when every promise has gone on. */
  step(): boolean {
    if (this.#over) return false;
    try {
      this.#cluster.observe();
      const { nowMs, happened } = this.#world;
      if (nowMs > runMsMax || happened > actionsMax) {
        throw new Violation(
          'progress',
          `still busy after ${nowMs} made-up ms, ${happened} actions`,
        );
      }
      if (!this.#world.step()) throw new Violation('progress', 'nothing happens any more');
    } catch (error) {
      this.fail(error);
    }
    return !this.#over;
  }

  outcome(): Outcome {
    const { happened, checkers, machines, net } = this.#cluster;
    const disks: Record<string, number> = {};
    for (const { disk } of machines) addCounts(disks, disk.counts);
    const failure = this.#failure;
    return {
      seed: this.#plan.seed,
      violation: failure === null ? null : describe(failure),
      happened: {
        ...checkers.counts,
        ...happened,
        ...prefixed('frames', net.counts),
        ...prefixed('disk', disks),
      },
      madeUpMs: this.#world.nowMs,
      actions: this.#world.happened,
      fingerprint: this.#world.fingerprint,
    };
  }

  /** For whoever drives the run: something went wrong that nothing in it could tell. */
  fail(failure: unknown): void {
    if (this.#over) return;
    this.#over = true;
    this.#failure = failure;
    this.#world.say(() => `!! ${describe(failure).message}`);
  }

  // --- the story --------------------------------------------------------------------------------

  async #story(): Promise<void> {
    const { shape, loss } = this.#plan;
    const { store } = this.#cluster;
    const total = loss && store && new TotalLoss(this.#cluster, loss, store);
    // Without a wait for nothing: whoever drives the run may begin at once.
    if (total) await total.prepare();
    await found(this.#cluster);
    total?.begin();
    this.#world.say(() => '-- founded');
    this.#cluster.net.settings = shape.net;
    this.#replicas?.start();
    this.#startWorkloads();
    this.#askAges();
    this.#plan.steps.forEach((step, i) => {
      if (this.#left !== null && !this.#left.steps.has(i)) return;
      this.#world.after(step.atMs, () => carryOut(this.#cluster, step));
    });
    await this.#sleep(shape.lengthMs);
    if (total) {
      await total.run(loss?.isCalm === true && (await this.#isHealed()));
      this.#over = true;
      return;
    }
    this.#cluster.calm = true;
    let core = this.#heal();
    const isAlive = await this.#progress(core);
    if (isAlive && shape.halfCut) core = await this.#rejoin(core);
    const isDrained = isAlive && (await this.#drained(core));
    this.#cluster.observe();
    this.#finish(isDrained);
    const checksSlowLink = this.#plan.seed % slowLinkEveryRuns === 3;
    if (checksSlowLink && isDrained && this.#isWhole) await checkSlowLink(this.#cluster, core);
    this.#over = true;
  }

  #isHealed(): Promise<boolean> {
    this.#cluster.calm = true;
    return this.#progress(this.#heal());
  }

  #finish(isDrained: boolean): void {
    const { checkers, oldCopies, happened } = this.#cluster;
    if (oldCopies.loss === null) {
      checkers.finish(isDrained);
      this.#cluster.history.keys.check();
    } else happened.givenUp++;
  }

  #startWorkloads(): void {
    for (const plan of this.#plan.workloads) {
      const process = new Process(this.#world);
      this.#cluster.clients.add(process);
      this.#clientsBusy++;
      let isBusy = true;
      const left = (): void => {
        if (isBusy) this.#clientsBusy--;
        isBusy = false;
      };
      sendClient(this.#cluster, plan, process, this.#tasks(plan)).then(left, (error: unknown) =>
        this.fail(error),
      );
      const { diesMs, kind } = plan;
      if (diesMs === null || !mayDie.has(kind)) continue;
      this.#world.after(diesMs, () => {
        this.#world.say(() => `-- ${plan.name} is killed`);
        this.#cluster.happened.clientsKilled++;
        endWorkload(this.#cluster, process);
        left();
      });
    }
  }

  /** From time to time, to the end. */
  #askAges(): void {
    this.#world.after(agesEveryMs, () => {
      askAges(this.#cluster);
      this.#askAges();
    });
  }

  /** Those that are left, and none once the faults are over. */
  *#tasks({ name, tasks }: WorkloadPlan): Generator<Task> {
    for (const [i, task] of tasks.entries()) {
      if (this.#cluster.calm) return;
      if (this.#left !== null && !this.#left.tasks.has(`${name}.${i}`)) continue;
      yield task;
    }
  }

  /** Everything works again, but for machines that a majority can do without. */
  #heal(): readonly Machine[] {
    const cluster = this.#cluster;
    const { world, net, machines } = cluster;
    const { shape } = this.#plan;
    const isBare = shape.bareCore && this.#isWhole;
    const spare = isBare ? this.#dispensable() : new Set<Machine>();
    world.say(() => `-- healed, without ${[...spare].map(({ name }) => name).join('') || 'none'}`);
    net.healAll();
    const isCalm = shape.halfCut && spare.size > 0;
    // Slow is allowed, but not so slow that time-outs mean nothing.
    const fair = { lossPercent: 0, repeatPercent: 0, reorderPercent: 0, tailPercent: 0 };
    net.settings = isCalm ? calmSettings : { ...shape.net, ...fair };
    const core: Machine[] = [];
    for (const machine of machines) {
      machine.heal();
      if (spare.has(machine)) {
        if (shape.halfCut) cutHalf(cluster, machine);
        else machine.retire();
        continue;
      }
      machine.disk.speed = isCalm ? { slowMs: 0.2, tailMs: 0 } : { slowMs: 4, tailMs: 50 };
      core.push(machine);
      if (machine.state === 'paused') machine.resume();
      if (this.#isForsaken(machine)) machine.kill();
      if (machine.state === 'down') cluster.start(machine);
    }
    this.#replicas?.heal();
    this.#recoveredMs = world.nowMs;
    // A change that was begun before anybody could know who went may need just those.
    const { tickMs, electionTimeoutTicks } = shape.timing;
    world.after(2.5 * electionTimeoutTicks * tickMs, () => {
      this.#isUnlucky = !this.#coreSuffices(core);
    });
    return core;
  }

  /** No member, and nobody is left where it was told that they are: an operator has to tell it anew. */
  #isForsaken({ attach, folderOf }: Machine): boolean {
    const { checkers, machines } = this.#cluster;
    if (folderOf !== null && checkers.membership.addresses.has(folderOf)) return false;
    return !machines.some(({ address }) => attach.includes(address));
  }

  /** Those that were half cut off are whole again. By now a majority may be one with them. */
  async #rejoin(core: readonly Machine[]): Promise<readonly Machine[]> {
    const { machines, net } = this.#cluster;
    if (core.length === machines.length) return core;
    await this.#steady();
    net.healAll();
    const { checkers } = this.#cluster;
    const whole: Machine[] = [];
    for (const machine of machines) {
      const isMember =
        machine.folderOf !== null && checkers.membership.addresses.has(machine.folderOf);
      if (!core.includes(machine) && !isMember) {
        machine.retire();
        continue;
      }
      whole.push(machine);
      if (machine.state === 'down') this.#cluster.start(machine);
    }
    return whole;
  }

  /**
   * Nobody who is half there keeps the others from agreeing who leads: once settled, there are no more
   * elections than a membership controller may ask for (Cloudflare 2020: six hours of them).
   */
  async #steady(): Promise<void> {
    const { tickMs, electionTimeoutTicks } = this.#plan.shape.timing;
    const timeoutMs = electionTimeoutTicks * tickMs;
    const { counts } = this.#cluster.checkers;
    await this.#sleep(8 * timeoutMs);
    const before = counts.elections;
    await this.#sleep(12 * timeoutMs);
    const elections = counts.elections - before;
    if (elections <= electionsMax) return;
    throw new Violation(
      'stability',
      `${elections} elections within ${12 * timeoutMs} ms, and ${electionsMax} are the most there may be`,
    );
  }

  /** Machines without which every membership that may be in force still has its majorities. */
  #dispensable(): Set<Machine> {
    const cluster = this.#cluster;
    const chance = this.#world.chance('core');
    const away = new Set<Machine>();
    const candidates = [...cluster.machines];
    while (candidates.length > 0) {
      const [machine] = candidates.splice(chance.below(candidates.length), 1);
      if (machine === undefined) break;
      away.add(machine);
      const gone = idsOf([...away, ...cluster.destroyed]);
      if (!cluster.checkers.cluster.hasQuorumWithout(gone)) away.delete(machine);
    }
    return away;
  }

  /** Within ten election timeouts of the healing a write is acknowledged, unless nobody could. */
  async #progress(core: readonly Machine[]): Promise<boolean> {
    const { tickMs, electionTimeoutTicks } = this.#plan.shape.timing;
    const settleMs = this.#cluster.happened.clones > 0 ? twinsApartMs : 0;
    const askingMs = this.#plan.replicas ? replicaAddresses.length * replicaMs : 0;
    const withinMs = 10 * 2 * electionTimeoutTicks * tickMs + settleMs + askingMs;
    const process = new Process(this.#world);
    const client = this.#cluster.client(process, 'progress');
    let alive = false;
    stayAlive(client, process, () => alive).then(
      () => {
        alive = true;
      },
      (error: unknown) => this.fail(error),
    );
    const who = core.map(({ name }) => name).join('');
    const { nowMs } = this.#world;
    while (!alive && this.#world.nowMs < nowMs + withinMs) {
      await this.#sleep(25);
    }
    if (!alive && this.#isExcused(core)) return false;
    if (!alive) {
      throw new Violation(
        'progress',
        `not within ${withinMs} ms: ${who} take a write after healing`,
      );
    }
    this.#world.say(
      () => `-- alive after ${(this.#world.nowMs - this.#recoveredMs).toFixed(0)} ms`,
    );
    return true;
  }

  #away(core: readonly Machine[]): Set<Machine> {
    return new Set(this.#cluster.machines.filter((machine) => !core.includes(machine)));
  }

  /** Nobody could go on: see docs/internals/simulator.md. */
  #isExcused(core: readonly Machine[]): boolean {
    const haveForgotten = this.#cluster.happened.oldCopies > 0;
    const isLost = this.#cluster.isLost(this.#away(core)) || isBlocked(core, haveForgotten);
    if (!this.#isUnlucky && !isLost) return false;
    this.#world.say(() => '-- the quorum is lost for good');
    this.#cluster.happened.excused++;
    return true;
  }

  #coreSuffices(core: readonly Machine[]): boolean {
    return this.#cluster.checkers.cluster.hasQuorumWithout(idsOf(this.#away(core)));
  }

  async #drained(core: readonly Machine[]): Promise<boolean> {
    try {
      await this.#drain(core);
      return true;
    } catch (error) {
      if (error instanceof Violation && this.#isExcused(core)) return false;
      throw error;
    }
  }

  /** What was asked is answered, watches are where the tree is, and all that run agree. */
  async #drain(all: readonly Machine[]): Promise<void> {
    const cluster = this.#cluster;
    const hasClones = cluster.happened.clones > 0;
    const core = hasClones ? all.filter((one) => !isOutOfReach(one, all)) : all;
    await this.#until(() => this.#clientsBusy === 0, 'clients are answered', drainWithinMs);
    const isLevel = (): boolean => {
      let applied = -1;
      for (const { node, isUp } of core) {
        if (!isUp || node === null) return false;
        const { appliedIndex } = node.view();
        if (applied === -1) applied = appliedIndex;
        if (applied !== appliedIndex) return false;
      }
      return true;
    };
    await this.#until(isLevel, 'all nodes have applied the same', drainWithinMs);
    if (!this.#isWhole) {
      // Some may have applied what is not committed any more, until digests are compared. Without a majority that holds
      // the same nobody can know who is right.
      const nodes = () => core.flatMap(({ node }) => node ?? []);
      const isSame = (): boolean =>
        doAgree(nodes()) || nodes().some((node) => node.status().digests.dispute !== null);
      return this.#until(isSame, 'all nodes hold the same', drainWithinMs);
    }
    await this.#replicas?.level(core);
    await leasesGone(cluster, core);
    const { checkers } = cluster;
    const isTold = (): boolean => !this.#isWhole || checkers.watchesDrained();
    await this.#until(isTold, 'watches were told of all', drainWithinMs);
  }

  /** Nothing was lost that could not be helped. */
  get #isWhole(): boolean {
    return this.#cluster.oldCopies.loss === null;
  }

  #sleep(ms: number): Promise<void> {
    return sleep(this.#world, ms);
  }

  #until(condition: () => boolean, what: string, withinMs: number): Promise<void> {
    return until(this.#world, condition, what, withinMs);
  }
}

const idsOf = (machines: Iterable<Machine>): ReadonlySet<NodeId> =>
  new Set([...machines].flatMap(({ ids }) => [...ids]));

function describe(failure: unknown): { checker: string; message: string } {
  if (failure instanceof Violation) return { checker: failure.checker, message: failure.message };
  const name = failure instanceof Error ? failure.name : 'thrown';
  const text = failure instanceof Error ? (failure.stack ?? failure.message) : String(failure);
  return { checker: name, message: text };
}

const prefixed = (prefix: string, counts: Counts): Counts =>
  Object.fromEntries(Object.entries(counts).map(([name, count]) => [`${prefix}.${name}`, count]));
