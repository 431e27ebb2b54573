import { isFlagOn } from '../../arguments/flags.ts';
import { askYesOrNo } from '../../ask.ts';
import type { CommandContext } from '../../subcommand.ts';
import { MirrorError } from './errors.ts';

/** Prints the plan, and asks unless `--yes` is given. @throws MirrorError without a yes. */
export async function confirm(
  { flags, terminal }: CommandContext,
  plan: readonly string[],
  question: string,
): Promise<void> {
  for (const line of plan) terminal.printError(line);
  if (isFlagOn(flags, 'yes')) return;
  if (terminal.prompt === undefined)
    throw new MirrorError('there is no terminal to confirm this; add --yes');
  if (!(await askYesOrNo(terminal.prompt, question))) throw new MirrorError('it was not confirmed');
}
