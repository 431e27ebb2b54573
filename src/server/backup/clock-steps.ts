// Finds the periods in which the wall clock was wrong, for a restore by time. A correct clock keeps
// its offset from the cluster time within a term. Between two terms, the offset grows by the length
// of the outage. So an error shows as a step back, with a step forward at its other end.

/**
 * The smallest difference that counts as a clock change. Smaller ones come from commit delays and
 * from the clocks of different machines.
 */
const stepMsMin = 1000;
/** A step of this size indicates a wrong clock, whereas smaller ones may be ordinary corrections. */
const faultMsMin = 86_400_000;
/** A clock counts as correct once it has run for the size of its step and this much longer. */
const settleMs = 600_000;
/** The clocks of two machines may differ by this much on an ordinary day. */
export const skewMsMax = 600_000;

/** A time by a node's clock, and the time of the upload by the store's. */
export type DatedObject = { readonly wallMs: number; readonly storedAtMs: number };

/** An entry that is about to be applied. */
export type ClockReading = DatedObject & {
  readonly index: number;
  readonly clusterMs: number;
  readonly isNewTerm: boolean;
  /** The revision before the entry. */
  readonly revision: number;
};

/** Returns the wall time that a replay uses for an entry. */
export type DateEntry = (reading: ClockReading) => number;

/** Consecutive entries of one term with one offset, described by the first. */
type Span = ClockReading & { offsetMs: number; lastClusterMs: number };

/** Records the clock during one replay, and then tells how to date the entries instead. */
export class ClockHistory {
  readonly #targetMs: number;
  readonly #searchMsMax: number;
  readonly #spans: Span[] = [];
  /** The revision when the clock first passed the requested time. */
  #firstRevision: number | null = null;
  #largestStepBackMs = 0;
  /** The cluster time until which the replay looks for the step back that matches a step forward. */
  #undecidedUntilMs = 0;
  /** What a step forward over the requested time may mean, if no step back matches it. */
  #jump: { readonly before: string; readonly revision: number } | 'ahead' | null = null;
  /** True if a step may match one from before the replay. `findCorrections` sets it. */
  needsEarlierStart = false;

  /** @param hasFault  true if a clock is known to have been wrong, which justifies a longer replay. */
  constructor(targetMs: number, hasFault: boolean) {
    this.#searchMsMax = hasFault ? Number.POSITIVE_INFINITY : faultMsMin;
    this.#targetMs = targetMs;
  }

  readonly record: DateEntry = (reading) => {
    const { clusterMs, isNewTerm, revision, wallMs } = reading;
    const [last, offsetMs] = [this.#spans.at(-1), wallMs - clusterMs];
    if (clusterMs + Math.max(offsetMs, last?.offsetMs ?? offsetMs) > this.#targetMs)
      this.#firstRevision ??= revision;
    const stepMs = offsetMs - (last?.offsetMs ?? offsetMs);
    if (wallMs - stepMs <= this.#targetMs && stepMs >= (isNewTerm ? skewMsMax : stepMsMin)) {
      const untilMs = clusterMs + Math.min(stepMs, this.#searchMsMax) + settleMs;
      this.#undecidedUntilMs = Math.max(this.#undecidedUntilMs, untilMs);
    }
    // The step forward may precede the replay.
    if (last === undefined && isAheadOfStore(reading))
      this.#undecidedUntilMs = clusterMs + faultMsMin + settleMs;
    if (last?.offsetMs === offsetMs && !isNewTerm) last.lastClusterMs = clusterMs;
    else this.#spans.push({ ...reading, offsetMs, lastClusterMs: clusterMs });
    return wallMs;
  };

  /** Returns true if later entries may still show that the clock was ahead at the requested time. */
  readonly needsLaterEntries = (): boolean =>
    (this.#spans.at(-1)?.lastClusterMs ?? 0) < this.#undecidedUntilMs;

  /**
   * Returns no correction if the clock needs none, and two if outages hide the size of its error. The
   * first gives the earlier state, which is the safer guess, because a restore usually undoes a mistake.
   */
  findCorrections(): DateEntry[] {
    const [late, early] = [this.#correct(true), this.#correct(false)];
    this.#findJumpOverTarget(late);
    if (this.#largestStepBackMs === 0) return [];
    const isCertain = late.every(({ offsetMs }, at) => offsetMs === early[at]?.offsetMs);
    return (isCertain ? [late] : [late, early]).map(dateBySpans);
  }

  /** Returns a warning if the requested time may also mean one of `others`, or another revision. */
  describeAmbiguity(chosen: number, others: readonly number[]): string | null {
    const seconds = Math.round(this.#largestStepBackMs / 1000);
    // A small step may match an outage by chance, so the earlier clock may have been right.
    const first = this.#largestStepBackMs < faultMsMin ? this.#firstRevision : null;
    const other = [...others, first ?? chosen].find((it) => it !== chosen);
    if (seconds > 0 && other !== undefined)
      return `the clock was set back by ${seconds} s, so this time is ambiguous: using revision ${chosen}; for the other candidate use --at ${other}`;
    const jump = this.#jump;
    if (jump === 'ahead')
      return `the clock was ahead of the store's after a restart or election, so revision ${chosen} may be from another time; check the revisions around it with --at REVISION`;
    if (jump === null || jump.revision >= chosen) return null;
    return `the clock jumped over this time, so it is ambiguous: using revision ${chosen}; for the state before ${jump.before} use --at ${jump.revision}`;
  }

  /** Returns the spans without their steps back. `isLate` selects the latest possible times. */
  #correct(isLate: boolean): Span[] {
    const spans = this.#spans.map((span) => ({ ...span }));
    // The largest steps come first, so that a small one cannot take their match.
    const steps = spans.map((_, at) => ({ back: at, backMs: -getStepMs(spans, at) }));
    for (const { back } of steps.sort((a, b) => b.backMs - a.backMs)) {
      const [span, backMs] = [spans[back] as Span, -getStepMs(spans, back)];
      if (backMs < stepMsMin) continue;
      const forward = findMatchingStep(spans, back, backMs) ?? spans.length;
      const isMatched = forward < spans.length;
      if (!isMatched && wasAheadFromStart(spans, back)) {
        this.#largestStepBackMs = Math.max(this.#largestStepBackMs, backMs);
        for (const each of spans.slice(0, back)) each.offsetMs -= backMs;
        continue;
      }
      const trustedAtMs = span.clusterMs + span.offsetMs + 2 * backMs + settleMs;
      if (!isMatched && (this.#targetMs > trustedAtMs || returnsToStore(spans, back))) continue;
      if (!isMatched && backMs > skewMsMax) {
        this.needsEarlierStart = true;
        this.#suspectPause(span);
      }
      this.#largestStepBackMs = Math.max(this.#largestStepBackMs, backMs);
      const [earlyMs, lateMs] = boundCorrection(spans, back, forward);
      for (const each of spans.slice(Math.min(back, forward), Math.max(back, forward)))
        each.offsetMs += isLate ? lateMs : earlyMs;
    }
    return spans;
  }

  /** Cluster time omits a pause of the leader, so the entry after a jump may be as late as its upload. */
  #suspectPause({ revision, storedAtMs }: Span): void {
    if (storedAtMs > this.#targetMs) this.#jump = { before: 'the jump', revision };
  }

  #findJumpOverTarget(spans: readonly Span[]): void {
    let termStart: Span | null = null;
    for (const [at, span] of spans.entries()) {
      if (span.isNewTerm) termStart = span;
      const stepMs = at === 0 && isAheadOfStore(span) ? Infinity : getStepMs(spans, at);
      const pastMs = span.clusterMs + span.offsetMs - this.#targetMs;
      if (stepMs < stepMsMin || pastMs <= 0 || pastMs > stepMs) continue;
      this.needsEarlierStart ||= termStart === null || stepMs >= faultMsMin;
      if (isAheadOfStore(span)) {
        // The store's clock gives the true times only up to the next outage.
        if (spans.slice(at).some(({ isNewTerm }) => isNewTerm)) this.#jump = 'ahead';
        else this.#suspectPause(span);
      } else if (termStart?.revision && termStart.clusterMs + span.offsetMs > this.#targetMs) {
        // The clock may have stood still during an outage, but a suspended machine looks the same.
        this.#jump = { before: 'the last restart or election', revision: termStart.revision };
      }
    }
  }
}

function dateBySpans(spans: readonly Span[]): DateEntry {
  let at = 0;
  return ({ clusterMs, index }) => {
    while ((spans[at + 1]?.index ?? Number.POSITIVE_INFINITY) <= index) at++;
    return clusterMs + (spans[at] as Span).offsetMs;
  };
}

export const isAheadOfStore = ({ storedAtMs, wallMs }: DatedObject): boolean =>
  wallMs > storedAtMs + skewMsMax;

const wasAheadFromStart = (spans: readonly Span[], back: number): boolean =>
  spans.findIndex((span) => !isAheadOfStore(span)) === back;

/** Returns true if a step back ends a period ahead of the store, and does not overshoot. */
function returnsToStore(spans: readonly Span[], back: number): boolean {
  const before = spans.findLast((span, at) => at < back && !isAheadOfStore(span));
  const overshootMs = (before?.offsetMs ?? -Infinity) - (spans[back] as Span).offsetMs;
  return before !== spans[back - 1] && overshootMs <= skewMsMax;
}

function getStepMs(spans: readonly Span[], at: number): number {
  const { offsetMs } = spans[at] as Span;
  return offsetMs - (spans[at - 1]?.offsetMs ?? offsetMs);
}

/** Returns the smallest step forward that can be the other end of the error. Outages add to its size. */
function findMatchingStep(spans: readonly Span[], back: number, backMs: number): number | null {
  let [best, limitMs] = [null as number | null, Number.POSITIVE_INFINITY];
  for (let at = 1; at < spans.length; at++) {
    const stepMs = getStepMs(spans, at);
    if (stepMs < stepMsMin || stepMs <= backMs - stepMsMin || stepMs >= limitMs) continue;
    // An ordinary difference between clocks must not grow to the size of a nearby outage.
    const errorMs = Math.max(...boundCorrection(spans, back, at).map(Math.abs));
    if (backMs <= skewMsMax && errorMs > 2 * backMs) continue;
    const { clusterMs } = spans[Math.min(at, back)] as Span;
    const { lastClusterMs } = spans[Math.max(at, back) - 1] as Span;
    if (lastClusterMs - clusterMs <= backMs + settleMs) [best, limitMs] = [at, stepMs - stepMsMin];
  }
  return best;
}

/**
 * Returns the lowest and highest correction for the times between two steps. `forward` is beyond the
 * spans if the clock stayed behind.
 */
function boundCorrection(spans: readonly Span[], back: number, forward: number): [number, number] {
  const [first, end] = [Math.min(back, forward), Math.max(back, forward)];
  const { isNewTerm, storedAtMs, wallMs } = spans[first] as Span;
  const startMs = -getStepMs(spans, first);
  const hiddenMs = startMs >= faultMsMin ? Number.MAX_SAFE_INTEGER : startMs;
  const endMs = end < spans.length ? getStepMs(spans, end) : hiddenMs;
  // A step within a term includes no outage, so it is exact.
  if (spans[end]?.isNewTerm === false) return [endMs, endMs];
  if (!isNewTerm) return [startMs, startMs];
  // An entry precedes its upload, unless the store had the same clock.
  const uploadMs = storedAtMs - wallMs;
  return [startMs, startMs > 0 && uploadMs >= startMs ? Math.min(uploadMs, endMs) : endMs];
}
