// Keeps three workers running, as a supervisor would, and collects their runs.
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import type { Scratch } from '../support/processes.ts';
import { Subprocess } from '../support/subprocess.ts';
import { expect, until } from '../support/wait.ts';

export type Worker = {
  readonly process: Subprocess;
  /** It may have lost its lease during the current event. */
  isSuspect: boolean;
};

export type Run = {
  readonly id: number;
  readonly worker: Worker;
  readonly startMs: number;
  endMs: number;
  hasFailed: boolean;
};

const program = fileURLToPath(new URL('worker.ts', import.meta.url));
const workerCount = 3;

export const monotonicMs = (): number => Number(process.hrtime.bigint() / 1_000_000n);

export class Workers {
  readonly fleet = new Set<Worker>();
  readonly runs: Run[] = [];
  readonly #addresses: readonly string[];
  #hasEnded = false;

  constructor(scratch: Scratch, addresses: readonly string[]) {
    this.#addresses = addresses;
    for (let i = 0; i < workerCount; i++) this.#start();
    scratch.atEnd(async () => {
      this.#hasEnded = true;
      await Promise.all([...this.fleet].map((worker) => worker.process.kill()));
    });
  }

  /** Resolves once the replacement has started a job. */
  async stop(worker: Worker): Promise<void> {
    const before = new Set(this.fleet);
    await this.#awaitRun((one) => one === worker);
    worker.process.signal('SIGTERM');
    expect((await worker.process.ended) === 0, 'a worker stops with status 0');
    await this.#awaitRun((one) => !before.has(one));
  }

  signal(worker: Worker, name: NodeJS.Signals): void {
    worker.isSuspect = true;
    worker.process.signal(name);
  }

  suspectAll(): void {
    for (const worker of this.fleet) worker.isSuspect = true;
  }

  clearSuspicion(): void {
    for (const worker of this.fleet) worker.isSuspect = false;
  }

  async #awaitRun(isWanted: (worker: Worker) => boolean): Promise<void> {
    await until(
      'a worker to start a job',
      60_000,
      () => this.runs.find(({ worker }) => isWanted(worker)) ?? null,
    );
  }

  #start(): void {
    const command = [process.execPath, program, this.#addresses.join(',')];
    const worker = { process: new Subprocess(command, { isTethered: true }), isSuspect: false };
    const { stderr, stdout } = worker.process.child;
    this.fleet.add(worker);
    stderr?.pipe(process.stderr);
    if (stdout) createInterface(stdout).on('line', (line) => this.#record(worker, line));
    void worker.process.ended.then((status) => {
      worker.isSuspect ||= status !== 0;
      this.fleet.delete(worker);
      if (!this.#hasEnded) this.#start();
    });
  }

  #record(worker: Worker, line: string): void {
    const [kind, ...numbers] = line.split(' ');
    const [id = 0, atMs = 0] = numbers.map(Number);
    if (kind === 'start') {
      this.runs.push({ id, worker, startMs: atMs, endMs: Infinity, hasFailed: false });
      return;
    }
    const run = this.runs.find(
      (one) => one.id === id && one.worker === worker && one.endMs === Infinity,
    );
    if (run) Object.assign(run, { endMs: atMs, hasFailed: kind === 'failure' });
  }
}
