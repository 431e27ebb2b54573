import { errorMessage } from '../../base/index.ts';
import {
  type Inheritance,
  isLeaseAbove,
  type Lane,
  type ProgramExit,
  type RunAction,
  type RunConfig,
  type RunEvent,
  type RunState,
  recover,
  type StepResult,
  step,
} from '../run-state/index.ts';
import type { DataSync } from './data-sync.ts';

export type ProgramEvent =
  | Extract<RunEvent, { readonly kind: 'health' | 'variablesChanged' }>
  | Omit<Extract<RunEvent, { readonly kind: 'died' }>, 'random'>;

/** The processes of the program. */
export type ProgramControl = {
  /** Starts the program if `mayStart` returns true at the last moment. */
  readonly start: (token: number, signal: AbortSignal, mayStart: () => boolean) => Promise<void>;
  /** Takes over the program that a predecessor started. */
  readonly adopt: () => void;
  readonly watch: (signal: AbortSignal, report: (event: ProgramEvent) => void) => void;
  /** Resolves when no gateway has a request in flight, or `signal` aborts. */
  readonly awaitRequests: (signal: AbortSignal) => Promise<void>;
  /** Resolves when no process is left. */
  readonly stop: (graceMs: number, death: ProgramExit | null) => Promise<void>;
  /** Ends the grace period of the current `stop`. */
  readonly kill: () => void;
  /** Resolves with true if the variables change before `signal` aborts. */
  readonly awaitVariables: (delayMs: number | null, signal: AbortSignal) => Promise<boolean>;
};

export type RunLoopDeps = {
  /** Milliseconds since boot. */
  readonly nowMs: () => number;
  /** A number from 0 to 1. */
  readonly random: () => number;
  /** Stores the phase, and shows the state to users and the cluster. Called before the actions. */
  readonly show: (state: RunState) => void;
  readonly log: (line: string) => void;
  readonly acknowledgeRestart: () => void;
  readonly releaseLock: () => void;
  readonly program: ProgramControl;
  readonly data: DataSync | null;
  /** `error` is set if the cluster or a store has rejected the run for good. */
  readonly onEnded: (status: number, error: unknown) => void;
  /** Receives an unexpected error, after which only a successor can continue. */
  readonly onCrash: (error: unknown) => void;
};

/** Feeds events to `step`, and performs its actions. */
export class RunLoop {
  readonly #deps: RunLoopDeps;
  readonly #tasks = new Map<Lane, AbortController>();
  readonly #events: RunEvent[] = [];
  #state: RunState;
  #comparisonCount = 0;
  #isStepping = false;
  #isPublishFailing = false;
  #fatalError: unknown = null;

  constructor(config: RunConfig, found: Inheritance, deps: RunLoopDeps) {
    this.#deps = deps;
    const first = recover(config, found, deps.nowMs());
    this.#state = first.state;
    this.#process(first);
  }

  get state(): RunState {
    return this.#state;
  }

  dispatch(event: RunEvent): void {
    this.#events.push(event);
    if (!this.#isStepping) this.#process(null);
  }

  /** Call several times a second. Deadlines are checked against the clock, because timers fire late. */
  tick(): void {
    if (this.#fatalError !== null) this.dispatch({ kind: 'fatal' });
    this.dispatch({ kind: this.#deps.data?.hasNewAnswer() === true ? 'answered' : 'tick' });
  }

  /** Ends the run as soon as no program is running. */
  fail(error: unknown): void {
    this.#fatalError ??= error;
    this.dispatch({ kind: 'fatal' });
  }

  /** Call after connecting to the cluster, and whenever the run's record there changes. */
  async observeRecord(): Promise<void> {
    const { data } = this.#deps;
    const isSuperseded = await data?.isSuperseded().catch(() => null);
    if (data === null || isSuperseded === null || this.#state.phase.kind !== 'standby') return;
    if (isSuperseded === true) {
      this.dispatch({ kind: 'superseded' });
      data.clearOutdatedProblems();
    }
    const count = ++this.#comparisonCount;
    const refusal = await data.findRefusal();
    // A machine that has the lock by now compares the options itself.
    if (count === this.#comparisonCount && this.#state.phase.kind === 'standby')
      this.dispatch({ kind: 'compared', refusal });
  }

  #process(first: StepResult | null): void {
    this.#isStepping = true;
    try {
      if (first !== null) this.#perform(first);
      for (let event = this.#events.shift(); event !== undefined; event = this.#events.shift()) {
        this.#perform(step(this.#state, event, this.#deps.nowMs()));
      }
    } finally {
      this.#isStepping = false;
    }
  }

  #perform({ actions, state }: StepResult): void {
    this.#state = state;
    this.#deps.show(state);
    for (const action of actions) this.#performAction(action);
  }

  #performAction(action: RunAction): void {
    const { data, program } = this.#deps;
    switch (action.kind) {
      case 'cancel':
        return this.#tasks.get(action.lane)?.abort();
      case 'log':
        return this.#deps.log(action.line);
      case 'acknowledgeRestart':
        return this.#deps.acknowledgeRestart();
      case 'releaseLock':
        return this.#deps.releaseLock();
      case 'end':
        return this.#deps.onEnded(action.status, this.#fatalError);
      case 'inspect':
        this.#comparisonCount++;
        return this.#load((signal) => data?.inspect(action.isRestart, action.token, signal));
      case 'prepare':
        return this.#load((signal) => data?.prepare(action.plan, action.token, signal));
      case 'startProgram':
        return this.#run('phase', (signal) => this.#startProgram(action.token, signal));
      case 'adoptProgram':
        return program.adopt();
      case 'watchProgram': {
        const signal = this.#begin('phase');
        return program.watch(signal, (event) => {
          if (signal.aborted) return;
          this.dispatch(event.kind === 'died' ? { ...event, random: this.#deps.random() } : event);
        });
      }
      case 'awaitRequests':
        return this.#run('phase', async (signal) => {
          await program.awaitRequests(signal);
          return { kind: 'drained' };
        });
      case 'awaitVariables':
        return this.#run('phase', async (signal) =>
          (await program.awaitVariables(action.delayMs, signal))
            ? { kind: 'variablesChanged' }
            : undefined,
        );
      case 'stopProgram':
        return this.#run('phase', async () => {
          await program.stop(action.graceMs, action.death);
          return { kind: 'terminated' };
        });
      case 'killProgram':
        return program.kill();
      case 'save': {
        const { isFinal, token } = action;
        const hasLock = (): boolean => this.#hasLock(token);
        return this.#run('save', async (signal) =>
          data?.save({ token, isFinal, signal, hasLock }, () =>
            this.dispatch({ kind: 'unchanged' }),
          ),
        );
      }
      case 'observeRecord':
        return void this.observeRecord().catch(this.#deps.onCrash);
      case 'markEnd':
        return data?.markEnd(action.end);
      case 'publish':
        return void this.#publish(action.token).catch(this.#deps.onCrash);
      case 'reportUnsaved':
        return data?.reportUnsaved(action.reason);
    }
  }

  #hasLock(token: number): boolean {
    return isLeaseAbove(this.#state, token, 'kill', this.#deps.nowMs());
  }

  async #startProgram(token: number, signal: AbortSignal): Promise<RunEvent> {
    // This process may have been suspended since the decision.
    const mayStart = (): boolean => {
      this.dispatch({ kind: 'tick' });
      return !signal.aborted;
    };
    try {
      await this.#deps.program.start(token, signal, mayStart);
      return { kind: 'started' };
    } catch (error) {
      const exit = { status: null, reason: `cannot start: ${errorMessage(error)}` };
      return { kind: 'died', exit, isHung: false, random: this.#deps.random() };
    }
  }

  async #publish(token: number): Promise<void> {
    let problem: string | null = null;
    try {
      await this.#deps.data?.publish(token, () => this.#hasLock(token));
    } catch (error) {
      problem = errorMessage(error);
    }
    if (problem !== null && !this.#isPublishFailing) {
      this.#deps.log(`cannot record the state of the data in the cluster: ${problem}`);
    }
    this.#isPublishFailing = problem !== null;
    this.dispatch({ kind: 'published', isDone: problem === null });
  }

  #load(work: (signal: AbortSignal) => Promise<RunEvent> | undefined): void {
    this.#run('phase', async (signal) =>
      work(signal)?.catch((error: unknown) => void this.fail(error)),
    );
  }

  #begin(lane: Lane): AbortSignal {
    this.#tasks.get(lane)?.abort();
    const controller = new AbortController();
    this.#tasks.set(lane, controller);
    return controller.signal;
  }

  #run(lane: Lane, work: (signal: AbortSignal) => Promise<RunEvent | undefined>): void {
    const signal = this.#begin(lane);
    work(signal)
      .then((event) => {
        if (event !== undefined && !signal.aborted) this.dispatch(event);
      })
      .catch(this.#deps.onCrash);
  }
}
