import type { CoverageCounts } from './coverage.ts';
import { Violation } from './witness.ts';
import { World } from './world.ts';

export type RunOutcome = {
  readonly seed: number;
  readonly violation: { readonly checker: string; readonly message: string } | null;
  readonly happened: CoverageCounts;
  readonly madeUpMs: number;
  readonly actions: number;
  /** Identical for any two runs of the same plan on the same build. */
  readonly fingerprint: string;
};

export type SimulationOptions = {
  /** Receives the trace, one line per event. */
  readonly listener?: (line: string) => void;
};

/** A run that exceeds this number of actions is considered stuck. */
const actionsMax = 3_000_000;

/** Steps a world until its scenario ends or fails. */
export abstract class Simulation {
  protected readonly world: World;
  /** A run that exceeds this simulated time is considered stuck. */
  protected readonly runMsMax: number = 300_000;
  protected isOver = false;
  #failure: unknown = null;

  constructor(seed: number, { listener }: SimulationOptions) {
    this.world = new World(seed);
    if (listener !== undefined) this.world.setTraceListener(listener);
  }

  /** Passes the effects of the last action to the checkers. */
  protected abstract reportStateChanges(): void;

  protected abstract countEvents(): CoverageCounts;

  /**
   * Runs one action, and returns false once the run is over. The caller must let pending promises
   * settle before the next call.
   */
  step(): boolean {
    if (this.isOver) return false;
    try {
      this.reportStateChanges();
      const { nowMs, actionCount } = this.world;
      if (nowMs > this.runMsMax || actionCount > actionsMax) {
        throw new Violation(
          'progress',
          `still running after ${nowMs} simulated ms and ${actionCount} actions`,
        );
      }
      if (!this.world.step())
        throw new Violation('progress', 'no action is scheduled, but the run has not finished');
    } catch (error) {
      this.fail(error);
    }
    return !this.isOver;
  }

  outcome(): RunOutcome {
    const { actionCount, fingerprint, nowMs, seed } = this.world;
    return {
      seed,
      violation: this.#failure === null ? null : describeFailure(this.#failure),
      happened: this.countEvents(),
      madeUpMs: nowMs,
      actions: actionCount,
      fingerprint,
    };
  }

  /**
   * Ends the run with a failure. The driver also calls it for errors that the run cannot detect
   * itself.
   */
  fail(failure: unknown): void {
    if (this.isOver) return;
    this.isOver = true;
    this.#failure = failure;
    this.world.trace(() => `!! ${describeFailure(failure).message}`);
  }
}

function describeFailure(failure: unknown): { checker: string; message: string } {
  if (failure instanceof Violation) return { checker: failure.checker, message: failure.message };
  const name = failure instanceof Error ? failure.name : 'thrown';
  const text = failure instanceof Error ? (failure.stack ?? failure.message) : String(failure);
  return { checker: name, message: text };
}
