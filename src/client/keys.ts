// Keys of one space, taken in sets and given one by one.
import { ClusterError, type KeyForm, type KeySet, keysIn, limits } from '../base/index.ts';
import { offAbort, onAbort } from '../io/async/index.ts';
import type { Clock } from '../io/interfaces/index.ts';
import { bindMethods } from './bind-methods.ts';
import { callRules } from './option-rules.ts';
import { captureOptions } from './options.ts';
import type { CallOptions, WaitOptions } from './types.ts';
import { within } from './within.ts';

/** What the keys of a form are. */
export type KeyOf<Form extends KeyForm> = Form extends 'uuid' ? string : number;

/** The form of a space, and where a new one begins. */
export type KeysOptions<Form extends KeyForm = KeyForm> = {
  /** Default: the one that the space has, and for a new one `uuid`. */
  readonly form?: Form;
  /** The first number of a new space of the form `short`. Default 1. */
  readonly start?: number;
  /** How many numbers of a `short` space are passed over after a restore. Default 10,000. */
  readonly skip?: number;
};

/** What is kept ahead lasts so long: to elect a leader, or to find another node, takes less. */
const aheadMs = 10_000;
const aheadMin = 100;
/** After a refusal that nobody waited for, the next set is asked for ahead after this. */
const quietMs = 1000;

type Waiter<Key> = {
  readonly count: number;
  readonly resolve: (keys: Key[]) => void;
  readonly reject: (why: unknown) => void;
};
type Stock<Key> = { readonly keyAt: (place: number) => Key; readonly count: number; next: number };

/** Takes so many keys; with `begin` the space goes on there. */
type Ask = (count: number, begin: number | null, options?: CallOptions) => Promise<KeySet>;

/**
 * The keys of one space, none of which anybody else gets. They rise in the order in which they are given here.
 *
 * Those of the forms `uuid` and `number` are taken ahead, in sets as large as they are used fast; what is left when the
 * process ends is passed over. `short` ones are taken when they are asked for.
 */
export class Keys<Key extends string | number = string | number> {
  readonly #clock: Clock;
  readonly #ask: Ask;
  readonly #stocks: Stock<Key>[] = [];
  /** Keys in all stocks. */
  #left = 0;
  /** With fewer left the next set is asked for. */
  #low = 0;
  readonly #waiting: Waiter<Key>[] = [];
  #isAsking = false;
  /** `null`: not known yet. */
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
   * The next key: at once where there are some, else when the cluster has given more.
   *
   * @throws ERR_BAD_ARGUMENT with the way out: another form, a wrong name, a space that is used up or held;
   *   ERR_ACCESS_DENIED; ERR_OUTCOME_UNKNOWN and what may pass: ask again, nothing comes twice.
   */
  async next(options?: WaitOptions): Promise<Key> {
    const bounds = options === undefined ? undefined : captureOptions(options, callRules);
    if (this.#left > 0 && this.#waiting.length === 0) return this.#give();
    const [key] = await this.take(1, bounds);
    return key as Key;
  }

  /** The next `count` keys, 1,000,000 at most. @throws as `next`. */
  async take(count: number, options: WaitOptions = {}): Promise<Key[]> {
    return within(
      this.#clock,
      'Cannot take keys',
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
          reject(new ClusterError('ERR_CANCELLED', 'Cannot take keys: cancelled', told));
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
   * The space goes on at this number of a `short` one, or in this epoch of a `number` one; never below what it gave. For
   * operators, above all in a cluster that began from a copy.
   *
   * @throws as `next`.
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

  /** Who came first is first. */
  #serve(): void {
    let served = 0;
    for (const { count, resolve } of this.#waiting) {
      if (count > this.#left) break;
      served++;
      resolve(Array.from({ length: count }, () => this.#give()));
    }
    // All at once: a program may ask for a hundred thousand, and each `shift` would move the rest.
    this.#waiting.splice(0, served);
    if (this.#waiting.length > 0 && !this.#isAsking) this.#refill(this.#lacking());
  }

  #lacking(): number {
    return this.#waiting.reduce((sum, { count }) => sum + count, -this.#left);
  }

  /** Asks for what is lacking and, where gaps do no harm, for what will be. */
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

  /** Nothing with the first key: many processes need only one. */
  #ahead(nowMs: number): number {
    const perMs = this.#given / Math.max(1, nowMs - this.#askedAtMs);
    this.#given = 0;
    this.#askedAtMs = nowMs;
    if (this.#form === null || this.#form === 'short') return 0;
    return Math.min(limits.keysOfSetMax, Math.max(aheadMin, Math.ceil(perMs * aheadMs)));
  }
}
