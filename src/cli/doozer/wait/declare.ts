import type { Command } from 'commander';
import { formatExamples, globAndRecordHelp, reconnectHelp } from '../help-texts.ts';
import { revisionOption, timeoutOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';

export function addWaitCommand(program: Command, act: Act): void {
  program
    .command('wait <glob>')
    .summary('wait for one change')
    .description(`Prints one record for the first change to a file that matches <glob>, at the current revision or later. With --revision, starts
at that revision, which may be anywhere in the retained history. With --timeout, gives up after that time with exit status 2.

If the connected node fails, the command continues on another one.
${reconnectHelp}

${globAndRecordHelp}`)
    .addOption(revisionOption)
    .addOption(timeoutOption)
    .addHelpText('after', formatExamples(["doozer wait '/config/**' --timeout 30s"]))
    .action(act(async () => (await import('./wait.ts')).wait));
}
