import { statfsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Claim, claim, claimByFile, keeperName, programName } from './claim.ts';
import type { RunFolder } from './folder.ts';
import { forwardSignals } from './forward.ts';
import { type KeptView, keptViews } from './keep/views.ts';
import { Keeper, type Order, type RunPlan } from './keeper.ts';
import { isStopPending } from './process-one.ts';
import {
  ageMs,
  endRun,
  hasProc,
  holdersOf,
  mainProcessIn,
  type Process,
  processAt,
  processesOf,
  signalTo,
} from './processes.ts';
import { shellOf } from './program.ts';
import { type RunRecord, readRecord, writeRecord } from './record.ts';

/** The current status of a run. */
export type RunView = {
  readonly name: string;
  /** `null` if the run has no readable record. */
  readonly record: RunRecord | null;
  /** The program's main process and its age, or `null` if it is not running. */
  readonly program: { readonly pid: number; readonly ageMs: number } | null;
  /** The pids of the supervisor and the watchdog. */
  readonly keepers: readonly number[];
  /** The pids of any of these processes that a signal has suspended. */
  readonly stopped: readonly number[];
  /** If true, state and output can no longer be recorded. */
  readonly isDiskFull: boolean;
  /** The state of its kept directories. */
  readonly kept: readonly KeptView[];
};

/** Returns the status of a run, or `null` if it was never started. */
export function viewOf(folder: RunFolder): RunView | null {
  const record = readRecord(folder);
  if (record === null && !folder.read('keeper')) return null;
  const main = mainProcessOf(folder.mark());
  const keepers = keepersOf(folder);
  const all = main === null ? keepers : [main, ...keepers];
  return {
    name: folder.name,
    record,
    program: main && { pid: main.pid, ageMs: ageMs(main) },
    keepers: keepers.map(({ pid }) => pid),
    stopped: all.flatMap(({ isStopped, pid }) => (isStopped ? [pid] : [])),
    isDiskFull: statfsSync(folder.path).bavail === 0,
    kept: keptViews(folder),
  };
}

/**
 * Returns the child of the wrapper shell, or a remaining process of the program if the shell is
 * gone.
 */
function mainProcessOf(mark: string): Process | null {
  const shell = shellOf(mark);
  if (shell !== null) return mainProcessIn(shell) ?? shell;
  return (hasProc ? holdersOf(programName(mark)) : processesOf(mark, null))[0] ?? null;
}

/**
 * Returns the live supervisor and watchdog. Omits a supervisor that has finished and may only be
 * blocked on a paused terminal.
 */
const keepersOf = (folder: RunFolder): readonly Process[] =>
  ['keeper', 'second'].flatMap((file) => {
    const [pid, start, beat] = folder.read(file)?.split(' ') ?? [];
    const found = beat === 'end' ? null : processAt(Number(pid));
    return found !== null && found.start === start ? [found] : [];
  });

/**
 * Supervises a run whose directory exists, and resolves with the exit status. Returns `null` if the
 * run already has a supervisor. `takeSignals` receives the function that stops the run.
 */
export async function keep(
  plan: RunPlan,
  takeSignals: (stop: () => void) => void,
): Promise<number | null> {
  const name = await claimKeeper(plan.folder);
  if (name === null) return null;
  const mark = plan.folder.mark();
  const endForwarding = forwardSignals((signal) => {
    const shell = shellOf(mark);
    const main = shell && mainProcessIn(shell);
    if (main !== null) signalTo(main, signal);
  });
  try {
    const keeper = new Keeper(plan);
    takeSignals(() => keeper.stop());
    if (isStopPending()) keeper.stop();
    return await keeper.run();
  } finally {
    endForwarding();
    name.release();
  }
}

/**
 * Returns `null` if another supervisor holds the claim. Retries, because one that was just killed
 * may still be exiting.
 */
async function claimKeeper(folder: RunFolder): Promise<Claim | null> {
  for (let attempt = 0; attempt < 20; attempt++) {
    const [other] = folder.read('keeper')?.split(' ') ?? [];
    const isThere = keepersOf(folder).some(({ pid }) => pid === Number(other));
    if (isThere) return null;
    const socket = await claim(keeperName(folder.mark()));
    const name = socket?.fd === null ? claimByFile(folder.path) : socket;
    if (name !== null) return name;
    // Random, so that two candidates do not keep colliding.
    await sleep(25 + Math.random() * 50);
  }
  return null;
}

/** Returns true if a supervisor or a watchdog is running. */
export const isKept = (folder: RunFolder): boolean => keepersOf(folder).length > 0;

/** A program without a health check counts as started after running this long. */
const startedMs = 1000;

/** Returns why a restarted program is not healthy yet, or `null` if it is. */
function whyUnwell(record: RunRecord | null, shell: Process): string | null {
  if (record?.state !== 'running') return 'it has not started yet';
  const { health } = record;
  if (health !== null)
    return health.state === 'passing' ? null : health.reason || 'no health check has passed';
  return ageMs(shell) < startedMs ? 'it has only just started' : null;
}

/**
 * Stops a run or restarts its program. Resolves with `null` when it has stopped or is healthy
 * again, or with a reason if the program died or `stopMs` elapsed. If both supervisor and watchdog
 * are gone, this process stops the program itself, and a restart fails.
 */
export async function order(
  folder: RunFolder,
  wanted: Exclude<Order, 'run'>,
  { graceMs, stopMs }: { readonly graceMs: number; readonly stopMs: number },
): Promise<string | null> {
  const mark = folder.mark();
  const before = shellOf(mark);
  folder.write('order', wanted);
  // A suspended supervisor would not read the order.
  for (const one of keepersOf(folder)) signalTo(one, 'SIGCONT');
  const endMs = performance.now() + stopMs;
  let why = 'it has not exited yet';
  while (performance.now() < endMs) {
    const now = shellOf(mark);
    if (wanted === 'restart') {
      const death = deathSinceOrder(folder);
      if (death !== null) return `it ${death}`;
      if (!isKept(folder)) return 'it is no longer supervised';
      const unwell =
        now !== null && now.pid !== before?.pid ? whyUnwell(readRecord(folder), now) : why;
      if (unwell === null) return null;
      why = unwell;
    } else if (!isKept(folder)) {
      const name = now && (await claimKeeper(folder));
      if (now !== null && name === null) continue;
      const record = readRecord(folder);
      const first = now && { shell: now, signal: record?.stopSignal ?? 'SIGTERM' };
      const left = await endRun({ leader: now, first, mark, name: programName(mark) }, graceMs);
      name?.release();
      if (now !== null && record !== null) {
        writeRecord(folder, { ...record, state: 'ended', since: new Date().toISOString() });
      }
      return left.length === 0 ? null : `process ${left[0]?.pid} does not exit`;
    }
    await sleep(100);
  }
  return why;
}

/**
 * Returns why the program died after the supervisor carried out a restart order, or `null` if it
 * did not die.
 */
function deathSinceOrder(folder: RunFolder): string | null {
  const death = readRecord(folder)?.lastDeath ?? null;
  const isDone = folder.read('order') === 'run';
  const isNew = death !== null && Date.parse(death.at) >= folder.writtenAtMs('order');
  return isDone && isNew ? death.why : null;
}
