// Starts the workers, and checks what they report.
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause, until } from '../support/wait.ts';
import type { WorkerReport, WorkerSettings } from './worker.ts';

export const shardCount = 64;

export type Worker = { readonly name: string; readonly child: ChildProcess; errors: string };

type Run = { readonly worker: Worker; readonly start: WorkerReport; endedAtMs: number | null };

export type Expectation = {
  /** The workers that must share the job afterwards. */
  readonly among: readonly Worker[];
  readonly moved: readonly number[];
  /** How many tasks must start again on the worker that had them. */
  readonly restarted?: number;
  /** The worker whose tasks are fenced instead of awaited. */
  readonly fenced?: Worker;
};

const program = fileURLToPath(new URL('worker.ts', import.meta.url));
const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6;

export class Workers {
  readonly #scratch: Scratch;
  readonly #reporter: Reporter;
  /** The runs of each shard, by token. */
  readonly #runs: Run[][] = Array.from({ length: shardCount }, () => []);
  readonly #saves: WorkerReport[] = [];

  constructor(scratch: Scratch, reporter: Reporter) {
    this.#scratch = scratch;
    this.#reporter = reporter;
  }

  start(name: string, settings: WorkerSettings): Worker {
    const named = { ...settings, options: { ...settings.options, name } };
    const child = fork(program, [JSON.stringify(named)], { silent: true });
    const worker = { name, child, errors: '' };
    child.stderr?.on('data', (chunk) => {
      worker.errors += chunk;
    });
    this.#scratch.atEnd(async () => void child.kill('SIGKILL'));
    child.on('message', (report: WorkerReport) => {
      const runs = this.#runs[report.shard] ?? [];
      const run = runs.find(({ start }) => start.token === report.token);
      if (report.kind === 'saved') this.#saves.push(report);
      else if (run !== undefined) run.endedAtMs = report.atMs;
      else runs.push({ worker, start: report, endedAtMs: null });
      runs.sort((a, b) => a.start.token - b.start.token);
    });
    return worker;
  }

  shardsOf(worker: Worker): number[] {
    return this.#runs.flatMap((runs, id) => (runs.at(-1)?.worker === worker ? [id] : []));
  }

  /** Runs `action`, waits until the job has settled, and prints what moved. `moved` lists the allowed counts. */
  async observe(title: string, action: () => Promise<Expectation> | Expectation): Promise<void> {
    const before = this.#runs.map((runs) => runs.at(-1));
    const beganAtMs = monotonicMs();
    const { among, fenced, moved: allowed, restarted = 0 } = await action();
    const findChanged = (): number[] =>
      before.flatMap((run, id) => (this.#runs[id]?.at(-1) === run ? [] : [id]));
    await until(`the job to settle after: ${title}`, 30_000, () =>
      this.#isSharedBy(among) && findChanged().length >= Math.min(...allowed) + restarted
        ? true
        : null,
    );
    // A needless move would follow soon.
    await pause(700);
    const changed = findChanged();
    const moved = changed.filter((id) =>
      this.#runs[id]?.some(
        ({ start, worker }) => start.atMs > beganAtMs && worker.name !== before[id]?.worker.name,
      ),
    );
    const pauses = changed.map((id) => this.#checkHandovers(id, beganAtMs, fenced));
    this.#reporter.result(
      `${title}: ${moved.length} shards moved; the longest pause was ${Math.round(Math.max(0, ...pauses))} ms`,
    );
    this.#reporter.log(`${title}: moved [${moved.join(' ')}]`);
    expect(allowed.includes(moved.length), `${allowed.join(' or ')} shards move`);
    expect(changed.length === moved.length + restarted, 'no other task pauses');
  }

  /** Checks that no task started from an older checkpoint than an earlier owner had saved. */
  checkCheckpoints(): void {
    for (const { offset, shard, token } of this.#saves)
      for (const { start } of this.#runs[shard] ?? [])
        expect(
          start.token <= token || start.offset >= offset,
          `shard ${shard} starts from at least ${offset} with token ${start.token}`,
        );
    this.#reporter.result(`none of ${this.#saves.length} acknowledged checkpoints was lost`);
  }

  #isSharedBy(workers: readonly Worker[]): boolean {
    const running = this.#runs.map((runs) => runs.at(-1)).filter((run) => run?.endedAtMs === null);
    const shares = workers.map((worker) => running.filter((run) => run?.worker === worker).length);
    const total = shares.reduce((sum, share) => sum + share);
    return total === shardCount && Math.max(...shares) - Math.min(...shares) <= 1;
  }

  /** Returns the longest time without a task. For a task that was fenced, it counts from the event. */
  #checkHandovers(id: number, sinceMs: number, fenced: Worker | undefined): number {
    const runs = this.#runs[id] ?? [];
    const pauses = runs.map(({ start }, i) => {
      const previous = runs[i - 1];
      if (start.atMs < sinceMs || previous === undefined) return 0;
      const hasReturned = previous.endedAtMs !== null && previous.endedAtMs <= start.atMs;
      expect(hasReturned || previous.worker === fenced, `shard ${id} has one task at a time`);
      return (
        start.atMs -
        (hasReturned && previous.worker !== fenced ? (previous.endedAtMs ?? 0) : sinceMs)
      );
    });
    return Math.max(...pauses);
  }
}
