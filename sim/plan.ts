// The plan of a run, drawn from its seed in advance. Delays, losses and election timing come from
// separate PRNGs, so omitting a step leaves the rest unchanged.
import { createPrng, type Prng } from '../src/base/index.ts';
import type { Timing } from '../src/server/node/index.ts';
import type { ValueOptions } from '../src/server/values/index.ts';
import type { DiskSpeed } from './disk/disk.ts';
import { type EtcdPlan, withEtcd } from './etcd/plan.ts';
import { drawLossPlan, type LossPlan } from './faults/loss.ts';
import type { NetSettings } from './net/network.ts';
import type { ClockPace } from './process.ts';
import { drawReplicaPlan, type ReplicaPlan } from './replica-plan.ts';
import { drawWeighted, type NamesOf, type Weights } from './weights.ts';
import {
  drawExpiryTasks,
  drawKeyTasks,
  drawTasks,
  type WorkloadKind,
  type WorkloadPlan,
} from './workloads/tasks.ts';

/**
 * Groups of faults. Each run uses a random subset, so that every group is also tested without the
 * others.
 */
const groups = [
  { crash: 4, terminate: 1 },
  { powerCut: 3, blackout: 1 },
  { pause: 3, freeze: 1, jumpClock: 1 },
  { partition: 4, heal: 2, clog: 1 },
  { reset: 3, resetClients: 1, flood: 2 },
  { failWrite: 1, failSync: 2, failRead: 1, full: 1 },
  {
    ...{ rot: 3, rotTail: 3, loseSector: 2, misdirect: 1, loseName: 1, truncateSnapshot: 1 },
    ...{ loseDataDirectory: 1, crash: 3 },
  },
  { silence: 2, attach: 2, addSlot: 1, emptySlot: 1, deleteSlot: 1, nameSlot: 1, scribble: 1 },
  { promote: 2, demote: 2, remove: 1, replace: 2, transfer: 2, cutOff: 2, attach: 1 },
  { lastHolder: 3 },
] as const;

/** The faults and operator actions of a plan. docs/internals/simulator.md describes each. */
export type StepKind =
  | NamesOf<(typeof groups)[number]>
  | 'move'
  | 'finishUpgrade'
  | 'wrongWallClock'
  | 'throttle'
  | 'quota'
  | 'directoryQuota'
  | 'rotValues'
  | 'crashInCleaning'
  | 'overrule'
  | 'oldCopy'
  | 'oldCopies'
  | 'clone'
  | 'staleQuorum';

/** One action on the cluster, `atMs` after the bootstrap. */
export type PlanStep = {
  readonly kind: StepKind;
  readonly atMs: number;
  /** Selects the affected machine: see `SimCluster.pickVictim`. */
  readonly who: number;
  readonly choice: number;
  /** The duration, for steps that have one. */
  readonly forMs: number;
};

/** The parameters of a run. */
export type RunShape = {
  readonly voters: number;
  readonly spares: number;
  readonly timing: Timing;
  /** The value of the `--member-timeout` flag. 0 disables it. */
  readonly silenceMs: number;
  readonly minVoters: number;
  readonly smallLogs: boolean;
  /** `null` selects the defaults, with which all values stay in memory. */
  readonly values: ValueOptions | null;
  readonly historyRevisions: number;
  /** How long events are retained after their state is no longer readable. */
  readonly eventSeconds: number;
  readonly net: NetSettings;
  readonly disks: readonly DiskSpeed[];
  readonly paces: readonly ClockPace[];
  /** The index of the machine whose disk may lose durable data, if any. */
  readonly bad: number | null;
  readonly lengthMs: number;
  /** If true, only a bare majority of the machines is healed when the fault phase ends. */
  readonly bareCore: boolean;
  /** If true, the machines that are not healed keep running for a while, partly partitioned. */
  readonly halfCut: boolean;
};

export type Plan = {
  readonly seed: number;
  readonly shape: RunShape;
  readonly steps: readonly PlanStep[];
  readonly workloads: readonly WorkloadPlan[];
  /** If present, the cluster has a backup and loses all machines at the end. */
  readonly loss?: LossPlan;
  /** If present, the run has replicas, which follow the log without being members. */
  readonly replicas?: ReplicaPlan;
  /** If present, all nodes serve the etcd API. */
  readonly etcd?: EtcdPlan;
  /** If true, operators change the members through the etcd API. */
  readonly hasMemberCalls?: boolean;
  /** If true, machines are rolled back to copies of their data directories. */
  readonly hasOldCopies?: boolean;
  /** If true, clients write files with a time to live, and one machine may have wrong clocks. */
  readonly hasExpiry?: boolean;
  /** If true, the cluster starts as those of `doozer-etcd` do. */
  readonly hasInitialMembers?: boolean;
};

/** Optional features of a run. */
export type PlanFeatures = {
  /** Rolls machines back to outdated copies of their data directories. */
  readonly oldCopies?: boolean;
  /** Loses all machines and restores the cluster from a backup. */
  readonly backup?: boolean;
  /**
   * Always adds replicas, which follow members or each other and serve clients. Otherwise only some
   * runs have them.
   */
  readonly replicas?: boolean;
  /** Replaces most clients with etcd clients. */
  readonly etcd?: boolean;
  /** With `etcd`, always adds member calls. Otherwise only some runs have them. */
  readonly members?: boolean;
  /** Adds workers that share a job. */
  readonly shards?: boolean;
  /** Replaces the clients with the workers of a queue. One of them, or one node, may have a wrong clock. */
  readonly queues?: boolean;
  /** Adds clients that write files with a time to live, downtime and wrong clocks. Half of these runs start before `finish-upgrade`. */
  readonly expiry?: boolean;
};

/**
 * The part of a plan that is executed, for the shrinker. Items are indexes into `steps` and into
 * each workload's tasks.
 */
export type PlanSubset = {
  readonly steps: ReadonlySet<number>;
  readonly tasks: ReadonlySet<string>;
};

export const machinesMax = 9;

const coarse: Timing = { tickMs: 50, heartbeatTicks: 2, electionTimeoutTicks: 10 };
const usual: Timing = { tickMs: 10, heartbeatTicks: 10, electionTimeoutTicks: 50 };
const dayMs = 86_400_000;

export function drawPlan(
  seed: number,
  {
    oldCopies = false,
    backup = false,
    replicas = false,
    etcd = false,
    members = false,
    shards = false,
    queues = false,
    expiry = false,
  }: PlanFeatures = {},
): Plan {
  const prng = createPrng(seed);
  const shape = queues ? toQueueShape(drawShape(prng, seed)) : drawShape(prng, seed);
  const steps = [
    ...drawSteps(prng, shape),
    ...drawMoves(seed, shape),
    ...drawOverrule(seed, shape),
    ...drawThrottles(seed, shape),
    ...drawQuotas(seed, shape),
    ...drawValueFaults(seed, shape),
    ...drawDirectoryQuotas(seed, shape),
    ...(expiry ? [...drawUpgrade(seed, shape), ...drawDowntime(seed, shape)] : []),
    ...(queues && seed % 3 === 2 ? drawDowntime(seed, shape) : []),
  ];
  const usualWorkloads = [
    ...drawWorkloads(prng, shape),
    ...drawLockers(seed, shape),
    ...(expiry ? drawExpiringWriters(seed, shape) : drawKeyTakers(seed, shape)),
    ...(shards ? drawSharers(seed, shape) : []),
  ];
  const workloads = queues ? drawQueuers(seed, shape) : usualWorkloads;
  const native = { seed, shape, steps, workloads, ...(expiry && { hasExpiry: true }) };
  const plan = etcd ? withEtcd(native) : native;
  if (backup) return withLoss(plan);
  if (oldCopies) return withOldCopies(plan);
  const hasReplicas = replicas || (seed % 4 === 0 && !queues);
  return {
    ...plan,
    ...(hasReplicas && { replicas: drawReplicaPlan(seed, shape.lengthMs) }),
    ...(etcd && (members || seed % 11 < 4) && { hasMemberCalls: true }),
    ...(members && shape.voters >= 3 && shape.spares === 0 && { hasInitialMembers: true }),
  };
}

function drawShape(prng: Prng, seed: number): RunShape {
  const { below } = prng;
  const oneIn = (n: number): boolean => below(n) === 0;
  const pick = <T>(...values: T[]): T => values[below(values.length)] as T;
  const voters = pick(1, 2, 3, 3, 3, 3, 3, 4, 5, 5);
  const silenceMs = pick(0, 0, 1500, 2500, 4000);
  return {
    voters,
    spares: pick(0, 0, 0, 1, 1, 2),
    timing: oneIn(10) ? usual : coarse,
    silenceMs,
    minVoters: pick(2, 2, 3),
    smallLogs: oneIn(2),
    values: drawValueOptions(seed),
    historyRevisions: pick(20, 100, 2000),
    eventSeconds: [0, 2, 20][seed % 3] ?? 0,
    net: drawNet(prng),
    disks: Array.from({ length: machinesMax }, () => drawDisk(prng)),
    paces: Array.from({ length: machinesMax }, () => drawPace(prng)),
    bad: voters >= 3 && oneIn(2) ? below(voters) : null,
    lengthMs: pick(1000, 2000, 3000, 6000),
    bareCore: oneIn(2),
    halfCut: oneIn(8),
  };
}

/** A queue is the work of its clients, so a small cluster leaves most of a run's time to them. */
const toQueueShape = (shape: RunShape): RunShape => ({
  ...shape,
  ...{ voters: shape.voters === 3 ? 3 : 1, spares: 0, bad: null, halfCut: false },
  ...{ timing: coarse, silenceMs: 0, smallLogs: false, values: null, lengthMs: 4000 },
});

/** Returns sizes at which a run's few small values are evicted and cleaned, for half of the seeds. */
function drawValueOptions(seed: number): ValueOptions | null {
  const { below } = createPrng(seed ^ 0x7a1e5);
  const pick = (...choices: number[]): number => choices[below(choices.length)] as number;
  if (below(2) === 0) return null;
  return {
    valueCacheBytes: pick(0, 200, 1000),
    diskValueBytesMin: pick(1, 1, 5),
    valueFileBytesMin: pick(40, 200, 2000),
    valueScrubIntervalMs: pick(500, 600_000),
  };
}

function drawNet({ below }: Prng): NetSettings {
  const bad = below(3);
  return {
    delayMs: 0.1 + below(10) / 10,
    delayMeanMs: [0.5, 2, 15][below(3)] ?? 1,
    tailPercent: bad === 0 ? 0 : below(4),
    tailMs: [20, 200, 900][below(3)] ?? 20,
    lossPercent: bad === 0 ? 0 : ([0, 1, 5, 20][below(4)] ?? 0),
    repeatPercent: bad === 0 ? 0 : ([0, 1, 5, 20][below(4)] ?? 0),
    reorderPercent: bad === 0 ? 0 : ([0, 1, 5, 20][below(4)] ?? 0),
    linkFramesMax: [4, 20, 200][below(3)] ?? 20,
  };
}

function drawDisk({ below }: Prng): DiskSpeed {
  return {
    slowMs: [0, 0, 0.5, 4, 30][below(5)] ?? 0,
    tailMs: [0, 0, 50, 400][below(4)] ?? 0,
  };
}

function drawPace({ below }: Prng): ClockPace {
  return {
    startMs: below(2) === 0 ? below(1000) : below(30) * dayMs,
    rate: below(3) === 0 ? 0.8 + below(41) / 100 : 1,
    pollMs: below(6) === 0 ? below(15) / 10 : 0,
  };
}

// Steps

function drawSteps(prng: Prng, shape: RunShape): PlanStep[] {
  const { below } = prng;
  let enabledGroups: readonly Weights<StepKind>[] = [];
  while (enabledGroups.length === 0) enabledGroups = groups.filter(() => below(2) === 0);
  const meanMs = [120, 300, 800][below(3)] ?? 300;
  const steps: PlanStep[] = [];
  for (let atMs = below(meanMs); atMs < shape.lengthMs; atMs += 1 + below(2 * meanMs)) {
    const kind = drawWeighted(enabledGroups, prng);
    steps.push(stepAt(prng, atMs, kind, cuts.has(kind) ? drawCut(below) : drawLength(below)));
  }
  return steps;
}

const stepAt = ({ below }: Prng, atMs: number, kind: StepKind, forMs: number): PlanStep => ({
  kind,
  atMs,
  who: below(2 ** 20),
  choice: below(2 ** 30),
  forMs,
});

/**
 * Steps that separate a leader from its peers. They are most useful if the peers have time to elect
 * a new leader.
 */
const cuts: ReadonlySet<StepKind> = new Set(['partition', 'cutOff', 'pause']);

/** Draws the duration of such a step. Half of them last about one to three elections. */
const drawCut = (below: Prng['below']): number =>
  below(2) === 0 ? drawLength(below) : 700 + below(2300);

/** Moves machines to new addresses in some runs. Uses a separate PRNG. */
function drawMoves(seed: number, { lengthMs }: RunShape): PlanStep[] {
  const prng = createPrng(seed ^ 0x30fe5);
  const { below } = prng;
  if (below(4) > 0) return [];
  return Array.from({ length: 1 + below(2) }, () =>
    stepAt(prng, below(lengthMs), 'move', below(800)),
  );
}

/** Tries three times to finish an upgrade, in half of the runs. */
function drawUpgrade(seed: number, { lengthMs }: RunShape): PlanStep[] {
  const prng = createPrng(seed ^ 0x9f1a1);
  if (prng.below(2) === 0) return [];
  return [1, 2, 3].map(() => stepAt(prng, prng.below(lengthMs), 'finishUpgrade', 0));
}

/** Stops all machines in half of the runs. A wall clock may be wrong at either end of that, or throughout. */
function drawDowntime(seed: number, { lengthMs }: RunShape): PlanStep[] {
  const prng = createPrng(seed ^ 0xd0e71);
  const { below } = prng;
  const wrongClocks = Array.from({ length: below(3) }, () =>
    stepAt(prng, below(lengthMs), 'wrongWallClock', below(3000)),
  );
  return [
    ...wrongClocks,
    ...(below(2) === 0 ? [stepAt(prng, below(lengthMs), 'blackout', below(1500))] : []),
  ];
}

/** These take the numbers of the key takers. */
function drawExpiringWriters(seed: number, { lengthMs }: RunShape): WorkloadPlan[] {
  const prng = createPrng(seed ^ 0xe7b1e);
  return (['library', 'caller', 'caller'] as const).map((kind, i) => ({
    name: `${kind.charAt(0)}${12 + i}`,
    kind,
    seed: prng.below(2 ** 30),
    tasks: drawExpiryTasks(prng, 30, Math.ceil(lengthMs / 40)),
    killedAfterMs: null,
    waitMaxMs: 5500,
    sessionLengthMs: 4000,
  }));
}

/** Exceeds a machine's memory quota for a while in some runs. Uses a separate PRNG. */
function drawQuotas(seed: number, { lengthMs }: RunShape): PlanStep[] {
  const prng = createPrng(seed ^ 0x9007a);
  const { below } = prng;
  return below(5) > 0 ? [] : [stepAt(prng, below(lengthMs), 'quota', 200 + below(2500))];
}

/** Changes the quotas of directories in some runs. Uses a separate PRNG. */
function drawDirectoryQuotas(seed: number, { lengthMs }: RunShape): PlanStep[] {
  const prng = createPrng(seed ^ 0xd190a);
  const { below } = prng;
  if (seed % 7 > 1) return [];
  // Half of the steps come early, so that their quotas meet many writes.
  return Array.from({ length: 4 + below(9) }, (_, i) =>
    stepAt(prng, below(i % 2 === 0 ? 300 : lengthMs), 'directoryQuota', 0),
  );
}

/** Adds faults for the value files to the runs that have some. Uses a separate PRNG. */
function drawValueFaults(seed: number, { bad, lengthMs, values }: RunShape): PlanStep[] {
  const prng = createPrng(seed ^ 0x7a1fa);
  const { below } = prng;
  if (values === null) return [];
  const steps = Array.from({ length: below(4) }, () => {
    const kind = drawWeighted([{ crashInCleaning: 2, full: 1 }], prng);
    const step = stepAt(prng, below(lengthMs), kind, below(800));
    // For a full disk, `choice` is the free space, which the small values must exhaust.
    return kind === 'full' ? { ...step, choice: below(50) } : step;
  });
  if (bad === null) return steps;
  // The first files take a while to become durable.
  return [
    ...steps,
    ...[0.4, 0.6, 0.9].map((share) => stepAt(prng, share * lengthMs, 'rotValues', 0)),
  ];
}

/** Limits a machine's bandwidth for a while in some runs. Uses a separate PRNG. */
function drawThrottles(seed: number, { lengthMs }: RunShape): PlanStep[] {
  const prng = createPrng(seed ^ 0x510e11);
  const { below } = prng;
  return below(5) > 0 ? [] : [stepAt(prng, below(lengthMs), 'throttle', 200 + below(2500))];
}

/**
 * Adds an `overrule` step, in which a leader replaces another node's log tail, to some runs that
 * have a corruptible disk and time for three elections. Uses a separate PRNG.
 */
function drawOverrule(seed: number, { voters, bad, lengthMs }: RunShape): PlanStep[] {
  const prng = createPrng(seed ^ 0x0f416e8);
  if (voters !== 3 || bad === null || lengthMs < 3000 || prng.below(2) > 0) return [];
  return [stepAt(prng, prng.below(1000), 'overrule', 0)];
}

/** A run length that leaves time to detect a rollback to a copy taken from a running node. */
const longRunMs = 30_000;

/** The three phases of the step `staleQuorum` must each outlast a start and an election. */
const staleQuorumMs = 10_500;

/**
 * Adds rollback steps, from a separate PRNG. Disk corruption is disabled, because tracking which
 * node holds which data is hard enough without it.
 */
function withOldCopies(plan: Plan): Plan {
  const { seed, shape, steps } = plan;
  const prng = createPrng(seed ^ 0x0c0b1e5);
  const { below } = prng;
  const lengthMs = below(4) === 0 ? longRunMs : shape.lengthMs;
  const copies = Array.from({ length: 1 + below(3) }, () => {
    const atMs = below(Math.ceil(lengthMs / 2));
    const kind = drawWeighted([{ oldCopy: 3, oldCopies: 1, clone: 1 }], prng);
    return stepAt(prng, atMs, kind, below(lengthMs - atMs));
  });
  const stale = below(3) === 0 ? [stepAt(prng, below(1000), 'staleQuorum', staleQuorumMs)] : [];
  return {
    ...plan,
    hasOldCopies: true,
    shape: { ...shape, bad: null, lengthMs: Math.max(lengthMs, stale.length * staleQuorumMs) },
    steps: [...steps, ...copies, ...stale],
  };
}

/** Draws a fault duration. Most are short, some outlast an election, and a few outlast ten. */
function drawLength(below: Prng['below']): number {
  const kind = below(10);
  if (kind < 4) return below(60);
  if (kind < 8) return below(800);
  if (kind < 9) return below(2500);
  return below(8000);
}

/** The chance, in percent, that each kind of client uses features beyond the legacy protocol. */
const nativePercents: Readonly<Partial<Record<WorkloadKind, number>>> = {
  library: 60,
  caller: 100,
};

function drawWorkloads({ below }: Prng, shape: RunShape): WorkloadPlan[] {
  const kinds: WorkloadKind[] = ['library'];
  for (let i = below(3); i > 0; i--) kinds.push('library');
  for (let i = below(2) === 0 ? 0 : 1 + below(2); i > 0; i--) kinds.push('caller');
  for (let i = below(3); i > 0; i--) kinds.push('doozer');
  for (let i = below(3); i > 0; i--) kinds.push('watcher');
  if (below(2) === 0) kinds.push('follower');
  const meanPauseMs = [5, 30, 100][below(3)] ?? 30;
  const count = Math.min(60, Math.ceil(shape.lengthMs / (meanPauseMs + 20)));
  return kinds.map((kind, i) => {
    const seed = below(2 ** 30);
    const tasks = kind === 'watcher' || kind === 'follower' ? 0 : count;
    return {
      name: `${kind.charAt(0)}${i}`,
      kind,
      seed,
      tasks: drawTasks(createPrng(seed), tasks, meanPauseMs, nativePercents[kind] ?? 0),
      killedAfterMs: below(6) === 0 ? below(shape.lengthMs) : null,
      waitMaxMs: below(3) === 0 ? 20_000 : 5500,
      sessionLengthMs: [1000, 1500, 4000, 30_000, 30_000, null][below(6)] ?? null,
    };
  });
}

/** Adds lock clients to some runs. Uses a separate PRNG, so the rest of the plan is unaffected. */
function drawLockers(seed: number, shape: RunShape): WorkloadPlan[] {
  const { below } = createPrng(seed ^ 0x6b6b6b6b);
  if (below(3) === 0) return [];
  return Array.from({ length: 2 + below(2) }, (_, i) => ({
    name: `k${i}`,
    kind: 'locker',
    seed: below(2 ** 30),
    tasks: [],
    killedAfterMs: below(6) === 0 ? below(shape.lengthMs) : null,
    waitMaxMs: 5500,
    sessionLengthMs: [1500, 30_000, 30_000, null][below(4)] ?? null,
  }));
}

/** The second survives, so that the queue can become empty. */
function drawQueuers(seed: number, shape: RunShape): WorkloadPlan[] {
  const { below } = createPrng(seed ^ 0x90e0e5);
  return Array.from({ length: 2 + below(2) }, (_, i) => ({
    name: `q${i}`,
    kind: 'queuer',
    seed: below(2 ** 30),
    tasks: [],
    killedAfterMs: i !== 1 && below(2) === 0 ? below(shape.lengthMs) : null,
    waitMaxMs: 5500,
    sessionLengthMs: [1500, 30_000, 30_000, null][below(4)] ?? null,
  }));
}

function drawSharers(seed: number, shape: RunShape): WorkloadPlan[] {
  const { below } = createPrng(seed ^ 0x54a2d5);
  return Array.from({ length: 2 + below(3) }, (_, i) => ({
    name: `s${i}`,
    kind: 'sharer',
    seed: below(2 ** 30),
    tasks: [],
    killedAfterMs: below(4) === 0 ? below(shape.lengthMs) : null,
    waitMaxMs: 5500,
    sessionLengthMs: [1500, 30_000, 30_000, null][below(4)] ?? null,
  }));
}

/**
 * Adds clients that request unique keys to some runs. They use the library or manage their own
 * sessions. Uses a separate PRNG.
 */
function drawKeyTakers(seed: number, shape: RunShape): WorkloadPlan[] {
  const prng = createPrng(seed ^ 0x6e7e51);
  const { below } = prng;
  return Array.from({ length: below(4) }, (_, i) => {
    const kind = below(2) === 0 ? 'library' : 'caller';
    return {
      // Number them after all other workloads.
      name: `${kind.charAt(0)}${12 + i}`,
      kind,
      seed: below(2 ** 30),
      tasks: drawKeyTasks(prng, Math.min(40, Math.ceil(shape.lengthMs / 50)), 30),
      killedAfterMs: below(6) === 0 ? below(shape.lengthMs) : null,
      waitMaxMs: 5500,
      sessionLengthMs: [1000, 4000, 30_000][below(3)] ?? 30_000,
    };
  });
}

/**
 * Adds the loss of all machines to a plan. Disables other lasting faults, so that until then every
 * machine restarts with its data and at its old address.
 */
function withLoss(plan: Plan): Plan {
  const { seed, shape, steps } = plan;
  return {
    ...plan,
    shape: { ...shape, bad: null, bareCore: false, halfCut: false },
    steps: steps.filter(({ kind }) => !['move', 'overrule', 'wrongWallClock'].includes(kind)),
    loss: drawLossPlan(seed, shape),
  };
}
