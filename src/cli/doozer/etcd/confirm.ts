import { MirrorError } from '../../../agent/mirror/index.ts';
import { askYesOrNo } from '../../kit/ask.ts';
import type { EtcdContext } from './options.ts';

/** Prints the plan, and asks unless `--yes` is given. @throws MirrorError without a yes. */
export async function confirm(
  { options, terminal }: EtcdContext,
  plan: readonly string[],
  question: string,
): Promise<void> {
  for (const line of plan) terminal.printError(line);
  if (options.yes) return;
  if (terminal.prompt === undefined)
    throw new MirrorError('there is no terminal to confirm this; add --yes');
  if (!(await askYesOrNo(terminal.prompt, question))) throw new MirrorError('it was not confirmed');
}
