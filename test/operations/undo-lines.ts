import { describeAction } from '../../src/core/undo/index.ts';
import { planUndo } from '../../src/operations/undo/one-change.ts';

/** Returns the plan for the change that has the write at `revision`, with a line for each step. */
export async function planLines(client, path: string, revision: number) {
  const undo = await planUndo(client, path, revision);
  return {
    ...undo,
    lines: undo.plan.listSteps().map(({ file }) => `${describeAction(file)} ${file.path}`),
  };
}
