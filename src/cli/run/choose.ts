import { choiceNames } from '../../agent/run-state/index.ts';
import type { RunDirectory } from '../../agent/supervisor/index.ts';
import { truncateForMessage } from '../../base/index.ts';
import { CliError, status } from '../output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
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
    '../../agent/supervisor/index.ts'
  );
  const { name } = runDirectory;
  const choice = choiceNames.find((one) => one === given);
  if (choice === undefined) {
    throw runUsageError(
      `--choose ${truncateForMessage(given)}: expected one of ${choiceNames.join(', ')}`,
    );
  }
  const views = isSupervised(runDirectory) ? (readRunView(runDirectory)?.kept ?? []) : [];
  const questions = views.flatMap(({ question }) => question ?? []);
  if (questions.length === 0) {
    throw new CliError(`Error: ${name} is not waiting for a choice on this machine`, status.not);
  }
  const effects = questions.flatMap((question) => {
    const option = question.options.find((one) => one.choice === choice);
    if (option === undefined) return [];
    if (writeAnswer(runDirectory, question, choice)) return [option.effect];
    throw new CliError(`Error: cannot write to ${runDirectory.path}: is the disk full?`);
  });
  if (effects.length === 0) {
    const offered = new Set(questions.flatMap(({ options }) => options.map((one) => one.choice)));
    const message = `Error: "${choice}" is not a choice for ${name} now; use ${[...offered].join(' or ')}`;
    throw new CliError(message, status.not);
  }
  const lines = effects.map((effect) => `${name} will ${effect}\n`).join('');
  await context.print(`${lines}"doozer run ${name}" shows the result\n`, { name, choice });
  return status.done;
}
