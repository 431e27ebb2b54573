// Finds the programs of `doozer run --one` that wait for the operator or for their store, for `doozer status`.
import { findClusterProblem, holderProblems, parseLastRun } from '../../agent/run-state/index.ts';
import { ClusterError, decodeUtf8 } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { checkServiceName } from '../../core/services/index.ts';
import { readClusterRunState } from '../runs.ts';
import type { ClusterStatus, StatusProblem } from './cluster-status.ts';
import { toProblem } from './invalid-files.ts';

const timeoutMs = 2000;
const checkedMax = 100;
const loadFailure = 'run-cannot-load';
const reportedProblems: readonly string[] = [holderProblems.choice, holderProblems.loadFails];

/** Adds the open choices and the failing loads of the runs that the caller may read. */
export async function addWaitingRuns(
  client: Client,
  status: ClusterStatus,
): Promise<ClusterStatus> {
  let found: readonly StatusProblem[];
  try {
    found = await listWaitingRuns(client);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    if (error.code === 'ERR_ACCESS_DENIED') return status;
    const cause = `the files in /run could not be checked: ${error.message}`;
    const unchecked = toProblem('files-unchecked', cause, 'retry: `doozer status`');
    return { ...status, problems: [...status.problems, unchecked] };
  }
  const problems = found.filter(({ name }) => name !== loadFailure);
  // A store may return by itself, so its absence does not change the verdict.
  const warnings = [...status.warnings, ...found.filter(({ name }) => name === loadFailure)];
  if (problems.length === 0) return { ...status, warnings };
  const count = problems.length;
  return {
    ...status,
    verdict: 'degraded',
    why: [
      ...status.why,
      `${count} supervised ${count === 1 ? 'program needs' : 'programs need'} a choice`,
    ],
    problems: [...status.problems, ...problems],
    warnings,
  };
}

async function listWaitingRuns(client: Client): Promise<readonly StatusProblem[]> {
  const names = new Set<string>();
  const collect = async (file: string, isSuspect: (text: string) => boolean): Promise<void> => {
    for await (const { body, path } of client.walk(`/run/*/${file}`, { timeoutMs })) {
      const name = path.split('/')[2] ?? '';
      if (names.size === checkedMax) return;
      if (checkServiceName(name) === null && isSuspect(decodeUtf8(body))) names.add(name);
    }
  };
  await Promise.all([
    collect('status', (text) => reportedProblems.includes(text.trimEnd())),
    // `status` is missing for a moment whenever the lock passes between standbys.
    collect('last', (text) => parseLastRun(text)?.end === 'unsaved'),
  ]);
  const found = await Promise.all([...names].sort().map((name) => describeWait(client, name)));
  return found.flat();
}

async function describeWait(client: Client, name: string): Promise<readonly StatusProblem[]> {
  const run = await readClusterRunState(client, name);
  if (!reportedProblems.includes(run.problem ?? '')) return [];
  const { choice } = run;
  const cause = `${name} is not running: ${choice?.problem ?? findClusterProblem(run)}`;
  if (run.problem === holderProblems.loadFails)
    return [
      toProblem(
        loadFailure,
        cause,
        `see the reason, such as an absent store, on that machine: \`doozer run ${name}\``,
      ),
    ];
  const next = choice
    ? `start ${name} on the machine that ran it last; only if that is lost, ${choice.effect}: \`${choice.command}\``
    : `list the choices on that machine: \`doozer run ${name}\``;
  return [toProblem('run-needs-choice', cause, next)];
}
