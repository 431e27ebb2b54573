// Decides when a program has to restart because its variables from the cluster have changed.
import { createHash } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import type { RunDirectory } from './run-directory.ts';

type Variables = Readonly<Record<string, string>>;

/** Supplies the variables of `--env-from`. */
export type VariableSource = {
  /**
   * Reports each new state until `signal` aborts: a complete set of variables, or the reason why
   * none is available. Neither a reason nor a note may contain a value.
   */
  readonly follow: (
    report: (state: Variables | string) => void,
    note: (line: string) => void,
    signal: AbortSignal,
  ) => Promise<void>;
  /**
   * Waits until no other machine is restarting the program, or `signal` aborts. Resolves with a
   * function that lets the next machine continue. Never rejects.
   */
  readonly lockRestart: (signal: AbortSignal) => Promise<() => void>;
};

/** Stores a hash of the program's variables, so that the next supervisor can compare them. */
const digestFile = 'env';

/** Records that the program has no variables from the cluster. */
export function clearVariablesDigest(runDirectory: RunDirectory): void {
  if (runDirectory.readFirstLine(digestFile)) runDirectory.writeFirstLine(digestFile, '');
}

type ProgramVariablesDeps = {
  readonly runDirectory: RunDirectory;
  /** The environment to which the variables are added. */
  readonly inheritedEnv: Readonly<Record<string, string | undefined>>;
  readonly log: (line: string) => void;
  readonly onProblem: (problem: string | null) => void;
};

export class ProgramVariables {
  readonly #source: VariableSource;
  readonly #deps: ProgramVariablesDeps;
  readonly #events = new EventEmitter();
  readonly #closing = new AbortController();
  readonly #following: Promise<void>;
  /** The last valid set. It is kept only in memory, because it may contain secrets. */
  #latest: { readonly variables: Variables; readonly digest: string } | null = null;
  #startedDigest: string;
  #problem: string | null = null;
  #releaseRestartLock: (() => void) | null = null;

  constructor(source: VariableSource, deps: ProgramVariablesDeps) {
    this.#source = source;
    this.#deps = deps;
    this.#startedDigest = deps.runDirectory.readFirstLine(digestFile) ?? '';
    const { signal } = this.#closing;
    this.#following = source.follow((state) => this.#update(state), deps.log, signal);
  }

  /** Waits for the first valid set. Resolves with false after `close`. */
  untilKnown(): Promise<boolean> {
    return this.#until(() => this.#latest !== null, this.#closing.signal);
  }

  /** Waits until the set differs from that of the last start. Resolves with false if `signal` aborts first. */
  untilChanged(signal: AbortSignal): Promise<boolean> {
    return this.#until(() => this.#hasChangedSinceStart, signal);
  }

  /** Like `untilChanged`, but also waits for other machines. Call `unlockRestart` afterwards. */
  async untilChangedAndRestartLocked(signal: AbortSignal): Promise<boolean> {
    while (await this.untilChanged(signal)) {
      if (this.#releaseRestartLock !== null) return true;
      const unlock = await this.#source.lockRestart(signal);
      // The change may have been undone meanwhile.
      if (signal.aborted || !this.#hasChangedSinceStart) unlock();
      else this.#releaseRestartLock = unlock;
    }
    return false;
  }

  /** Lets the next machine restart its program. */
  unlockRestart(): void {
    this.#releaseRestartLock?.();
    this.#releaseRestartLock = null;
  }

  /** Returns the variables for a program that is about to start. */
  takeForStart(): Variables {
    this.#startedDigest = this.#latest?.digest ?? '';
    this.#deps.runDirectory.writeFirstLine(digestFile, this.#startedDigest);
    return this.#latest?.variables ?? {};
  }

  close(): Promise<void> {
    this.unlockRestart();
    this.#closing.abort();
    return this.#following;
  }

  get #hasChangedSinceStart(): boolean {
    return this.#latest !== null && this.#latest.digest !== this.#startedDigest;
  }

  #update(state: Variables | string): void {
    const { inheritedEnv, log, onProblem } = this.#deps;
    const problem = typeof state === 'string' ? state : null;
    if (typeof state !== 'string') {
      const effective = Object.entries(state).filter(
        ([name, value]) => inheritedEnv[name] !== value,
      );
      const lines = effective.map(([name, value]) => `${name}=${value}\0`).sort();
      const digest = createHash('sha256').update(lines.join('')).digest('hex');
      this.#latest = { variables: state, digest };
      this.#events.emit('update');
    }
    if (problem === this.#problem) return;
    this.#problem = problem;
    onProblem(problem);
    const effect =
      this.#latest === null ? 'waiting for the variables' : 'keeping the previous variables';
    log(problem === null ? 'the variables are up to date' : `${effect}: ${problem}`);
  }

  async #until(holds: () => boolean, signal: AbortSignal): Promise<boolean> {
    while (!signal.aborted && !holds()) {
      await once(this.#events, 'update', { signal }).catch(() => null);
    }
    return !signal.aborted;
  }
}
