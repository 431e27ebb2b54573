import { fork, spawnSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { CannotRun } from './support/cannot-run.ts';
import { expectNoBlockingReads } from './support/health.ts';
import { UsageError } from './support/options.ts';
import { checkNeeds, type DrillPlan } from './support/plan.ts';
import { Scratch, top } from './support/processes.ts';
import { Reporter, type SummaryRow } from './support/reporter.ts';
import { nowMs } from './support/wait.ts';

/** Each drill.ts exports this function as `drill`, and a `DrillPlan` as `drillPlan`. */
export type Drill = (
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
) => Promise<void>;

type DrillResult = 'ok' | 'failed' | 'skipped';

/** The time that a hung drill gets to stop its processes. */
const cleanupMsMax = 30_000;
/** The exit status for a drill that cannot run here. GNU test runners use 77 for a skipped test. */
const skippedStatus = 77;

const directory = new URL('.', import.meta.url);
const names = readdirSync(directory)
  .filter((name) => existsSync(new URL(`${name}/drill.ts`, directory)))
  .sort();
/** Drills mostly wait, so `all` runs this many concurrently. */
const concurrency = 2;
const rows: SummaryRow[] = [];
/** The `skipped:` lines of the drills of `all` that cannot run here. */
const skipLines: string[] = [];
/**
 * True in a child process that reports to a parent: a drill of `all`, or one that runs in a
 * namespace.
 */
const isChild = process.send !== undefined;

const messageOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

const loadDrill = (name: string): Promise<{ drill: Drill; drillPlan: DrillPlan }> =>
  import(new URL(`${name}/drill.ts`, directory).href);

async function runDrill(name: string, argv: readonly string[]): Promise<DrillResult> {
  if (!isChild) process.stdout.write(`\n# ${name}\n`);
  const { drill, drillPlan } = await loadDrill(name);
  const scratch = new Scratch();
  const reporter = new Reporter();
  let keep = false;
  let stopping = false;
  // Ctrl-C arrives twice, from the terminal and from npm.
  const stop = () => {
    if (!stopping) void scratch.cleanUp().finally(() => process.exit(130));
    stopping = true;
  };
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
  for (const signal of signals) process.on(signal, stop);
  if (isChild) process.on('disconnect', stop);
  const hung = setTimeout(() => {
    process.stdout.write(`not ok: ${name} hangs; its directory is ${scratch.folder}\n`);
    void scratch.cleanUp(true).finally(() => process.exit(1));
  }, drillPlan.timeoutMs(argv));
  try {
    checkNeeds(drillPlan);
    await drill(scratch, reporter, argv);
    await expectNoBlockingReads(scratch.nodes);
    for (const figure of reporter.results) process.stdout.write(`${name}: ${figure}\n`);
    if (!isChild) process.stdout.write(`ok: ${name}\n`);
    return 'ok';
  } catch (error) {
    if (stopping) return await new Promise<never>(() => {});
    if (error instanceof UsageError) throw error;
    if (error instanceof CannotRun) {
      process.stdout.write(`skipped: ${name}: ${error.message}\n`);
      return 'skipped';
    }
    keep = true;
    const again = reporter.seed === null ? '' : ` (--seed ${reporter.seed})`;
    process.stdout.write(`not ok: ${name}: ${messageOf(error)}${again}\n`);
    for (const node of scratch.nodes.slice(-10)) {
      process.stdout.write(`--- the log of ${node.address} (pid ${node.pid})\n${node.tail()}\n`);
    }
    process.stdout.write(`its directory is kept: ${scratch.folder}\n`);
    return 'failed';
  } finally {
    clearTimeout(hung);
    for (const signal of signals) process.off(signal, stop);
    process.off('disconnect', stop);
    await scratch.cleanUp(keep);
    if (reporter.row !== null) {
      rows.push(reporter.row);
      process.send?.(reporter.row);
    }
  }
}

/**
 * Runs a drill in a child process and prints its output when it exits. A drill that fails to exit
 * is killed with its process group.
 */
async function runInChild(name: string, argv: readonly string[]): Promise<DrillResult> {
  const { drillPlan } = await loadDrill(name);
  const child = fork(fileURLToPath(import.meta.url), [name, ...argv], {
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
    detached: true,
  });
  const hung = setTimeout(() => {
    process.stdout.write(`not ok: ${name} hangs and is being killed\n`);
    if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
  }, drillPlan.timeoutMs(argv) + cleanupMsMax);
  child.on('message', (row: SummaryRow) => rows.push(row));
  const ended = new Promise<number | null>((resolve) => child.on('exit', resolve));
  const output = child.stdout === null ? '' : await text(child.stdout);
  const status = await ended;
  clearTimeout(hung);
  const result = status === 0 ? 'ok' : status === skippedStatus ? 'skipped' : 'failed';
  if (result === 'skipped') skipLines.push(...(output.match(/^skipped: .*$/gm) ?? []));
  process.stdout.write(`\n# ${name}\n${output}${result === 'ok' ? `ok: ${name}\n` : ''}`);
  return result;
}

function printTable(): void {
  const head = ['drill', 'operations', 'faults', 'unknown', 'violations', 'longest outage'];
  const lines = rows.map((row) => [
    row.drill,
    String(row.operations),
    String(row.faults),
    String(row.unknown),
    String(row.violations),
    `${row.longestOutageMs} ms`,
  ]);
  process.stdout.write('\n');
  for (const line of [head, ...lines]) {
    const cells = line.map((cell, i) => (i === 0 ? cell.padEnd(16) : cell.padStart(16)));
    process.stdout.write(`${cells.join('')}\n`);
  }
}

async function groupDrills(): Promise<Record<DrillPlan['inAll'], string[]>> {
  const groups: Record<DrillPlan['inAll'], string[]> = {
    first: [],
    concurrent: [],
    alone: [],
    omitted: [],
  };
  for (const name of names) groups[(await loadDrill(name)).drillPlan.inAll].push(name);
  return groups;
}

/** Rebuilds the programs that the drills start, if the source has changed. An installed package has no build script. */
function buildPrograms(): void {
  const script = join(top, 'tools', 'build.mjs');
  if (!existsSync(script)) return;
  const { status } = spawnSync(process.execPath, [script, '--progress'], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
  process.env['DOOZER_CODE_CACHE'] = join(top, 'dist', 'code-cache');
}

async function main(selected: string, argv: readonly string[]): Promise<number> {
  const startMs = nowMs();
  const results: Record<DrillResult, number> = { ok: 0, failed: 0, skipped: 0 };
  if (selected === 'all') {
    const groups = await groupDrills();
    const left = [...groups.first, ...groups.concurrent];
    const oneByOne = async () => {
      for (let name = left.shift(); name !== undefined; name = left.shift()) {
        results[await runInChild(name, argv)]++;
      }
    };
    await Promise.all(Array.from({ length: concurrency }, oneByOne));
    for (const name of groups.alone) results[await runInChild(name, argv)]++;
    const omitted = `omitted, because they take minutes; run them by name: ${groups.omitted.join(' ')}`;
    process.stdout.write(`\n${[...skipLines, omitted].join('\n')}\n`);
  } else {
    results[await runDrill(selected, argv)]++;
  }
  const { ok, failed, skipped } = results;
  if (!isChild) {
    if (rows.length > 0) printTable();
    const seconds = Math.round((nowMs() - startMs) / 1000);
    process.stdout.write(`\n${ok} passed, ${failed} failed, ${skipped} skipped, in ${seconds} s\n`);
  }
  return failed > 0 ? 1 : skipped > 0 ? skippedStatus : 0;
}

const [wanted = '', ...words] = process.argv.slice(2);
if (wanted !== 'all' && !names.includes(wanted)) {
  process.stderr.write(
    `usage: npm run drill -- NAME|all [--seconds N] [--seed N]\n  drills: ${names.join(' ')}\n`,
  );
  process.exitCode = 2;
} else {
  if (!isChild) buildPrograms();
  try {
    // Exit explicitly, because the clients of a failed drill may still be reconnecting.
    process.exit(await main(wanted, words));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    process.stderr.write(`${error.message}\n`);
    process.exitCode = 2;
  }
}
