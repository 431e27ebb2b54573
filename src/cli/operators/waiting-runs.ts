// Finds the programs of `doozer run --one` that wait for the operator, for `doozer status`.
import { findClusterProblem, holderProblems, parseLastRun } from '../../agent/run-state/index.ts';
import { ClusterError, decodeUtf8 } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { checkServiceName } from '../../core/services/index.ts';
import { readClusterRunState } from '../run/cluster-state.ts';
import type { CommandContext } from '../subcommand.ts';
import type { ClusterStatus, StatusProblem } from './cluster-status.ts';
import { toProblem } from './invalid-files.ts';

const timeoutMs = 2000;
const checkedMax = 100;

/** Adds the open choices of the runs that the caller may read. */
export async function addWaitingRuns(
  { connect }: CommandContext,
  status: ClusterStatus,
): Promise<ClusterStatus> {
  let problems: readonly StatusProblem[];
  try {
    problems = await listOpenChoices(await connect());
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    if (error.code === 'ERR_ACCESS_DENIED') return status;
    const cause = `the files in /run could not be checked: ${error.message}`;
    const unchecked = toProblem('files-unchecked', cause, 'retry: `doozer status`');
    return { ...status, problems: [...status.problems, unchecked] };
  }
  if (problems.length === 0) return status;
  const count = problems.length;
  return {
    ...status,
    verdict: 'degraded',
    why: [
      ...status.why,
      `${count} supervised ${count === 1 ? 'program needs' : 'programs need'} a choice`,
    ],
    problems: [...status.problems, ...problems],
  };
}

async function listOpenChoices(client: Client): Promise<readonly StatusProblem[]> {
  const names = new Set<string>();
  const collect = async (file: string, isSuspect: (text: string) => boolean): Promise<void> => {
    for await (const { body, path } of client.walk(`/run/*/${file}`, { timeoutMs })) {
      const name = path.split('/')[2] ?? '';
      if (names.size === checkedMax) return;
      if (checkServiceName(name) === null && isSuspect(decodeUtf8(body))) names.add(name);
    }
  };
  await Promise.all([
    collect('status', (text) => text.trimEnd() === holderProblems.choice),
    // `status` is missing for a moment whenever the lock passes between standbys.
    collect('last', (text) => parseLastRun(text)?.end === 'unsaved'),
  ]);
  const found = await Promise.all(
    [...names].sort().map((name) => describeOpenChoice(client, name)),
  );
  return found.flat();
}

async function describeOpenChoice(client: Client, name: string): Promise<readonly StatusProblem[]> {
  const run = await readClusterRunState(client, name);
  if (run.problem !== holderProblems.choice) return [];
  const { choice } = run;
  const cause = `${name} is not running: ${choice?.problem ?? findClusterProblem(run)}`;
  const next = choice
    ? `start ${name} on the machine that ran it last; only if that is lost, ${choice.effect}: \`${choice.command}\``
    : `list the choices on that machine: \`doozer run ${name}\``;
  return [toProblem('run-needs-choice', cause, next)];
}
