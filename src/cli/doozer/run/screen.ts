import { join } from 'node:path';
import type { choiceCommands, RunView } from '../../../agent/supervisor/index.ts';
import { formatShellCommand, limits } from '../../../base/index.ts';
import type { ClusterRunState } from '../../../operations/runs.ts';
import { formatElapsed } from '../../kit/output/table.ts';
import { formatTitledRows, wrapText } from '../../kit/output/wrap-text.ts';
import { choiceRows, clusterRunRows, isEmpty } from './cluster-state.ts';

type ProgramExit = NonNullable<NonNullable<RunView['record']>['lastDeath']>;

export type RunStatus = RunView & {
  readonly folder: string;
  readonly host: string;
  /** The last lines of the program's output. */
  readonly lines: readonly string[];
  /** The run's cluster-wide state, the reason why it is unavailable, or `null` for a local run. */
  readonly others: ClusterRunState | string | null;
  /** Why the command exits with 1, or `null`. */
  readonly problem: string | null;
};

/** Formats the status of a run: its state, machine, uptime, last exit and suggested next step. */
export function formatRunStatus(
  run: RunStatus,
  listChoices: typeof choiceCommands,
  isSuccessorOverdue = false,
): string {
  const { folder, host, keepers, lines, name, others, record } = run;
  const last = record?.lastDeath ?? null;
  const rows: (readonly [string, string])[] = [];
  if (record !== null) {
    rows.push(['directory', record.cwd]);
    if (record.health !== null) rows.push(['health', formatHealth(record.health)]);
  }
  if (typeof others === 'string') rows.push(['cluster', others]);
  else if (others !== null) rows.push(...clusterRunRows(name, others));
  if (record?.envProblem && keepers.length > 0) rows.push(['variables', record.envProblem]);
  rows.push(['last exit', last === null ? 'none' : formatLastExit(last, record?.deaths ?? 0)]);
  if (last !== null) rows.push(['reason', `it ${last.why}`]);
  if (run.isDiskFull) {
    rows.push(['disk', `FULL: output may be lost; free up space for ${folder}`]);
  }
  for (const one of run.kept) {
    rows.push(['data', formatKeptDirectory(one)]);
    if (one.loss && run.program !== null) rows.push(['started from', one.loss]);
    for (const { command, effect } of keepers.length > 0 ? listChoices(folder, one) : [])
      rows.push(['choice', `to ${effect}: \`${command}\``]);
  }
  if (hasRemoteChoice(run)) rows.push(...choiceRows(run.others));
  if (run.problem) rows.push(['problem', run.problem]);
  rows.push(['next', isSuccessorOverdue ? overdueStep : formatNextStep(run)]);
  const program = record === null ? '' : `program      ${formatShellCommand(record.program)}\n`;
  const parts = [
    `${wrapText(`${name} on ${host} ${formatRunState(run)}`, 0)}\n`,
    program + formatTitledRows(rows),
  ];
  if (last !== null && last.lines.length > 0)
    parts.push(block('output before the last exit', last.lines));
  if (lines.length > 0) parts.push(block(`the end of ${join(folder, 'output')}`, lines));
  return parts.join('\n');
}

/** Returns true if the standbys wait for a choice that no supervisor on this machine shows. */
function hasRemoteChoice(run: RunStatus): run is RunStatus & { readonly others: ClusterRunState } {
  const { keepers, kept, others } = run;
  const isShown = keepers.length > 0 && kept.some(({ question }) => question);
  return !isShown && typeof others !== 'string' && others?.choice !== undefined;
}

const overdueStep =
  'its watchdog cannot start a new supervisor; the reason is in the standard error of the command that started the run';

const block = (title: string, lines: readonly string[]): string =>
  `${title}:\n${lines.map((line) => `  ${line}\n`).join('')}`;

/** Summarises the run's state in a few words. */
export function formatRunState({ keepers, kept, program, record, stopped }: RunView): string {
  if (program !== null) {
    const how = stopped.includes(program.pid)
      ? 'is SUSPENDED'
      : `runs for ${formatElapsed(program.ageMs)}`;
    const is = `${how}, process ${program.pid}`;
    if (keepers.length === 0) return `${is}, and has NO SUPERVISOR`;
    return record?.state === 'stopping' ? `is being stopped, process ${program.pid}` : is;
  }
  if (keepers.length > 0) {
    if (record?.refusal) return 'DOES NOT RUN or stand by: its options differ';
    if (record?.state === 'standby') return 'stands by: another machine may run it';
    if (record?.phase?.kind === 'saving') return 'has stopped, and is making its final save';
    const next = record?.nextStart ?? null;
    if (next === null && kept.some(({ problem }) => problem !== null)) {
      return 'DOES NOT RUN: waiting for its data';
    }
    if (record?.phase?.kind === 'loading') return 'DOES NOT RUN yet: loading its data';
    if (next === null && record?.envProblem) return 'DOES NOT RUN: waiting for its variables';
    const inMs = next === null ? 0 : -sinceMs(next);
    return `DOES NOT RUN, and will restart ${inMs < 1000 ? 'now' : `in ${formatElapsed(inMs)}`}`;
  }
  if (record?.state === 'misconfigured') return 'DOES NOT RUN: its configuration is wrong';
  return record?.state === 'ended' ? 'was stopped' : 'DOES NOT RUN, and has no supervisor';
}

function formatNextStep({
  keepers,
  kept,
  name,
  others,
  problem: runProblem,
  program,
  record,
  stopped,
}: RunStatus): string {
  if (stopped.length > 0) {
    return `resume its suspended processes (${stopped.length}): \`kill -CONT ${stopped.join(' ')}\``;
  }
  if (keepers.length > 0) {
    if (record?.refusal)
      return `run \`doozer run --stop ${name}\`, and start it with the right options`;
    const hasChoice = typeof others !== 'string' && others?.choice !== undefined;
    if (hasChoice || kept.some(({ question }) => question)) return 'see the choices above';
    if (record?.phase?.kind === 'saving') {
      return record.phase.isSaveFailing
        ? `fix the problem with its data before --stop-time elapses, or give up the changes: \`doozer run --stop --force ${name}\``
        : 'wait for the save';
    }
    if (record?.state === 'standby') {
      if (typeof others === 'string') {
        return `find out why the cluster does not respond, since no machine can start ${name} without it`;
      }
      return runProblem
        ? `on the machine that has the lock: \`doozer run ${name}\``
        : 'nothing on this machine; the output is on the machine that runs it';
    }
    if (record?.phase?.kind === 'loading') {
      return kept.some(({ problem }) => problem !== null)
        ? 'fix the problem with its data; the load is retried'
        : 'wait for the load';
    }
    if (record?.envProblem)
      return 'fix the problem with its variables; they are then applied at once';
    if (program === null && record?.lastDeath?.lines.some(isPortTaken) === true) {
      return 'another program is using its port; to find it, run `sudo ss -ltnp`';
    }
    const [, address] = /^(\S+): connection refused$/.exec(record?.health?.reason ?? '') ?? [];
    if (program !== null && address !== undefined && record?.health?.state !== 'passing') {
      return `unless it is still starting, make the program listen on ${address}, or add --advertise 127.0.0.1 if it listens only there; --port does not set PORT`;
    }
    if (record?.health?.state === 'unknown' && record.health.reason !== '' && program !== null)
      return `unless it is still starting, fix the cause, then run \`doozer run --restart ${name}\``;
    if (record?.health?.state === 'failing' || program === null) {
      return `check the output below, fix the cause, then run \`doozer run --restart ${name}\``;
    }
    if (kept.some(({ isConsistent }) => !isConsistent))
      return 'start it with --before-save, to get consistent saves';
    if (kept.some(({ problem }) => problem !== null)) return 'fix the problem with its data';
    if (typeof others === 'string')
      return 'restore access to the cluster, where it may not be registered';
    const isUnlisted = others !== null && isEmpty(others) && program.ageMs > limits.serviceLengthMs;
    return isUnlisted
      ? "the cluster does not list it; the supervisor's messages give the reason"
      : 'nothing';
  }
  const first = record?.state === 'misconfigured' ? 'fix its configuration, then ' : '';
  if (record?.unit) return `${first}start its unit: \`sudo systemctl start ${record.unit}\``;
  const line = formatShellCommand(record?.line ?? ['run', '--local', name, '--', 'PROGRAM']);
  // A backquote would break the formatting of the command.
  const typed = line.includes('`') ? `the original command of ${name}` : `\`doozer ${line}\``;
  return `${first}start it again from its directory: ${typed}`;
}

const isPortTaken = (line: string): boolean => /EADDRINUSE|address already in use/i.test(line);

const formatHealth = ({
  reason,
  since,
  state,
}: NonNullable<NonNullable<RunView['record']>['health']>): string => {
  const span = formatElapsed(sinceMs(since));
  if (state === 'unknown') return `not healthy yet, for ${span}${reason && `: ${reason}`}`;
  return state === 'passing' ? `passing for ${span}` : `FAILING for ${span}: ${reason}`;
};

function formatKeptDirectory({
  consistentAt,
  isCommand = false,
  isCopy,
  folder,
  isConsistent,
  problem,
  savedAt,
  store,
}: RunView['kept'][number]): string {
  const age = savedAt === null ? 'NOT SAVED yet' : `saved ${formatElapsed(sinceMs(savedAt))} ago`;
  const fallback = consistentAt
    ? `the last consistent save is ${formatElapsed(sinceMs(consistentAt))} old`
    : 'there is no consistent save';
  const torn = isConsistent ? '' : `, NOT CONSISTENT: the directory changes too fast; ${fallback}`;
  const problemSuffix = problem === null ? '' : `; PROBLEM: ${problem}`;
  if (isCopy) return `${folder}, a copy from ${store}; it is not saved`;
  if (isCommand) return `${age} by --save${problemSuffix}`;
  return `${folder}, ${age} in ${store}${torn}${problemSuffix}`;
}

function formatLastExit({ at, ranMs }: ProgramExit, count: number): string {
  const ran = ranMs === null ? '' : `, after running for ${formatElapsed(ranMs)}`;
  const times = count < 2 ? '' : `; ${count} times since the run started`;
  return `${formatElapsed(sinceMs(at))} ago${ran}${times}`;
}

const sinceMs = (time: string): number => Date.now() - Date.parse(time);
