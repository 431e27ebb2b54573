// Unique keys of one space, reserved in batches and handed out one at a time.
import { ClusterError, type KeyForm, type KeySet, keysIn, limits } from '../base/index.ts';
import { offAbort, onAbort } from '../io/async/index.ts';
import type { Clock } from '../io/interfaces/index.ts';
import { bindMethods } from './bind-methods.ts';
import { callRules } from './option-rules.ts';
import { captureOptions } from './options.ts';
import type { CallOptions, WaitOptions } from './types.ts';
import { within } from './within.ts';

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
const aheadMs = 10_000;
const aheadMin = 100;
/** The delay before prefetching again after a failed request. */
const quietMs = 1000;

type Waiter<Key> = {
  readonly count: number;
  readonly resolve: (keys: Key[]) => void;
  readonly reject: (why: unknown) => void;
};
type Stock<Key> = { readonly keyAt: (place: number) => Key; readonly count: number; next: number };

/** Reserves `count` keys. If `begin` is given, the space continues from there. */
type Ask = (count: number, begin: number | null, options?: CallOptions) => Promise<KeySet>;

/**
 * A generator of unique keys in one space. Each generator returns its keys in increasing order.
 *
 * Keys of the forms `uuid` and `number` are prefetched in batches that grow with the rate of use;
 * keys that are unused when the process exits are skipped. `short` keys are reserved on demand.
 */
export class Keys<Key extends string | number = string | number> {
  readonly #clock: Clock;
  readonly #ask: Ask;
  readonly #stocks: Stock<Key>[] = [];
  /** The number of unused keys in all batches. */
  #left = 0;
  /** The next batch is prefetched when fewer keys than this remain. */
  #low = 0;
  readonly #waiting: Waiter<Key>[] = [];
  #isAsking = false;
  /** `null` until the first response. */
  #form: KeyForm | null = null;
  #given = 0;
  #askedAtMs = 0;
  #quietUntilMs = 0;

  constructor(clock: Clock, ask: Ask) {
    this.#clock = clock;
    this.#ask = ask;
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
    if (this.#left > 0 && this.#waiting.length === 0) return this.#give();
    const [key] = await this.take(1, bounds);
    return key as Key;
  }

  /**
   * Returns the next `count` keys, at most 1,000,000.
   *
   * @throws The same errors as `next`.
   */
  async take(count: number, options: WaitOptions = {}): Promise<Key[]> {
    return within(
      this.#clock,
      'Cannot get keys',
      captureOptions(options, callRules),
      ({ signal }) => this.#take(count, signal),
    );
  }

  async #take(count: number, signal: AbortSignal | undefined): Promise<Key[]> {
    const { keysOfSetMax: max } = limits;
    if (!(Number.isSafeInteger(count) && count >= 1 && count <= max)) {
      throw new RangeError(`The count must be from 1 to ${max}, not ${count}`);
    }
    let abort = (): void => undefined;
    try {
      return await new Promise<Key[]>((resolve, reject) => {
        const waiter = { count, resolve, reject };
        abort = () => {
          const at = this.#waiting.indexOf(waiter);
          if (at !== -1) this.#waiting.splice(at, 1);
          const told = { cause: signal?.reason, effect: 'none' } as const;
          reject(new ClusterError('ERR_CANCELLED', 'Cannot get keys: cancelled', told));
        };
        if (signal?.aborted === true) return abort();
        onAbort(signal, abort);
        this.#waiting.push(waiter);
        this.#serve();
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
    await this.#ask(0, at, captureOptions(options, callRules));
    this.#stocks.length = 0;
    this.#left = 0;
  }

  #give(): Key {
    const stock = this.#stocks[0] as Stock<Key>;
    const key = stock.keyAt(stock.next++);
    if (stock.next === stock.count) this.#stocks.shift();
    this.#left -= 1;
    this.#given += 1;
    if (this.#left < this.#low && !this.#isAsking) this.#refill(0);
    return key;
  }

  /** Serves the waiters in arrival order. */
  #serve(): void {
    let served = 0;
    for (const { count, resolve } of this.#waiting) {
      if (count > this.#left) break;
      served++;
      resolve(Array.from({ length: count }, () => this.#give()));
    }
    // Remove them in one step: there may be 100,000 waiters, and each `shift` would move the rest.
    this.#waiting.splice(0, served);
    if (this.#waiting.length > 0 && !this.#isAsking) this.#refill(this.#lacking());
  }

  #lacking(): number {
    return this.#waiting.reduce((sum, { count }) => sum + count, -this.#left);
  }

  /** Requests the missing keys and, for forms that tolerate gaps, prefetches more. */
  #refill(lacking: number): void {
    const nowMs = this.#clock.now();
    if (lacking === 0 && nowMs < this.#quietUntilMs) return;
    const ahead = this.#ahead(nowMs);
    this.#low = ahead / 2;
    this.#isAsking = true;
    this.#ask(Math.min(lacking + ahead, limits.keysOfSetMax), null).then(
      (set) => {
        this.#isAsking = false;
        this.#form = set.form;
        const { count } = set;
        this.#stocks.push({ keyAt: keysIn(set) as (place: number) => Key, count, next: 0 });
        this.#left += count;
        this.#serve();
      },
      (why: unknown) => {
        this.#isAsking = false;
        this.#quietUntilMs = this.#clock.now() + quietMs;
        for (const { reject } of this.#waiting.splice(0)) reject(why);
      },
    );
  }

  /** Prefetches nothing with the first key, because many processes need only one. */
  #ahead(nowMs: number): number {
    const perMs = this.#given / Math.max(1, nowMs - this.#askedAtMs);
    this.#given = 0;
    this.#askedAtMs = nowMs;
    if (this.#form === null || this.#form === 'short') return 0;
    return Math.min(limits.keysOfSetMax, Math.max(aheadMin, Math.ceil(perMs * aheadMs)));
  }
}
