import { nowMs } from './wait.ts';

/** A drill's row in the summary table. */
export type SummaryRow = {
  readonly drill: string;
  readonly operations: number;
  readonly faults: number;
  readonly unknown: number;
  readonly violations: number;
  readonly longestOutageMs: number;
};

/** Prints the progress of a drill, one line per step. */
export class Reporter {
  readonly results: string[] = [];
  /** Set by drills with a checked history. */
  row: SummaryRow | null = null;
  /** `null` if the drill uses no seed. */
  seed: number | null = null;
  #startMs = nowMs();

  log(text: string): void {
    const seconds = ((nowMs() - this.#startMs) / 1000).toFixed(1).padStart(6);
    process.stdout.write(`${seconds} s  ${text}\n`);
  }

  /** Prints a measurement, which is repeated at the end. */
  result(text: string): void {
    this.results.push(text);
    this.log(`result: ${text}`);
  }
}
