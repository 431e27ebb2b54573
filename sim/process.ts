import type { Prng } from '../src/base/index.ts';
import type { Clock, Timer } from '../src/io/interfaces/index.ts';
import type { World } from './world.ts';

/** The clock of a process. It starts at `startMs` and runs at `rate` times simulated time. */
export type ClockPace = {
  readonly startMs: number;
  readonly rate: number;
  /** The cost of each clock reading, which simulates a slow machine. 0 means no cost. */
  readonly pollMs: number;
};

export const steadyPace: ClockPace = { startMs: 0, rate: 1, pollMs: 0 };

/** The minimum timer delay. Without it, code that waits out a rounding error would loop forever. */
const timerMsMin = 0.001;

/**
 * A process on a simulated machine. All its work is scheduled here, so it can be paused or ended
 * between any two actions. While it is paused, input queues up per source, as in sockets, and
 * timers fire late.
 */
export class SimProcess implements Clock {
  readonly #world: World;
  readonly #clockPace: ClockPace;
  readonly #startedAtMs: number;
  #clockReadCostMs: number;
  #state: 'runs' | 'paused' | 'ended' = 'runs';
  /** Work that arrives before this time is queued. */
  #busyUntilMs = 0;
  /** The furthest that its clock was ever ahead of simulated time. */
  clockAheadMsMax = 0;
  #clockJumpTotalMs = 0;
  #isClockReadFree = false;
  /** Set while it is paused with its clock stopped, like a suspended virtual machine. */
  #clockFrozenAtMs: number | null = null;
  /**
   * The local arrival time of the delayed input being handled, or `null` if the input was not
   * delayed.
   */
  #delayedInputAtMs: number | null = null;
  readonly #pausedInputBySource = new Map<string, (() => void)[]>();
  /** The work that a busy process has not yet run, in order. */
  #queuedWork: (() => void)[] = [];
  #isDrainScheduled = false;

  constructor(world: World, clockPace = steadyPace) {
    this.#world = world;
    this.#clockPace = clockPace;
    this.#clockReadCostMs = clockPace.pollMs;
    this.#startedAtMs = world.nowMs;
  }

  get state(): 'runs' | 'paused' | 'ended' {
    return this.#state;
  }

  readonly now = (): number => {
    if (this.#isClockReadFree) return this.localMs;
    const { startMs, rate } = this.#clockPace;
    const pollMs = this.#clockReadCostMs;
    const world = this.#world;
    let atMs = world.nowMs;
    if (pollMs > 0) {
      this.#busyUntilMs = Math.max(this.#busyUntilMs, atMs) + pollMs;
      atMs = this.#busyUntilMs;
      this.clockAheadMsMax = Math.max(this.clockAheadMsMax, atMs - world.nowMs);
    }
    return startMs + (atMs - this.#startedAtMs) * rate + this.#clockJumpTotalMs;
  };

  /** Like `now`, but for outside observers: reading it costs the process no time. */
  get localMs(): number {
    const { startMs, rate } = this.#clockPace;
    const atMs = Math.max(this.#world.nowMs, this.#clockReadCostMs > 0 ? this.#busyUntilMs : 0);
    return startMs + (atMs - this.#startedAtMs) * rate + this.#clockJumpTotalMs;
  }

  /**
   * The local time at which the current input arrived. Input that waited during a pause keeps its
   * original time.
   */
  get inputArrivedAtMs(): number {
    return this.#delayedInputAtMs ?? this.localMs;
  }

  /** Runs `inspect` for an outside observer. Clock readings inside it cost the process no time. */
  inspectWithoutClockCost<T>(inspect: () => T): T {
    this.#isClockReadFree = true;
    try {
      return inspect();
    } finally {
      this.#isClockReadFree = false;
    }
  }

  readonly soon = (then: () => void): void => {
    this.#world.after(0, () => this.run('timers', then));
  };

  readonly after = (ms: number, then: () => void): Timer =>
    this.#world.after(Math.max(timerMsMin, ms) / this.#clockPace.rate, () =>
      this.run('timers', then),
    );

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.after(ms, resolve));
  }

  /** Runs `then` in this process. Work from the same source stays in order. */
  run(source: string, then: () => void): void {
    if (this.#state === 'ended') return;
    if (this.#state === 'paused') {
      const arrivedMs = this.localMs;
      const read = (): void => {
        this.#delayedInputAtMs = arrivedMs;
        then();
        this.#delayedInputAtMs = null;
      };
      const late = this.#pausedInputBySource.get(source);
      if (late === undefined) this.#pausedInputBySource.set(source, [read]);
      else late.push(read);
    } else if (this.#queuedWork.length > 0 || this.#busyUntilMs > this.#world.nowMs) {
      this.#queuedWork.push(then);
      this.#drainLater();
    } else {
      then();
    }
  }

  /**
   * Simulates SIGSTOP or, with `clockStops`, the suspension of a virtual machine whose monotonic
   * clock stops too.
   */
  pause(clockStops = false): void {
    if (this.#state !== 'runs') return;
    this.#state = 'paused';
    this.#clockFrozenAtMs = clockStops ? this.#world.nowMs : null;
  }

  /** Resumes the process and delivers the queued input, one source at a time in random order. */
  resume(prng: Prng): void {
    if (this.#state !== 'paused') return;
    this.#state = 'runs';
    if (this.#clockFrozenAtMs !== null) {
      this.#clockJumpTotalMs -= (this.#world.nowMs - this.#clockFrozenAtMs) * this.#clockPace.rate;
      this.#clockFrozenAtMs = null;
    }
    const sources = [...this.#pausedInputBySource.values()];
    this.#pausedInputBySource.clear();
    while (sources.length > 0) {
      this.#queuedWork.push(...(sources.splice(prng.below(sources.length), 1)[0] ?? []));
    }
    this.#drainLater();
  }

  /** Removes the cost of clock readings. */
  removeClockReadCost(): void {
    this.#clockReadCostMs = 0;
  }

  /** Moves the clock forward. A monotonic clock never goes back. */
  jumpClock(ms: number): void {
    this.#clockJumpTotalMs += ms;
  }

  /** Ends the process and discards its pending work. */
  end(): void {
    this.#state = 'ended';
    this.#pausedInputBySource.clear();
    this.#queuedWork = [];
  }

  #drainLater(): void {
    if (this.#isDrainScheduled || this.#queuedWork.length === 0) return;
    this.#isDrainScheduled = true;
    this.#world.at(this.#busyUntilMs, () => {
      this.#isDrainScheduled = false;
      if (this.#state !== 'runs') return;
      this.#queuedWork.shift()?.();
      this.#drainLater();
    });
  }
}
