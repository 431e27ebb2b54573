import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';

export type SubprocessOptions = Omit<SpawnOptions, 'stdio'> & {
  /** The file to which the output is appended. Without it, stdin, stdout and stderr are pipes. */
  readonly logFile?: string;
  readonly hasIpc?: boolean;
  /** If util-linux is installed, the kernel kills it when this process dies for any reason. */
  readonly isTethered?: boolean;
};

export type CommandResult = {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
};

let tether: readonly string[] | undefined;

function findTether(): readonly string[] {
  const args = ['--pdeathsig', 'KILL'];
  tether ??= spawnSync('setpriv', [...args, 'true']).status === 0 ? ['setpriv', ...args] : [];
  return tether;
}

/** A process that a test, drill or benchmark has started. Signals go only to its pid. */
export class Subprocess {
  readonly child: ChildProcess;
  /** Empty if the output goes to pipes. */
  readonly logFile: string;
  /** Resolves with the exit status, or `null` after a signal or a failure to start. */
  readonly ended: Promise<number | null>;
  readonly #name: string;

  constructor(command: readonly string[], options: SubprocessOptions = {}) {
    const { logFile = '', hasIpc = false, isTethered = false, ...spawnOptions } = options;
    const [program = '', ...args] = isTethered ? [...findTether(), ...command] : command;
    const log = logFile === '' ? 'pipe' : openSync(logFile, 'a');
    const stdio: SpawnOptions['stdio'] = [log === 'pipe' ? 'pipe' : 'ignore', log, log];
    if (hasIpc) stdio.push('ipc');
    this.child = spawn(program, args, { ...spawnOptions, stdio });
    if (log !== 'pipe') closeSync(log);
    // A program may exit without reading its input.
    this.child.stdin?.on('error', () => {});
    this.#name = command[0] ?? '';
    this.logFile = logFile;
    this.ended = new Promise((resolve) => {
      this.child.once('close', resolve).once('error', () => resolve(null));
    });
  }

  get pid(): number {
    if (this.child.pid === undefined) throw new Error(`${this.#name} did not start`);
    return this.child.pid;
  }

  get isRunning(): boolean {
    const { pid, exitCode, signalCode } = this.child;
    return pid !== undefined && exitCode === null && signalCode === null;
  }

  /** The contents of the log file. */
  get output(): string {
    return this.logFile === '' ? '' : readFileSync(this.logFile, 'utf8');
  }

  /** Returns the last lines of the log file, for failure reports. */
  tail(lines = 15): string {
    return this.output.split('\n').slice(-lines).join('\n');
  }

  /** @throws with the end of the log file if the process has exited. */
  expectRunning(): void {
    if (!this.isRunning) throw new Error(`${this.#name} has exited:\n${this.tail()}`);
  }

  /** Waits for the exit and returns the log file's contents. @throws with them if it fails. */
  async finish(): Promise<string> {
    const status = await this.ended;
    if (status === 0) return this.output;
    throw new Error(`${this.#name} exited with status ${status}: ${this.output}`);
  }

  /** Writes `input` to a process with pipes, and returns its output when it has exited. */
  async communicate(input: string | Uint8Array | null = null): Promise<CommandResult> {
    const [stdout, stderr]: [Buffer[], Buffer[]] = [[], []];
    this.child.stdout?.on('data', (chunk: Buffer) => stdout.push(chunk));
    this.child.stderr?.on('data', (chunk: Buffer) => stderr.push(chunk));
    if (input !== null) this.child.stdin?.end(input);
    const status = await this.ended;
    return { status, stdout: `${Buffer.concat(stdout)}`, stderr: `${Buffer.concat(stderr)}` };
  }

  signal(name: NodeJS.Signals): void {
    if (this.isRunning) this.child.kill(name);
  }

  async stop(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    this.signal(signal);
    await this.ended;
  }

  kill(): Promise<void> {
    return this.stop('SIGKILL');
  }

  /** Stops it as a service manager does: SIGTERM, even if it is paused, and SIGKILL after `patienceMs`. */
  async end(patienceMs = 10_000): Promise<void> {
    const timer = setTimeout(() => this.signal('SIGKILL'), patienceMs);
    this.signal('SIGTERM');
    this.signal('SIGCONT');
    await this.ended;
    clearTimeout(timer);
  }
}
