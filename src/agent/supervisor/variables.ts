// Decides when a program has to restart because its variables from the cluster have changed.
import { createHash } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { timerMsMax } from '../../base/index.ts';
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
   * function that lets the next machine continue, or `null` if there is no lock. Never rejects.
   */
  readonly lockRestart: (signal: AbortSignal) => Promise<(() => void) | null>;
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
  /** How long a restart may take. */
  readonly stopMs: number;
  readonly log: (line: string) => void;
  readonly onProblem: (problem: string | null) => void;
};

/** This machine's turn in a rollout. */
type RestartTurn = {
  readonly unlock: (() => void) | null;
  /** The variables that the program was healthy with, or `null` if it was down before the change. */
  readonly healthyDigest: string | null;
  timer?: NodeJS.Timeout;
  isHalted?: boolean;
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
  #turn: RestartTurn | null = null;
  #isDown = false;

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

  /** Like `untilChanged`, but also waits for other machines. Report the outcome with `onHealthy` or `onDeath`. */
  async untilChangedAndRestartLocked(signal: AbortSignal): Promise<boolean> {
    while (await this.untilChanged(signal)) {
      if (this.#turn !== null) return true;
      const unlock = await this.#source.lockRestart(signal);
      // The change may have been undone meanwhile.
      if (signal.aborted || !this.#hasChangedSinceStart) unlock?.();
      else this.#turn = { unlock, healthyDigest: this.#isDown ? null : this.#startedDigest };
    }
    return false;
  }

  /** Lets the next machine restart its program. */
  onHealthy(): void {
    this.#isDown = false;
    this.#endTurn();
  }

  onFailingCheck(): void {
    this.#isDown = true;
  }

  onDeath(): void {
    this.#isDown = true;
    this.#haltOrEndTurn();
  }

  /** Returns the variables for a program that is about to start. */
  takeForStart(): Variables {
    this.#startedDigest = this.#latest?.digest ?? '';
    this.#deps.runDirectory.writeFirstLine(digestFile, this.#startedDigest);
    if (this.#turn !== null) {
      clearTimeout(this.#turn.timer);
      const delayMs = Math.min(this.#deps.stopMs, timerMsMax);
      this.#turn.timer = setTimeout(() => this.#haltOrEndTurn(), delayMs).unref();
    }
    return this.#latest?.variables ?? {};
  }

  close(): Promise<void> {
    this.#endTurn();
    this.#closing.abort();
    return this.#following;
  }

  /** Keeps the other machines waiting after a failed restart, unless the new variables cannot be its cause. */
  #haltOrEndTurn(): void {
    const turn = this.#turn;
    if (!turn?.unlock || [null, this.#startedDigest].includes(turn.healthyDigest))
      return this.#endTurn();
    if (turn.isHalted) return;
    turn.isHalted = true;
    this.#deps.log(
      'the rollout is halted, because the program is not healthy with the new variables; the remaining instances keep theirs until you correct the values',
    );
  }

  #endTurn(): void {
    clearTimeout(this.#turn?.timer);
    this.#turn?.unlock?.();
    this.#turn = null;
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
