// The tasks of the clients. They are drawn individually before the run, so that the shrinker can
// omit any of them.
import type { Prng } from '../../src/base/index.ts';
import { drawWeighted, type NamesOf, type Weights } from '../weights.ts';

/** The request mixes that a client can get, as a weight for each verb. */
const legacyMixes = [
  {
    create: 4,
    overwrite: 3,
    exchange: 3,
    delete: 1,
    nop: 1,
    get: 4,
    getAt: 1,
    stat: 1,
    list: 1,
    walk: 1,
    rev: 2,
    wait: 1,
  },
  { create: 10, get: 1 },
  { exchange: 6, overwrite: 2, get: 4, delete: 2 },
  { get: 6, rev: 3, stat: 1, walk: 1, create: 2 },
] as const;

/** Request mixes that go beyond the legacy protocol. */
const nativeMixes = [
  { transact: 5, get: 2, overwrite: 2, near: 1, grant: 1 },
  { count: 5, sequence: 3, exchange: 2, get: 1, rev: 1 },
  { leased: 6, grant: 1, renew: 2, revoke: 1, sequence: 2, near: 1 },
  { grant: 3, renew: 3, leased: 1, near: 1 },
  { lock: 10, grant: 1, renew: 1, revoke: 1, get: 1 },
  { near: 4, create: 2, transact: 2, overwrite: 2, rev: 1, list: 1 },
] as const;

/** The mix for clients that only take keys. */
const keyMix = { keys: 1 } as const;

const expiryMix = { expiring: 6, near: 1 } as const;

export type TaskVerb = NamesOf<
  (typeof legacyMixes | typeof nativeMixes)[number] | typeof keyMix | typeof expiryMix
>;

/** One request. The meaning of `randomChoice` depends on the verb. */
export type Task = {
  readonly verb: TaskVerb;
  /** The delay before the request, in simulated ms. */
  readonly delayBeforeMs: number;
  readonly randomChoice: number;
  /** Bytes added to a body. */
  readonly paddingBytes: number;
  /** The timeout, or `null` to wait for the response. */
  readonly waitMaxMs: number | null;
};

/** Disconnects a client for `forMs`, starting `afterMs` after it sent a request. */
export type Disconnection = { readonly afterMs: number; readonly forMs: number };

/**
 * Decides whether the client is disconnected while this request is in flight. The outage is either
 * brief, so that the response is lost and the request retried, or longer than a short session or
 * lease.
 */
export function getDisconnection({ randomChoice }: Task): Disconnection | null {
  const n = randomChoice >>> 17;
  if (n % 24 !== 0) return null;
  const m = Math.floor(n / 24);
  return {
    afterMs: m % 12,
    forMs: m % 5 < 2 ? 1000 + 3 * (randomChoice % 800) : randomChoice % 900,
  };
}

export type WorkloadKind =
  | 'library'
  | 'caller'
  | 'doozer'
  | 'watcher'
  | 'follower'
  | 'locker'
  | 'sharer'
  | 'queuer'
  | 'etcdKv'
  | 'etcdLeases'
  | 'etcdWatcher';

export type WorkloadPlan = {
  readonly name: string;
  readonly kind: WorkloadKind;
  readonly seed: number;
  readonly tasks: readonly Task[];
  /** The time after which the process is killed, or `null` to let it finish. */
  readonly killedAfterMs: number | null;
  /** The lease length of its session, or `null` for no session. */
  readonly sessionLengthMs: number | null;
  /** The library's request timeout, unless the task overrides it. */
  readonly waitMaxMs: number;
};

/** @param nativePercent  the chance, in percent, of a mix that goes beyond the legacy protocol. */
export function drawTasks(
  prng: Prng,
  count: number,
  meanPauseMs: number,
  nativePercent: number,
): Task[] {
  const offered = prng.below(100) < nativePercent ? nativeMixes : legacyMixes;
  const mix = offered[prng.below(offered.length)] as Weights<TaskVerb>;
  return drawWith(mix, prng, count, meanPauseMs);
}

export const drawKeyTasks = (prng: Prng, count: number, meanPauseMs: number): Task[] =>
  drawWith(keyMix, prng, count, meanPauseMs);

/** A write that needs the upgrade is retried until its timeout, so each has one. */
export const drawExpiryTasks = (prng: Prng, count: number, meanPauseMs: number): Task[] =>
  drawWith(expiryMix, prng, count, meanPauseMs).map((task) => ({
    ...task,
    waitMaxMs: task.waitMaxMs ?? 500,
  }));

function drawWith(mix: Weights<TaskVerb>, prng: Prng, count: number, meanPauseMs: number): Task[] {
  const bulkMax = prng.below(3) === 0 ? 2000 : 60;
  const tasks: Task[] = [];
  for (let i = 0; i < count; i++) {
    tasks.push({
      verb: drawWeighted([mix], prng),
      delayBeforeMs: prng.below(2 * meanPauseMs + 1),
      randomChoice: prng.below(2 ** 30),
      paddingBytes: prng.below(4) === 0 ? prng.below(bulkMax) : 0,
      waitMaxMs: prng.below(12) === 0 ? 1 + prng.below(400) : null,
    });
  }
  return tasks;
}
