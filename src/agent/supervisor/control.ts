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

/** A run as it is now. */
export type RunView = {
  readonly name: string;
  /** `null`: nothing is noted of it. */
  readonly record: RunRecord | null;
  /** The program's process, and for how long it has run; `null`: it does not run. */
  readonly program: { readonly pid: number; readonly ageMs: number } | null;
  /** The processes that watch over it. */
  readonly keepers: readonly number[];
  /** Those of all these that stand still, since somebody has stopped them. */
  readonly stopped: readonly number[];
  /** Nothing can be noted any more, nor what the program says. */
  readonly isDiskFull: boolean;
  /** The folders that travel with it. */
  readonly kept: readonly KeptView[];
};

/** `null`: there never was one. */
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

/** What was started by the shell around it, or is left without one. */
function mainProcessOf(mark: string): Process | null {
  const shell = shellOf(mark);
  if (shell !== null) return mainProcessIn(shell) ?? shell;
  return (hasProc ? holdersOf(programName(mark)) : processesOf(mark, null))[0] ?? null;
}

/** Those that live. One that is done may still wait for a terminal that was stopped. */
const keepersOf = (folder: RunFolder): readonly Process[] =>
  ['keeper', 'second'].flatMap((file) => {
    const [pid, start, beat] = folder.read(file)?.split(' ') ?? [];
    const found = beat === 'end' ? null : processAt(Number(pid));
    return found !== null && found.start === start ? [found] : [];
  });

/**
 * Makes this process the keeper of a run that has a folder; `null`: it has a keeper. `takeSignals` is told what to call
 * when somebody wants the run to end. Resolves with the status to end with.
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

/** `null`: another process has it. One that has just been killed may be on its way out. */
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

/** Whether somebody watches over it. */
export const isKept = (folder: RunFolder): boolean => keepersOf(folder).length > 0;

/** A program whose health nobody checks has started when it has run for so long. */
const startedMs = 1000;

/** Why a program that was started anew is not well yet; `null`: it is. */
function whyUnwell(record: RunRecord | null, shell: Process): string | null {
  if (record?.state !== 'running') return 'it has not started yet';
  const { health } = record;
  if (health !== null)
    return health.state === 'passing' ? null : health.reason || 'no check passed';
  return ageMs(shell) < startedMs ? 'it has only just started' : null;
}

/**
 * Stops a run, or starts its program anew, and resolves when that is done and it is well, with `null`; or with why not: the
 * program died before, or `stopMs` are over. A run whose keepers are both gone is stopped from here; nobody would start it
 * anew.
 */
export async function order(
  folder: RunFolder,
  wanted: Exclude<Order, 'run'>,
  { graceMs, stopMs }: { readonly graceMs: number; readonly stopMs: number },
): Promise<string | null> {
  const mark = folder.mark();
  const before = shellOf(mark);
  folder.write('order', wanted);
  // What stands still would not read it.
  for (const one of keepersOf(folder)) signalTo(one, 'SIGCONT');
  const endMs = performance.now() + stopMs;
  let why = 'it has not ended yet';
  while (performance.now() < endMs) {
    const now = shellOf(mark);
    if (wanted === 'restart') {
      const death = deathSinceOrder(folder);
      if (death !== null) return `it ${death}`;
      if (!isKept(folder)) return 'nobody watches over it any more';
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
      return left.length === 0 ? null : `process ${left[0]?.pid} does not end`;
    }
    await sleep(100);
  }
  return why;
}

/** Why the program died after its keeper had carried out the order to start it anew; `null`: it did not. */
function deathSinceOrder(folder: RunFolder): string | null {
  const death = readRecord(folder)?.lastDeath ?? null;
  const isDone = folder.read('order') === 'run';
  const isNew = death !== null && Date.parse(death.at) >= folder.writtenAtMs('order');
  return isDone && isNew ? death.why : null;
}
