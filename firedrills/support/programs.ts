// Finds and runs programs of other projects.
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { CannotRun } from './cannot-run.ts';
import type { Scratch } from './processes.ts';

/** Returns the path of a program on PATH. @throws CannotRun, naming the packages to install. */
export function findProgram(name: string, packages: string): string {
  const { PATH = '' } = process.env;
  const paths = PATH.split(delimiter).map((directory) => join(directory, name));
  const found = paths.find((path) => existsSync(path));
  if (found === undefined) throw new CannotRun(`needs ${name}: install ${packages}`);
  return found;
}

/** A program that writes its output to NAME.log, and is killed when the drill ends. */
export class Program {
  readonly #child: ChildProcess;
  readonly #logFile: string;
  /** Resolves with the exit status, or `null` after a signal or a failure to start. */
  readonly ended: Promise<number | null>;

  constructor(
    scratch: Scratch,
    name: string,
    [command = '', ...args]: readonly string[],
    options: SpawnOptions = {},
  ) {
    if (scratch.isClosing) throw new Error(`cannot start ${name}: the drill is stopping`);
    this.#logFile = join(scratch.folder, `${name}.log`);
    const log = openSync(this.#logFile, 'a');
    const stdio: SpawnOptions['stdio'] = ['ignore', log, log];
    this.#child = spawn(command, args, { cwd: scratch.folder, stdio, ...options });
    closeSync(log);
    this.ended = new Promise((resolve) => {
      this.#child.once('exit', resolve).once('error', () => resolve(null));
    });
    scratch.atEnd(() => this.stop('SIGKILL'));
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  get output(): string {
    return readFileSync(this.#logFile, 'utf8');
  }

  /** Waits for the program to exit and returns its output. @throws with the output if it fails. */
  async finish(): Promise<string> {
    const status = await this.ended;
    if (status === 0) return this.output;
    throw new Error(`${this.#child.spawnfile} exited with status ${status}: ${this.output}`);
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#child.kill(signal);
  }

  async stop(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    this.#child.kill(signal);
    await this.ended;
  }
}
