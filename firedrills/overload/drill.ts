import { errorMessage, formatByteSize } from '../../src/base/index.ts';
import { statusKib } from '../support/health.ts';
import { parseIntegerOptions, selectShard, takeOption, UsageError } from '../support/options.ts';
import { type DrillPlan, minuteMs, readCount } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect } from '../support/wait.ts';
import type { Call } from './connection.ts';
import type { DataIds } from './data.ts';
import { listEtcdCalls } from './etcd-calls.ts';
import { listHttpCalls } from './http-calls.ts';
import { listLegacyCalls } from './legacy-calls.ts';
import { listNativeCalls } from './native-calls.ts';
import { Target } from './target.ts';
import { type Load, ways } from './ways.ts';

export const drillPlan: DrillPlan = {
  needs: ['Linux'],
  inAll: 'omitted',
  // `--seconds` applies to each of hundreds of cases.
  timeoutMs: (argv) => 60 * minuteMs * Math.max(1, readCount(argv, '--seconds')),
};

export const listCalls = (ids: DataIds): Call[] => [
  ...listHttpCalls(ids),
  ...listEtcdCalls(),
  ...listNativeCalls(ids),
  ...listLegacyCalls(),
];

/** Overloads a small node with every route and call, each in four ways. */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const { only, shard, ...size } = parseOptions(argv);
  let target = await Target.start(scratch);
  let calls = listCalls(target.ids);
  const cases = calls
    .flatMap((call, callIndex) =>
      Object.entries(ways).map(([way, run]) => ({ name: `${call.name}: ${way}`, callIndex, run })),
    )
    .filter(({ name }) => only.test(name));
  const failures: string[] = [];
  let longestMs = 0;
  try {
    if (cases.length === 0) throw new UsageError(`--only ${only.source}: matches no case`);
    const selected = selectShard(cases, shard);
    for (const { name, callIndex, run } of selected) {
      try {
        const call = calls[callIndex] as Call;
        const callCount = Math.ceil(size.callCount / (call.isLargeUpload === true ? 4 : 1));
        const waitedMs = await runCase(run, { ...size, callCount, target, call, connections: [] });
        longestMs = Math.max(longestMs, waitedMs);
        reporter.log(`${name}: the bystander waited ${waitedMs} ms; peak ${formatPeak(target)}`);
      } catch (error) {
        const reason = target.node.isRunning ? errorMessage(error) : 'the node crashed';
        reporter.log(`${name}: FAILED: ${reason} (${target.node.logFile})`);
        failures.push(name);
        if (await target.tryRecover()) continue;
        await target.stop();
        target = await Target.start(scratch);
        calls = listCalls(target.ids);
      }
    }
    expect(failures.length === 0, `all cases pass, but these failed:\n${failures.join('\n')}`);
    reporter.result(`${selected.length} cases; the bystander waited at most ${longestMs} ms`);
    reporter.result(`peak resident memory ${formatPeak(target)}`);
  } finally {
    await target.stop();
  }
}

/** Returns the bystander's longest round. */
async function runCase(run: (load: Load) => Promise<void>, load: Load): Promise<number> {
  const { connections, durationMs, target } = load;
  let waitedMs: number;
  try {
    await run(load);
    await target.waitUntilIdle(durationMs);
    waitedMs = await target.checkBystander();
  } finally {
    for (const connection of connections) connection.close();
  }
  await target.checkRecovery();
  return Math.max(waitedMs, await target.checkBystander());
}

const formatPeak = ({ node }: Target): string =>
  formatByteSize(statusKib(node.pid, 'VmHWM') * 1024);

function parseOptions(
  argv: readonly string[],
): Pick<Load, 'callCount' | 'durationMs'> & { only: RegExp; shard: string } {
  const others = [...argv];
  const pattern = takeOption(others, '--only') ?? '';
  const shard = takeOption(others, '--shard') ?? '1/1';
  const { calls, seconds } = parseIntegerOptions(others, { calls: 2000, seconds: 1 });
  if (calls < 1) throw new UsageError('--calls 0: must be at least 1');
  try {
    return { only: new RegExp(pattern), shard, callCount: calls, durationMs: 1000 * seconds };
  } catch (error) {
    throw new UsageError(`--only ${pattern}: ${errorMessage(error)}`);
  }
}
