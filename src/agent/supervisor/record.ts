import { isDeepStrictEqual } from 'node:util';
import type { ShownState, StoredPhase } from '../run-state/index.ts';
import type { RunDirectory } from './run-directory.ts';

/** The stored status of a run, which `doozer run NAME` displays. */
export type RunRecord = {
  readonly format: 1;
  readonly program: readonly string[];
  /** The arguments of `doozer`, without secrets. */
  readonly line: readonly string[];
  /** The systemd unit that started the run, or `null` if it was started manually. */
  readonly unit: string | null;
  readonly cwd: string;
  /**
   * The signal that stops the program, stored so that `--stop` works when no supervisor is running.
   * Release 0.2.0 did not write it.
   */
  readonly stopSignal?: NodeJS.Signals;
  /** On how many machines the program may run. Absent for a local run. */
  readonly among?: 'one' | 'many';
  /** The run's `--stop-time`, which `--stop` waits for. Releases up to 0.6.0 did not write it. */
  readonly stopMs?: number;
  readonly state: ShownState;
  /** Releases up to 0.6.0 did not write it. */
  readonly phase?: StoredPhase;
  /** When the state last changed. */
  readonly since: string;
  /** The result of the health check, or `null` if there is none. */
  readonly health: {
    readonly state: HealthState;
    readonly reason: string;
    readonly since: string;
  } | null;
  /** Why the variables of `--env-from` are missing, outdated or rejected by the program. */
  readonly envProblem?: string | null;
  /** Why the options of this machine do not let it run the program. */
  readonly refusal?: string | null;
  /** The time of the next start during a backoff; otherwise `null`. */
  readonly nextStart: string | null;
  /** How often the program has died since the run was started. */
  readonly deaths: number;
  readonly lastDeath: Death | null;
};

/** `unknown` means that the program has not been healthy since it started. */
export type HealthState = 'unknown' | 'passing' | 'failing';

export type Death = {
  readonly at: string;
  readonly why: string;
  /** How long the program had run, or `null` if unknown. */
  readonly ranMs: number | null;
  /** The last lines of its output. */
  readonly lines: readonly string[];
};

const file = 'run.json';

export const writeRecord = (runDirectory: RunDirectory, record: RunRecord): boolean =>
  runDirectory.writeFirstLine(file, JSON.stringify(record));

/** Returns `null` if the record is missing or unreadable. */
export function readRecord(runDirectory: RunDirectory): RunRecord | null {
  // Retry, because a concurrent write can tear the read.
  for (let attempt = 0; attempt < 3; attempt++) {
    try {
      const record = JSON.parse(runDirectory.readFirstLine(file) || 'null') as RunRecord | null;
      return record?.format === 1 ? record : null;
    } catch {
      // Try again.
    }
  }
  return null;
}

/** The supervisor's record, which is written whenever it changes. */
export class RecordFile {
  readonly #runDirectory: RunDirectory;
  #record: RunRecord;
  #isWritten = false;

  constructor(runDirectory: RunDirectory, initial: RunRecord) {
    this.#runDirectory = runDirectory;
    this.#record = initial;
  }

  get current(): RunRecord {
    return this.#record;
  }

  update(changes: Partial<RunRecord>): void {
    const isChange = changes.state !== undefined && changes.state !== this.#record.state;
    const next = {
      ...this.#record,
      ...(isChange && { since: new Date().toISOString() }),
      ...changes,
    };
    if (this.#isWritten && isDeepStrictEqual(next, this.#record)) return;
    this.#record = next;
    // A record without a phase would hide the predecessor's from the next successor.
    this.#isWritten = next.phase !== undefined && writeRecord(this.#runDirectory, next);
  }
}
