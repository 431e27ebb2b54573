import type { Command } from 'commander';
import { limits } from '../../../base/index.ts';
import { formatExamples, resultHelp, targetHelp } from '../help-texts.ts';
import { messageOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';

export function addCpCommand(program: Command, act: Act): void {
  program
    .command('cp <source> <target>')
    .summary('copy a file or directory')
    .description(`Copies <source>, as of one revision, to <target>. The copy of a file with a TTL expires with it. A copy has no lease, so a
file with one needs --allow permanent-copy, as does overwriting a file that has a lease or a TTL with a permanent one.
--recursive omits locks and service instances.
${targetHelp}

Up to ${limits.transactionOperationsMax} files with 1 MiB in total are copied atomically. More are copied in several steps, after a warning.

${resultHelp}`)
    .option('-r, --recursive', 'copy a directory and everything below it')
    .option('--if-absent', 'change nothing, and exit with 1, if a file would be replaced')
    .option(
      '-T, --no-target-directory',
      'use <target> as the new name even if it is a directory, and merge the two',
    )
    .addOption(messageOption)
    .addHelpText(
      'after',
      formatExamples([
        'doozer cp /config/colour /config/colour.old',
        'doozer cp -r /config/staging /config/test',
      ]),
    )
    .action(act(async () => (await import('./copy.ts')).cp));
}

export function addMvCommand(program: Command, act: Act): void {
  program
    .command('mv <source> <target>')
    .summary('move or rename a file or directory')
    .description(`Moves <source> to <target>. A file keeps its lease or expiry. A <source> that ends in a slash needs a confirmation or --yes, because
an empty variable may have produced it.
${targetHelp}

Up to ${Math.floor(limits.transactionOperationsMax / 3)} files with 1 MiB in total are moved atomically. More are moved in several steps, after a warning. A file is
never deleted before its copy is written, so a move that fails loses nothing.

${resultHelp}`)
    .option('--if-absent', 'change nothing, and exit with 1, if a file would be replaced')
    .option(
      '-T, --no-target-directory',
      'use <target> as the new name even if it is a directory, and merge the two',
    )
    .addOption(messageOption)
    .addHelpText(
      'after',
      formatExamples(['doozer mv /config/color /config/colour', 'doozer mv /config/old /archive/']),
    )
    .action(act(async () => (await import('./copy.ts')).mv));
}
