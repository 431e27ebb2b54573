import { errorMessage } from '../../../base/index.ts';
import type { ClockStore } from '../../../io/interfaces/index.ts';
import type { CommonDeps } from '../common.ts';

export type OwnClockDeps = Pick<CommonDeps, 'clock' | 'logger'> & {
  readonly clockStore: ClockStore | null;
  readonly wallMs: (() => number) | null;
};

/** The saved origin is this much too late, so that jitter needs no further write. */
const savedMarginMs = 100;
/** A restart may lose this much time. */
const savedLateMsMax = 500;
const saveRetryMs = 10_000;

/**
 * The expiry time as this node alone measures it. The clock runs on monotonic time once it is set. Until
 * then, it continues by the wall clock from the node's previous run. Both ends of every measurement are
 * thus on one machine, so a constant error of its wall clock has no effect.
 */
export class OwnClock {
  readonly #deps: OwnClockDeps;
  /** The monotonic time at which the expiry time was 0. */
  #originMs: number | null = null;
  #saving: Promise<void> | null = null;
  #saveAllowedAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: OwnClockDeps) {
    this.#deps = deps;
  }

  /** True if the clock has been set since the node started. */
  get isSet(): boolean {
    return this.#originMs !== null;
  }

  /** Returns `null` if the clock has never been set. */
  read(): number | null {
    const { clock, clockStore, wallMs } = this.#deps;
    if (this.#originMs !== null) return Math.floor(clock.now() - this.#originMs);
    const savedMs = clockStore?.originMs ?? null;
    return savedMs === null || wallMs === null ? null : Math.max(0, Math.floor(wallMs() - savedMs));
  }

  set(timeMs: number): void {
    this.#originMs = this.#deps.clock.now() - timeMs;
    this.saveIfMoved();
  }

  /** Call periodically, because the wall clock may be adjusted at any time. */
  saveIfMoved(): void {
    const { clock, clockStore, logger, wallMs } = this.#deps;
    if (this.#originMs === null || clockStore === null || wallMs === null) return;
    if (this.#saving !== null || clock.now() < this.#saveAllowedAtMs) return;
    const originMs = Math.ceil(wallMs() - clock.now() + this.#originMs);
    const lateMs = (clockStore.originMs ?? Number.NEGATIVE_INFINITY) - originMs;
    if (lateMs >= 0 && lateMs <= savedLateMsMax) return;
    this.#saving = clockStore
      .save(originMs + savedMarginMs)
      .catch((error: unknown) => {
        logger.debug({ error: errorMessage(error) }, 'cannot save the expiry clock');
        this.#saveAllowedAtMs = Math.max(this.#saveAllowedAtMs, clock.now() + saveRetryMs);
      })
      .then(() => {
        this.#saving = null;
        this.saveIfMoved();
      });
  }

  /** Resolves once the clock does no more I/O. */
  async stop(): Promise<void> {
    this.saveIfMoved();
    this.#saveAllowedAtMs = Number.POSITIVE_INFINITY;
    await this.#saving;
  }
}
