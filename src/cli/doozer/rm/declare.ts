import type { Command } from 'commander';
import { limits } from '../../../base/index.ts';
import { checkHelp, formatExamples } from '../help-texts.ts';
import { messageOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { parseWholeOption } from '../value-parsers.ts';

export function addRmCommand(program: Command, act: Act): void {
  program
    .command('rm <path...>')
    .summary('delete files or directories')
    .description(`Deletes each <path> in turn. Exit status 1 if one does not exist, unless --force or --yes is given.

A directory needs --recursive, which asks for confirmation on a terminal and prints the command that undoes the deletion.
An empty variable may produce "/" or a trailing slash, so these need that confirmation or --yes, even with --force. Up to
${limits.transactionOperationsMax} files of a directory are deleted atomically, and more in several steps. Files that are written during the deletion
are kept and listed on standard error, and the exit status is 1. --recursive never deletes files in /ctl.

${checkHelp}

With --json, prints {"path": PATH, "deleted": COUNT, "changed": [PATH...]} for each path.`)
    .option('-r, --recursive', 'delete directories and everything below them')
    .option('-f, --force', 'ignore missing paths, and never ask for confirmation')
    .option(
      '--if-revision <rev>',
      'delete one file only if it was last written at this revision',
      parseWholeOption,
    )
    .addOption(messageOption)
    .addHelpText('after', formatExamples(['doozer rm /config/colour', 'doozer rm -r /config/old']))
    .action(act(async () => (await import('./rm.ts')).rm, { outlivesReader: true }));
}
