// Implements `--stop`, and `--restart` on this machine.
import { findUnsaved, getDrainMsMax, type KeptView } from '../../../agent/run-state/index.ts';
import type { RunDirectory, RunView } from '../../../agent/supervisor/index.ts';
import { limits } from '../../../base/index.ts';
import { durationText, parseOptionalDuration } from '../../kit/arguments/durations.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { RunContext } from './options.ts';
import { runDurationRule, runUsageError } from './usage-error.ts';

const defaultGraceMs = 10_000;
const defaultStopMs = 90_000;

/** Returns `--grace` and `--stop-time`, or their defaults. */
export function parseStopTimes(
  { options, graceMs: grace }: RunContext,
  fallbackMs = defaultStopMs,
) {
  const stopMs =
    parseOptionalDuration(options.stopTime, '--stop-time', runDurationRule) ?? fallbackMs;
  const graceMs = grace ?? Math.min(defaultGraceMs, stopMs / 2);
  if (graceMs >= 0 && graceMs < stopMs) return { graceMs, stopMs };
  throw runUsageError(
    `--grace ${durationText(graceMs)}: must be less than --stop-time, ${durationText(stopMs)}`,
  );
}

/** Returns `--drain`, or its default. @throws CliError */
export function parseDrainTime(context: RunContext): number {
  const { graceMs, stopMs } = parseStopTimes(context);
  const drainMs = parseOptionalDuration(context.options.drain, '--drain', {
    ...runDurationRule,
    minMs: 0,
  });
  if (drainMs === null) return limits.runDrainMs;
  if (drainMs <= getDrainMsMax(stopMs, graceMs)) return drainMs;
  throw runUsageError(
    `--drain ${durationText(drainMs)}: must be at most half of the time that --stop-time (${durationText(stopMs)}) leaves after --grace (${durationText(graceMs)}); raise --stop-time`,
  );
}

export async function sendRunRequest(
  context: RunContext,
  folder: RunDirectory,
  order: 'stop' | 'restart',
): Promise<number> {
  const { isSupervised, sendOrder, readRunView } = await import(
    '../../../agent/supervisor/index.ts'
  );
  const { name } = folder;
  const before = readRunView(folder);
  const times = parseStopTimes(context, Math.max(defaultStopMs, before?.record?.stopMs ?? 0));
  if (order === 'restart' && !isSupervised(folder)) {
    const hint = `"doozer run ${name}" shows what to do`;
    throw new CliError(`Error: cannot restart ${name}: it has no supervisor; ${hint}`, status.not);
  }
  const isActive = before?.program !== null || isSupervised(folder);
  const options = {
    stopMs: parseOptionalDuration(context.options.stopTime, '--stop-time', runDurationRule),
    isForced: context.lifts('stop-unsaved'),
  };
  const reason = isActive ? await sendOrder(folder, order, times, options) : null;
  if (reason !== null) {
    const failure = order === 'stop' ? 'was not stopped' : 'is unhealthy after its restart';
    throw new CliError(
      `Error: ${name} ${failure}: ${reason}; see "doozer run ${name}"`,
      status.failed,
      { effect: 'unknown' },
    );
  }
  if (order === 'restart') {
    await context.print(`${name} was restarted\n`, { name, restarted: true });
    return status.done;
  }
  const unsaved = listUnsaved(before, readRunView(folder));
  for (const { folder: data, problem } of unsaved)
    context.printNotice(`NOT SAVED: ${data}: ${problem}`);
  await context.print(`${name} is ${isActive ? 'stopped' : 'not running'}\n`, {
    name,
    stopped: isActive,
    ...(unsaved.length > 0 && { notSaved: unsaved.map((one) => one.folder) }),
  });
  if (unsaved.length === 0) return status.done;
  // Only a running supervisor can tell the standbys to start without the changes.
  const isAwaited = before?.record?.among === 'one' && !(isActive && options.isForced);
  if (options.isForced && !isAwaited) return status.done;
  const remedy = isAwaited
    ? `run this on a standby: doozer run --choose newest ${name}`
    : 'add --force';
  context.printNotice(
    `doozer: start ${name} here again to save its changes; to give them up, ${remedy}`,
  );
  return status.not;
}

function listUnsaved(before: RunView | null, after: RunView | null): readonly KeptView[] {
  // A record of a release up to 0.6.0 has no phase, so its state before the stop decides.
  const owesSave =
    after?.record?.phase?.owesSave ??
    ['running', 'waiting', 'stopping'].includes(before?.record?.state ?? '');
  return findUnsaved({ owesSave }, after?.kept ?? []);
}
