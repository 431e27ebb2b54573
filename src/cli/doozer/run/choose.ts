import {
  type Choice,
  choiceNames,
  describeUnsaved,
  findClusterProblem,
  holderProblems,
} from '../../../agent/run-state/index.ts';
import type { RunDirectory } from '../../../agent/supervisor/index.ts';
import { ClusterError, truncateForMessage } from '../../../base/index.ts';
import { findAwaitedRun, readClusterRunState } from '../../../operations/runs.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import { withTemporaryClient } from './cluster-state.ts';
import { runUsageError } from './usage-error.ts';

/**
 * Implements `--choose`: tells a waiting supervisor which version of the data to use for its `--keep`
 * directory.
 */
export async function chooseDataVersion(
  context: CommandContext,
  runDirectory: RunDirectory,
  given: string,
): Promise<number> {
  const { isSupervised, readRunView, writeAnswer } = await import(
    '../../../agent/supervisor/index.ts'
  );
  const { name } = runDirectory;
  const choice = choiceNames.find((one) => one === given);
  if (choice === undefined) {
    throw runUsageError(
      `--choose ${truncateForMessage(given)}: expected one of ${choiceNames.join(', ')}`,
    );
  }
  const view = readRunView(runDirectory);
  const views = isSupervised(runDirectory) ? (view?.kept ?? []) : [];
  const questions = views.flatMap(({ question }) => question ?? []);
  if (questions.length === 0) {
    const isShared = view === null || view.record?.among === 'one';
    if (isShared)
      return printChoice(context, name, choice, [await chooseInCluster(context, name, choice)]);
    throw new CliError(describeNoChoice(name), status.not);
  }
  const effects = questions.flatMap((question) => {
    const option = question.options.find((one) => one.choice === choice);
    if (option === undefined) return [];
    if (writeAnswer(runDirectory, question, choice)) return [option.effect];
    throw new CliError(`Error: cannot write to ${runDirectory.path}: is the disk full?`);
  });
  if (effects.length > 0) return printChoice(context, name, choice, effects);
  const offered = new Set(questions.flatMap(({ options }) => options.map((one) => one.choice)));
  const message = `Error: "${choice}" is not a choice for ${name} now; use ${[...offered].join(' or ')}`;
  throw new CliError(message, status.not);
}

const describeNoChoice = (name: string): string =>
  `Error: ${name} is not waiting for a choice on this machine`;

/** Gives up the unsaved changes that the standbys wait for, and returns the effect. @throws CliError */
async function chooseInCluster(
  context: CommandContext,
  name: string,
  choice: Choice,
): Promise<string> {
  const refuse = (detail: string): CliError =>
    new CliError(describeNoChoice(name) + detail, status.not);
  let isWriting = false;
  return withTemporaryClient(context, async (client) => {
    const others = await readClusterRunState(client, name);
    const unsaved = await findAwaitedRun(client, name, others);
    if (unsaved === null) {
      const isAsking = others.problem === holderProblems.choice;
      throw refuse(isAsking ? `; ${findClusterProblem(others)}, which must be made there` : '');
    }
    if (choice !== 'newest') throw refuse('; from here, the only choice is newest');
    isWriting = true;
    if (await unsaved.giveUp()) return describeUnsaved(name, unsaved.last, Date.now()).effect;
    const message = `Error: the state of ${name} has just changed; see "doozer run ${name}"`;
    throw new CliError(message, status.not);
  }).catch((error: unknown) => {
    if (isWriting || !(error instanceof ClusterError)) throw error;
    throw refuse(`, and the cluster cannot be queried: ${error.message}`);
  });
}

async function printChoice(
  context: CommandContext,
  name: string,
  choice: Choice,
  effects: readonly string[],
): Promise<number> {
  const lines = effects.map((effect) => `${name} will ${effect}\n`).join('');
  await context.print(`${lines}"doozer run ${name}" shows the result\n`, { name, choice });
  return status.done;
}
