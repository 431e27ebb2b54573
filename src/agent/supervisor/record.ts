import type { RunFolder } from './folder.ts';

/** What is known of a run, for people who ask. */
export type RunRecord = {
  readonly format: 1;
  readonly program: readonly string[];
  /** What was typed behind `doozer`, without secrets. */
  readonly line: readonly string[];
  /** The unit of systemd that began it; `null`: somebody typed the line. */
  readonly unit: string | null;
  readonly cwd: string;
  /** For a stop while no supervisor runs. Release 0.2.0 did not write it. */
  readonly stopSignal?: NodeJS.Signals;
  /** On how many machines it may run; not given: others know nothing of it. */
  readonly among?: 'one' | 'many';
  /** `waiting`: for its next start. `standby`: another machine runs it. `ended`: as somebody wished. */
  readonly state: 'running' | 'waiting' | 'standby' | 'stopping' | 'ended' | 'misconfigured';
  /** When it began to be so. */
  readonly since: string;
  /** Whether requests may be sent to it; `null`: nobody checks. */
  readonly health: {
    readonly state: HealthState;
    readonly reason: string;
    readonly since: string;
  } | null;
  /** When it is started again; `null`: no pause is made. */
  readonly nextStart: string | null;
  /** How often it died since somebody started the run. */
  readonly deaths: number;
  readonly lastDeath: Death | null;
};

/** `unknown`: it was not well yet since it was started. */
export type HealthState = 'unknown' | 'passing' | 'failing';

export type Death = {
  readonly at: string;
  readonly why: string;
  /** How long it had run; `null`: not known. */
  readonly ranMs: number | null;
  /** The last lines of its output. */
  readonly lines: readonly string[];
};

const file = 'run.json';

export const writeRecord = (folder: RunFolder, record: RunRecord): boolean =>
  folder.write(file, JSON.stringify(record));

/** `null`: there is none that can be read. */
export function readRecord(folder: RunFolder): RunRecord | null {
  // It may be read while it is written.
  for (let attempt = 0; attempt < 3; attempt++) {
    try {
      const record = JSON.parse(folder.read(file) || 'null') as RunRecord | null;
      return record?.format === 1 ? record : null;
    } catch {
      // Once more.
    }
  }
  return null;
}
