// After the wall clock is set back, the same time occurs twice. A restore to that time then has two
// candidate states: one from before the clock change and one from after it.

/**
 * The smallest difference that counts as a clock change. Smaller ones come from commit delays and
 * from the clocks of different machines.
 */
const stepMsMin = 1000;

type Candidate = { readonly state: { readonly revision: number } };

type Step<State> = {
  /** Wall time minus cluster time before the step. */
  readonly offsetMs: number;
  readonly sizeMs: number;
  /**
   * True if this step back undid the preceding step forward, so that the clock is probably correct
   * afterwards.
   */
  readonly isCorrection: boolean;
  /** The state at the requested time, according to the clock before the step. */
  earlier: State | null;
};

/**
 * Detects backward steps of the wall clock while a point-in-time restore replays the log. It
 * compares the wall time with cluster time, which never goes back.
 */
export class ClockSteps<State extends Candidate> {
  readonly #wantedMs: number;
  #offsetMs: number | null;
  #offsetBeforeRiseMs = Number.NaN;
  #step: Step<State> | null = null;

  /** @param offsetMs  wall time minus cluster time of the initial state; `null` for the empty one. */
  constructor(wantedMs: number, offsetMs: number | null) {
    this.#wantedMs = wantedMs;
    this.#offsetMs = offsetMs;
  }

  /** Call before applying an entry that was committed at `clusterMs`, when the clock showed `wallMs`. */
  observe(clusterMs: number, wallMs: number, current: () => State): void {
    const offsetMs = wallMs - clusterMs;
    const previousMs = this.#offsetMs ?? offsetMs;
    this.#offsetMs = offsetMs;
    if (offsetMs - previousMs >= stepMsMin) this.#steppedForward(previousMs, offsetMs);
    if (previousMs - offsetMs >= stepMsMin) this.#steppedBack(clusterMs, previousMs, offsetMs);
    const step = this.#step;
    if (step !== null && clusterMs + step.offsetMs > this.#wantedMs) step.earlier ??= current();
  }

  /**
   * Chooses between `shown`, the state that the recorded times select, and the other candidate.
   * Returns a warning if the choice is ambiguous.
   */
  choose(shown: State): { readonly chosen: State; readonly warning: string | null } {
    const step = this.#step;
    const earlier = step?.earlier ?? shown;
    if (step === null || earlier.state.revision >= shown.state.revision) {
      return { chosen: shown, warning: null };
    }
    // A restore usually undoes a mistake, so the earlier state is the safer guess.
    const [chosen, other] = step.isCorrection ? [shown, earlier] : [earlier, shown];
    const seconds = Math.round(step.sizeMs / 1000);
    const warning = `the clock was set back by ${seconds} s, so this time is ambiguous: using revision ${chosen.state.revision}; for the other candidate use --at ${other.state.revision}`;
    return { chosen, warning };
  }

  #steppedForward(fromMs: number, toMs: number): void {
    const step = this.#step;
    const endsStep = step !== null && toMs > step.offsetMs - stepMsMin;
    if (endsStep && step.earlier === null) this.#step = null;
    this.#offsetBeforeRiseMs = endsStep ? Number.NaN : fromMs;
  }

  #steppedBack(clusterMs: number, fromMs: number, toMs: number): void {
    const isCorrection = Math.abs(toMs - this.#offsetBeforeRiseMs) < stepMsMin;
    this.#offsetBeforeRiseMs = Number.NaN;
    if (this.#step?.isCorrection === false) return;
    // If the step corrected an earlier step forward, only the times that the clock showed twice are
    // ambiguous.
    if (isCorrection && this.#wantedMs >= clusterMs + fromMs) return;
    this.#step = { offsetMs: fromMs, sizeMs: fromMs - toMs, isCorrection, earlier: null };
  }
}
