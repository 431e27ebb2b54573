// After the wall clock is set back, the same time occurs twice. A restore to that time then has two
// candidate states: one from before the clock change and one from after it.

/**
 * The smallest difference that counts as a clock change. Smaller ones come from commit delays and
 * from the clocks of different machines.
 */
const stepMsMin = 1000;
/** A step back of this size indicates a wrong clock, whereas smaller ones are ordinary corrections. */
const faultMsMin = 86_400_000;

type Candidate = { readonly state: { readonly revision: number } };

type BackwardClockStep<State> = {
  /** Wall time minus cluster time before the step. */
  readonly offsetBeforeMs: number;
  readonly sizeMs: number;
  /**
   * True if this step back undid the preceding step forward, so that the clock is probably correct
   * afterwards.
   */
  readonly undoesForwardStep: boolean;
  /** The state at the requested time, according to the clock before the step. */
  stateBeforeStep: State | null;
  readonly clusterMs: number;
  /**
   * The state at the step, if the step may hide an outage that includes the requested time. The
   * cluster time cannot reveal that, because it stops during an outage.
   */
  readonly stateAtStep: State | null;
};

/**
 * Detects backward steps of the wall clock while a point-in-time restore replays the log. It
 * compares the wall time with cluster time, which never goes back.
 */
export class ClockStepDetector<State extends Candidate> {
  readonly #targetWallMs: number;
  #wallMinusClusterTimeMs: number | null;
  #offsetBeforeForwardStepMs = Number.NaN;
  #backwardStep: BackwardClockStep<State> | null = null;

  /** @param wallClockOffsetMs wall time minus cluster time of the initial state, or `null` if unknown. */
  constructor(targetWallMs: number, wallClockOffsetMs: number | null) {
    this.#targetWallMs = targetWallMs;
    this.#wallMinusClusterTimeMs = wallClockOffsetMs;
  }

  /** Call before applying an entry that was committed at `clusterMs`, when the clock showed `wallMs`. */
  observe(clusterMs: number, wallMs: number, storedAtMs: number, current: () => State): void {
    const offsetMs = wallMs - clusterMs;
    const previousMs = this.#wallMinusClusterTimeMs ?? offsetMs;
    this.#wallMinusClusterTimeMs = offsetMs;
    if (offsetMs - previousMs >= stepMsMin) this.#onForwardStep(previousMs, offsetMs);
    const mayHideOutage = previousMs - offsetMs >= faultMsMin && storedAtMs > this.#targetWallMs;
    if (previousMs - offsetMs >= stepMsMin)
      this.#onBackwardStep(clusterMs, previousMs, offsetMs, () =>
        mayHideOutage ? current() : null,
      );
    const step = this.#backwardStep;
    if (step !== null && clusterMs + step.offsetBeforeMs > this.#targetWallMs)
      step.stateBeforeStep ??= current();
  }

  /**
   * Chooses between `shown`, the state that the recorded times select, and the other candidate.
   * Returns a warning if the choice is ambiguous.
   */
  chooseRestoreState(shown: State): { readonly chosen: State; readonly warning: string | null } {
    const step = this.#backwardStep;
    const isStillBehind = step !== null && !step.undoesForwardStep;
    const earlier = step?.stateBeforeStep ?? (isStillBehind ? step.stateAtStep : null) ?? shown;
    if (step === null || earlier.state.revision >= shown.state.revision) {
      return { chosen: shown, warning: null };
    }
    // A restore usually undoes a mistake, so the earlier state is the safer guess.
    const [chosen, other] = step.undoesForwardStep ? [shown, earlier] : [earlier, shown];
    const seconds = Math.round(step.sizeMs / 1000);
    const warning = `the clock was set back by ${seconds} s, so this time is ambiguous: using revision ${chosen.state.revision}; for the other candidate use --at ${other.state.revision}`;
    return { chosen, warning };
  }

  #onForwardStep(fromMs: number, toMs: number): void {
    const step = this.#backwardStep;
    const endsStep = step !== null && toMs > step.offsetBeforeMs - stepMsMin;
    if (endsStep && step.clusterMs + toMs > this.#targetWallMs)
      step.stateBeforeStep ??= step.stateAtStep;
    if (endsStep && step.stateBeforeStep === null) this.#backwardStep = null;
    this.#offsetBeforeForwardStepMs = endsStep ? Number.NaN : fromMs;
  }

  #onBackwardStep(
    clusterMs: number,
    fromMs: number,
    toMs: number,
    getStateAtStep: () => State | null,
  ): void {
    const undoesForwardStep = Math.abs(toMs - this.#offsetBeforeForwardStepMs) < stepMsMin;
    this.#offsetBeforeForwardStepMs = Number.NaN;
    if (this.#backwardStep?.undoesForwardStep === false) return;
    // If the step corrected an earlier step forward, only the times that the clock showed twice are
    // ambiguous.
    if (undoesForwardStep && this.#targetWallMs >= clusterMs + fromMs) return;
    this.#backwardStep = {
      offsetBeforeMs: fromMs,
      sizeMs: fromMs - toMs,
      undoesForwardStep,
      stateBeforeStep: null,
      clusterMs,
      stateAtStep: getStateAtStep(),
    };
  }
}
