// After the wall clock is set back, the same time occurs twice. A restore to that time then has two
// candidate states: one from before the clock change and one from after it. A clock that is behind
// can also hide an outage, because the cluster time stops between two terms.
import { isAhead } from './store-clock.ts';

/**
 * The smallest difference that counts as a clock change. Smaller ones come from commit delays and
 * from the clocks of different machines.
 */
const stepMsMin = 1000;
/** A step back of this size indicates a wrong clock, whereas smaller ones are ordinary corrections. */
const faultMsMin = 86_400_000;

type Candidate = { readonly state: { readonly revision: number } };

/** An entry that is about to be applied. */
type ClockReading = {
  readonly clusterMs: number;
  readonly wallMs: number;
  readonly storedAtMs: number;
  readonly isNewTerm: boolean;
  /** The revision before the entry. */
  readonly revision: number;
};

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
  /** The state at the step, if the step may hide an outage that includes the requested time. */
  readonly stateAtStep: State | null;
};

/**
 * Detects steps of the wall clock while a point-in-time restore replays the log. It compares the wall
 * time with cluster time, which never goes back.
 */
export class ClockStepDetector<State extends Candidate> {
  /** True if the clock skipped the requested time in a step whose cause may precede the replay. */
  needsEarlierStart = false;
  readonly #targetWallMs: number;
  #wallMinusClusterTimeMs: number | null;
  #offsetBeforeForwardStepMs = Number.NaN;
  #backwardStep: BackwardClockStep<State> | null = null;
  #termStart: ClockReading | null = null;
  /** The revision before an outage that a step forward suggests, but does not prove. */
  #revisionBeforeOutage: number | null = null;

  /** @param wallClockOffsetMs wall time minus cluster time of the initial state, or `null` if unknown. */
  constructor(targetWallMs: number, wallClockOffsetMs: number | null) {
    this.#targetWallMs = targetWallMs;
    this.#wallMinusClusterTimeMs = wallClockOffsetMs;
  }

  observe(reading: ClockReading, current: () => State): void {
    const { clusterMs, isNewTerm, storedAtMs, wallMs } = reading;
    const offsetMs = wallMs - clusterMs;
    const previousMs = this.#wallMinusClusterTimeMs ?? offsetMs;
    this.#wallMinusClusterTimeMs = offsetMs;
    if (isNewTerm) this.#termStart = reading;
    if (offsetMs - previousMs >= stepMsMin) this.#onForwardStep(reading, previousMs, offsetMs);
    if (previousMs - offsetMs >= stepMsMin) {
      // An upload before the requested time rules out an outage, unless the store's clock went back too.
      const mayBeLater =
        storedAtMs > this.#targetWallMs || isAhead(clusterMs + previousMs, storedAtMs);
      this.#onBackwardStep(clusterMs, previousMs, offsetMs, () =>
        isNewTerm && mayBeLater ? current() : null,
      );
    }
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
    const isStillWrong = step !== null && !step.undoesForwardStep && step.sizeMs >= faultMsMin;
    const earlier = step?.stateBeforeStep ?? (isStillWrong ? step.stateAtStep : null) ?? shown;
    const { revision } = shown.state;
    if (step === null || earlier.state.revision >= revision) {
      const other = this.#revisionBeforeOutage ?? revision;
      const warning = `the clock skipped this time, which may lie in an outage: using revision ${revision}; for the state before the outage use --at ${other}`;
      return { chosen: shown, warning: other < revision ? warning : null };
    }
    // A restore usually undoes a mistake, so the earlier state is the safer guess.
    const [chosen, other] = step.undoesForwardStep ? [shown, earlier] : [earlier, shown];
    const seconds = Math.round(step.sizeMs / 1000);
    const warning = `the clock was set back by ${seconds} s, so this time is ambiguous: using revision ${chosen.state.revision}; for the other candidate use --at ${other.state.revision}`;
    return { chosen, warning };
  }

  #onForwardStep({ clusterMs, isNewTerm }: ClockReading, fromMs: number, toMs: number): void {
    const [step, termStart, targetMs] = [this.#backwardStep, this.#termStart, this.#targetWallMs];
    const endsStep = step !== null && toMs > step.offsetBeforeMs - stepMsMin;
    if (endsStep && step.stateAtStep !== null && step.clusterMs + toMs > targetMs) {
      // At the start of a term, a small step may be an outage instead of a correction.
      if (!isNewTerm || step.sizeMs >= faultMsMin) step.stateBeforeStep = step.stateAtStep;
      else this.#revisionBeforeOutage = step.stateAtStep.state.revision;
    } else if (clusterMs + fromMs <= targetMs && clusterMs + toMs > targetMs) {
      this.needsEarlierStart = termStart === null || toMs - fromMs >= faultMsMin;
      // The clock may have stood still during an outage, but a suspended machine looks the same.
      if (!isNewTerm && termStart !== null && termStart.clusterMs + toMs > targetMs)
        this.#revisionBeforeOutage = termStart.revision;
    }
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
    if (undoesForwardStep) this.#revisionBeforeOutage = null;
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
