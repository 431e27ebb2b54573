import { applySteps, type BulkOperation, type Steps } from '../../../operations/files/steps.ts';
import { withProgress } from '../../kit/output/progress.ts';
import type { CommandContext } from '../subcommand.ts';

/** Applies the steps of a plan, with a progress line and the warnings on standard error. */
export async function runSteps(
  { connect, printNotice, terminal }: CommandContext,
  steps: Steps,
  operation: BulkOperation,
): ReturnType<typeof applySteps> {
  const client = await connect();
  const notify = (message: string): void => printNotice(`doozer: ${message}`);
  return withProgress(terminal, (show) =>
    applySteps(client, steps, { ...operation, notify, show }),
  );
}
