import { type ChildProcess, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The repository root, relative to the compiled file. */
export const top = fileURLToPath(new URL('../../..', import.meta.url));
const doozerFile = join(top, 'bin', 'doozer.js');

export type CommandResult = {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
};

/** A doozerd process started by a drill. Signals go only to its pid. */
export class Doozerd {
  readonly address: string;
  readonly args: readonly string[];
  readonly logFile: string;
  /** True if it runs through `via`, and so perhaps in another network namespace. */
  readonly isWrapped: boolean;
  readonly process: ChildProcess;
  readonly ended: Promise<number | null>;
  #wasStopped = false;

  /**
   * `via` is a command prefix that executes the node under the same pid, such as `ip netns exec
   * NAME`. `release` is the directory of the package to run.
   */
  constructor(
    directory: string,
    address: string,
    args: readonly string[],
    via: readonly string[] = [],
    release = top,
  ) {
    this.address = address;
    this.args = args;
    this.isWrapped = via.length > 0;
    this.logFile = join(directory, `${address.replace(':', '-')}.log`);
    const log = openSync(this.logFile, 'a');
    const program = join(release, 'bin', 'doozerd.js');
    const [command = process.execPath, ...argv] = [...via, process.execPath, program, ...args];
    this.process = spawn(command, argv, {
      cwd: directory,
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    this.ended = new Promise((resolve) => this.process.once('exit', resolve));
  }

  get pid(): number {
    if (this.process.pid === undefined) throw new Error(`doozerd ${this.address} did not start`);
    return this.process.pid;
  }

  get isRunning(): boolean {
    return this.process.exitCode === null && this.process.signalCode === null;
  }

  /** True if the process exited without the drill stopping it. */
  get exitedUnexpectedly(): boolean {
    return !this.isRunning && !this.#wasStopped;
  }

  signal(name: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL' | 'SIGTERM'): void {
    if (!this.isRunning) return;
    if (name === 'SIGKILL' || name === 'SIGTERM') this.#wasStopped = true;
    process.kill(this.pid, name);
  }

  async kill(): Promise<void> {
    this.signal('SIGCONT');
    this.signal('SIGKILL');
    await this.ended;
  }

  /** Returns the last lines of its log, for failure reports. */
  tail(lines = 15): string {
    return readFileSync(this.logFile, 'utf8').split('\n').slice(-lines).join('\n');
  }
}

/**
 * A temporary directory and the processes that a drill started in it. `cleanUp` kills them and
 * removes the directory.
 */
export class Scratch {
  readonly folder = mkdtempSync(join(tmpdir(), 'doozer-drill-'));
  readonly nodes: Doozerd[] = [];
  /** True once `cleanUp` has started. A process that starts later would outlive the drill. */
  isClosing = false;
  readonly #clients: ChildProcess[] = [];
  readonly #cleanups: ((keep: boolean) => Promise<void>)[] = [];

  doozerd(
    address: string,
    args: readonly string[],
    via: readonly string[] = [],
    release?: string,
  ): Doozerd {
    const node = new Doozerd(this.folder, address, args, via, release);
    this.nodes.push(node);
    return node;
  }

  /**
   * Registers a cleanup to run after all processes have exited, in reverse order. It is passed
   * whether the directory is kept.
   */
  atEnd(cleanup: (keep: boolean) => Promise<void>): void {
    this.#cleanups.unshift(cleanup);
  }

  /** Runs `doozer ARGS` to completion. */
  doozer(
    uri: string,
    args: readonly string[],
    stdin: string | Uint8Array = '',
  ): Promise<CommandResult> {
    const child = this.client(uri, args);
    const out: Buffer[] = [];
    const err: Buffer[] = [];
    child.stdout?.on('data', (chunk: Buffer) => out.push(chunk));
    child.stderr?.on('data', (chunk: Buffer) => err.push(chunk));
    child.stdin?.on('error', () => {});
    child.stdin?.end(stdin);
    return new Promise((resolve) => {
      child.once('close', (status) =>
        resolve({
          status,
          stdout: Buffer.concat(out).toString(),
          stderr: Buffer.concat(err).toString(),
        }),
      );
    });
  }

  /** Starts `doozer ARGS` and leaves it running, as `watch` needs. See `Doozerd` for `via`. */
  client(uri: string, args: readonly string[], via: readonly string[] = []): ChildProcess {
    const [command = '', ...argv] = [...via, process.execPath, doozerFile, ...args];
    const child = spawn(command, argv, {
      cwd: this.folder,
      env: { ...process.env, DOOZER_URI: uri },
      stdio: ['pipe', 'pipe', 'pipe'],
    });
    this.#clients.push(child);
    return child;
  }

  /** With `keep`, the logs and data are left in place for debugging. */
  async cleanUp(keep = false): Promise<void> {
    this.isClosing = true;
    for (const client of this.#clients) client.kill('SIGKILL');
    await Promise.all(this.nodes.map((node) => node.kill()));
    for (const cleanup of this.#cleanups.splice(0)) await cleanup(keep);
    const isEmpty = readdirSync(this.folder).length === 0;
    if (!keep || isEmpty) rmSync(this.folder, { recursive: true, force: true });
  }
}

/**
 * The lowest port to use. The range lies below the ephemeral ports, which an outgoing connection
 * could take while a node is down.
 */
const lowestPort = 10_000;
/**
 * Concurrent drills use separate ranges, because a node may start long after its port was found
 * free.
 */
const portsEach = 1000;
const { VITEST_POOL_ID: testWorker } = process.env;
const rangeNumber = testWorker === undefined ? process.pid : process.ppid + Number(testWorker);
const firstPort = lowestPort + portsEach * (rangeNumber % 22);

/** The ports handed out most recently, so that concurrent clusters in this process never share one. */
const allocated = new Set<number>();

/** The stored data of the releases names its nodes' ports, so its tests cannot use others. */
const isRecordedInSamples = (port: number): boolean => [151, 291].includes(Math.floor(port / 100));

/** Returns ports on 127.0.0.1 that were just free. No port is returned twice within 500. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let tries = 0; ports.length < count; tries++) {
    if (tries > 100 * count) throw new Error('found no free ports');
    const port = randomInt(firstPort, firstPort + portsEach);
    if (allocated.has(port) || isRecordedInSamples(port)) continue;
    allocated.add(port);
    const [oldest = port] = allocated;
    if (allocated.size > portsEach / 2) allocated.delete(oldest);
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
