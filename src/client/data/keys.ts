// Unique keys of one space, reserved in batches and handed out one at a time.
import {
  ClusterError,
  createKeyGetter,
  type KeyForm,
  type KeySet,
  keyForms,
  limits,
} from '../../base/index.ts';
import { offAbort, onAbort } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { CallOptions, WaitOptions } from '../common/index.ts';
import { bindMethods, callRules, captureOptions, checkString, keysRules } from '../common/index.ts';
import type { Requests } from '../transport/index.ts';
import { withTimeout } from '../transport/index.ts';

/** The type of the keys of a form: a string for `uuid`, otherwise a number. */
export type KeyOf<Form extends KeyForm> = Form extends 'uuid' ? string : number;

/** The form of a key space, and the settings for a new one. */
export type KeysOptions<Form extends KeyForm = KeyForm> = {
  /** Defaults to the form of the existing space, or to `uuid` for a new one. */
  readonly form?: Form;
  /** The first number of a new `short` space. Defaults to 1. */
  readonly start?: number;
  /** How many numbers a `short` space skips after a restore. Defaults to 10,000. */
  readonly skip?: number;
};

/** Prefetched keys should last this long, which is longer than an election or a failover. */
const prefetchMs = 10_000;
const prefetchMin = 100;
/** The delay before prefetching again after a failed request. */
const prefetchBackoffMs = 1000;

type KeyWaiter<Key> = {
  readonly count: number;
  readonly resolve: (keys: Key[]) => void;
  readonly reject: (error: unknown) => void;
};
type KeyBatch<Key> = {
  readonly keyAt: (place: number) => Key;
  readonly count: number;
  nextIndex: number;
};

/** Reserves `count` keys. If `begin` is given, the space continues from there. */
type ReserveKeys = (count: number, begin: number | null, options?: CallOptions) => Promise<KeySet>;

/**
 * A generator of unique keys in one space. Each generator returns its keys in increasing order.
 *
 * Keys of the forms `uuid` and `number` are prefetched in batches that grow with the rate of use;
 * keys that are unused when the process exits are skipped. `short` keys are reserved on demand.
 */
export class Keys<Key extends string | number = string | number> {
  readonly #clock: Clock;
  readonly #reserve: ReserveKeys;
  readonly #batches: KeyBatch<Key>[] = [];
  /** The number of unused keys in all batches. */
  #availableCount = 0;
  /** The next batch is prefetched when fewer keys than this remain. */
  #lowWatermark = 0;
  readonly #waiters: KeyWaiter<Key>[] = [];
  #isRefilling = false;
  /** `null` until the first response. */
  #form: KeyForm | null = null;
  #issuedSinceRefill = 0;
  #refilledAtMs = 0;
  #prefetchBackoffUntilMs = 0;

  constructor(clock: Clock, reserve: ReserveKeys) {
    this.#clock = clock;
    this.#reserve = reserve;
    bindMethods(this);
  }

  /**
   * Returns the next key: immediately if one is prefetched, otherwise after a request to the
   * cluster.
   *
   * @throws ERR_BAD_ARGUMENT, with advice, if the form differs, the name is invalid, or the space
   * is exhausted or on hold; ERR_ACCESS_DENIED. After ERR_OUTCOME_UNKNOWN or a temporary error it
   * is safe to retry, because no key is issued twice.
   */
  async next(options?: WaitOptions): Promise<Key> {
    const bounds = options === undefined ? undefined : captureOptions(options, callRules);
    if (this.#availableCount > 0 && this.#waiters.length === 0) return this.#issueKey();
    const [key] = await this.take(1, bounds);
    return key as Key;
  }

  /**
   * Returns the next `count` keys, at most 1,000,000.
   *
   * @throws The same errors as `next`.
   */
  async take(count: number, options: WaitOptions = {}): Promise<Key[]> {
    return withTimeout(
      this.#clock,
      'Cannot get keys',
      captureOptions(options, callRules),
      ({ signal }) => this.#take(count, signal),
    );
  }

  async #take(count: number, signal: AbortSignal | undefined): Promise<Key[]> {
    const { keysPerSetMax: max } = limits;
    if (!(Number.isSafeInteger(count) && count >= 1 && count <= max)) {
      throw new RangeError(`The count must be from 1 to ${max}, not ${count}`);
    }
    let abort = (): void => undefined;
    try {
      return await new Promise<Key[]>((resolve, reject) => {
        const waiter = { count, resolve, reject };
        abort = () => {
          const at = this.#waiters.indexOf(waiter);
          if (at !== -1) this.#waiters.splice(at, 1);
          const details = { cause: signal?.reason, effect: 'none' } as const;
          reject(new ClusterError('ERR_CANCELLED', 'Cannot get keys: cancelled', details));
        };
        if (signal?.aborted === true) return abort();
        onAbort(signal, abort);
        this.#waiters.push(waiter);
        this.#serveWaiters();
      });
    } finally {
      offAbort(signal, abort);
    }
  }

  /**
   * Makes a `short` space continue at the number `at`, or a `number` space in the epoch `at`. A
   * space never moves back below keys that it has issued. Intended for operators, mainly in a
   * cluster that was started from a copy.
   *
   * @throws The same errors as `next`.
   */
  async begin(at: number, options?: CallOptions): Promise<void> {
    await this.#reserve(0, at, captureOptions(options, callRules));
    this.#batches.length = 0;
    this.#availableCount = 0;
  }

  #issueKey(): Key {
    const batch = this.#batches[0] as KeyBatch<Key>;
    const key = batch.keyAt(batch.nextIndex++);
    if (batch.nextIndex === batch.count) this.#batches.shift();
    this.#availableCount -= 1;
    this.#issuedSinceRefill += 1;
    if (this.#availableCount < this.#lowWatermark && !this.#isRefilling) this.#refill(0);
    return key;
  }

  /** Serves the waiters in arrival order. */
  #serveWaiters(): void {
    let served = 0;
    for (const { count, resolve } of this.#waiters) {
      if (count > this.#availableCount) break;
      served++;
      resolve(Array.from({ length: count }, () => this.#issueKey()));
    }
    // Remove them in one step: there may be 100,000 waiters, and each `shift` would move the rest.
    this.#waiters.splice(0, served);
    if (this.#waiters.length > 0 && !this.#isRefilling) this.#refill(this.#countMissingKeys());
  }

  #countMissingKeys(): number {
    return this.#waiters.reduce((sum, { count }) => sum + count, -this.#availableCount);
  }

  /** Requests the missing keys and, for forms that tolerate gaps, prefetches more. */
  #refill(shortfall: number): void {
    const nowMs = this.#clock.now();
    if (shortfall === 0 && nowMs < this.#prefetchBackoffUntilMs) return;
    const prefetchCount = this.#sampleRateAndSizePrefetch(nowMs);
    this.#lowWatermark = prefetchCount / 2;
    this.#isRefilling = true;
    this.#reserve(Math.min(shortfall + prefetchCount, limits.keysPerSetMax), null).then(
      (set) => {
        this.#isRefilling = false;
        this.#form = set.form;
        const { count } = set;
        this.#batches.push({
          keyAt: createKeyGetter(set) as (place: number) => Key,
          count,
          nextIndex: 0,
        });
        this.#availableCount += count;
        this.#serveWaiters();
      },
      (error: unknown) => {
        this.#isRefilling = false;
        this.#prefetchBackoffUntilMs = this.#clock.now() + prefetchBackoffMs;
        for (const { reject } of this.#waiters.splice(0)) reject(error);
      },
    );
  }

  /** Prefetches nothing with the first key, because many processes need only one. */
  #sampleRateAndSizePrefetch(nowMs: number): number {
    const perMs = this.#issuedSinceRefill / Math.max(1, nowMs - this.#refilledAtMs);
    this.#issuedSinceRefill = 0;
    this.#refilledAtMs = nowMs;
    if (this.#form === null || this.#form === 'short') return 0;
    return Math.min(limits.keysPerSetMax, Math.max(prefetchMin, Math.ceil(perMs * prefetchMs)));
  }
}

/** The key generators of one client. */
export class KeySpaces {
  readonly #requests: Requests;
  /**
   * Cached by options and space, so that repeated calls of `Client.keys` do not each reserve a
   * batch.
   */
  readonly #generatorCache = new Map<string, Keys>();

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  /** Implements `Client.keys`. */
  getGenerator<Form extends KeyForm>(space: string, options: KeysOptions<Form>): Keys<KeyOf<Form>> {
    const { form = null, skip = null, start = null } = captureOptions(options, keysRules);
    const action = `Cannot get keys from ${checkString(space, 'space')}`;
    if (form !== null && !keyForms.includes(form)) {
      throw new TypeError(`The form must be one of ${keyForms.join(', ')}, not ${String(form)}`);
    }
    const name = `${form} ${start} ${skip} ${space}`;
    let keys = this.#generatorCache.get(name);
    if (keys === undefined) {
      const of = { kind: 'keys', space, form, start, skip } as const;
      keys = new Keys(this.#requests.deps.clock, (count, begin, bounds = {}) =>
        this.#requests.send(action, { ...of, count, begin }, bounds),
      );
      // Bounds the cache. A cluster cannot have more spaces, so some of these names must be
      // invalid.
      if (this.#generatorCache.size === limits.keySpacesMax) this.#generatorCache.clear();
      this.#generatorCache.set(name, keys);
    }
    return keys as unknown as Keys<KeyOf<Form>>;
  }
}
