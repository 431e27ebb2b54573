import type { ChildProgram } from '../../src/cli/kit/process/child.ts';
import type { TerminatingSignal } from '../../src/cli/kit/process/signals.ts';
import { ClosedOutput, type Terminal } from '../../src/cli/kit/terminal.ts';

/** A fake program that exits when the test calls `end`. */
export class FakeChild implements ChildProgram {
  readonly identity = null;
  readonly listRunningPids = (): readonly number[] => [];
  readonly words: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly signals: string[] = [];
  /** Called with each signal. */
  onSignal: (name: string) => void = () => undefined;
  end: (status: number) => void = () => undefined;
  readonly exitStatus = new Promise<number>((resolve) => {
    this.end = resolve;
  });

  constructor(words: readonly string[], env: Readonly<Record<string, string>>) {
    this.words = words;
    this.env = env;
  }

  readonly sendSignal = (name: NodeJS.Signals): void => {
    this.signals.push(name);
    this.onSignal(name);
  };
  readonly forwardSignal = this.sendSignal;
  readonly stopTerminalHelpers = (): void => undefined;
}

/** A fake terminal that records output and lets tests send input and signals. */
export class FakeTerminal implements Terminal {
  readonly env: Record<string, string | undefined>;
  readonly #input: Uint8Array;
  readonly #output: Uint8Array[] = [];
  /** The messages written to standard error. A message may span several lines. */
  readonly errorMessages: string[] = [];
  readonly #interruption = new AbortController();
  /** Set this to `undefined` to simulate standard error being a file or pipe. */
  showProgressLine: Terminal['showProgressLine'] = () => undefined;
  /** Simulates a closed standard output. */
  closed = false;
  inputsRead = 0;
  readonly children: FakeChild[] = [];
  #signalHandler: ((signal: TerminatingSignal) => void) | null = null;
  /** If set, `startProgram` throws this error. */
  startFailure: Error | null = null;

  constructor(input: string | Uint8Array = '', env: Record<string, string | undefined> = {}) {
    this.#input = typeof input === 'string' ? Buffer.from(input) : input;
    this.env = env;
  }

  /** Standard output, byte for byte. */
  get output(): string {
    return Buffer.concat(this.#output).toString('latin1');
  }

  /** Standard error. */
  get errors(): string {
    return this.errorMessages.map((line) => `${line}\n`).join('');
  }

  get interrupted(): AbortSignal {
    return this.#interruption.signal;
  }

  readonly readInput = async (): Promise<Uint8Array> => {
    this.inputsRead += 1;
    return this.#input;
  };

  readonly write = async (output: string | Uint8Array): Promise<void> => {
    if (this.closed) throw new ClosedOutput();
    this.#output.push(typeof output === 'string' ? Buffer.from(output) : Uint8Array.from(output));
  };

  readonly printError = (line: string): void => {
    this.errorMessages.push(line);
  };

  readonly interceptSignals = (taker: (signal: TerminatingSignal) => void) => {
    this.#signalHandler = taker;
    return () => {
      this.#signalHandler = null;
    };
  };

  readonly startProgram = async (
    words: readonly string[],
    env: Readonly<Record<string, string>>,
  ) => {
    if (this.startFailure !== null) throw this.startFailure;
    const child = new FakeChild(words, env);
    this.children.push(child);
    return child;
  };

  /** Replace this to simulate an editor. */
  runEditor: Terminal['runEditor'] = async () => 0;

  /** Simulates a signal to the process. */
  receive(signal: TerminatingSignal): void {
    if (this.#signalHandler !== null) this.#signalHandler(signal);
    else if (signal === 'SIGINT') this.pressCtrlC();
  }

  pressCtrlC(): void {
    this.#interruption.abort();
  }
}
