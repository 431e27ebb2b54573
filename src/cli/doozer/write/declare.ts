import type { Command } from 'commander';
import { limits } from '../../../base/index.ts';
import { checkHelp, formatExamples } from '../help-texts.ts';
import { leaseOption, messageOption, prefixOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';

export function addTouchCommand(program: Command, act: Act): void {
  program
    .command('touch <path>')
    .summary('give a file a new revision')
    .description(`Rewrites the file at <path> with its current body and lease or expiry, which notifies its watchers. A missing file is created
empty. Fails with REV_MISMATCH and exit status 1 if another client writes the file at the same time.`)
    .addOption(messageOption)
    .action(act(async () => (await import('./write.ts')).touch));
}

export function addAddCommand(program: Command, act: Act): void {
  program
    .command('add <path>')
    .summary('create a file from standard input')
    .description(`Reads the body from standard input and writes it to a new file at <path>. Fails with REV_MISMATCH and exit status 1 if
the file exists. A body of more than 1 MiB is rejected before anything is sent.

${checkHelp}

With --lease, the file is deleted when that lease ends.
Prints the new revision. With --json: {"path": PATH, "revision": REV}.`)
    .addOption(leaseOption)
    .addOption(messageOption)
    .addHelpText('after', formatExamples(['printf blue | doozer add /config/colour']))
    .action(act(async () => (await import('./write.ts')).add));
}

export function addSetCommand(program: Command, act: Act): void {
  program
    .command('set <path> <rev>')
    .summary('write a file from standard input, if it is unchanged')
    .description(`Reads the body from standard input and writes it to the file at <path>, if the file's revision is <rev> or less.
With <rev> 0 the file must not exist; -1 matches any revision. Fails with REV_MISMATCH and exit status 1 if the file
has changed since <rev>.

Empty input is rejected, because the command before it may have failed, or <rev> may be meant as the body. It is accepted
below /ctl, with --allow-empty, and if <rev> is 0 or exactly the file's revision.
A body of more than 1 MiB is rejected before anything is sent.

${checkHelp}

With --lease, the file is deleted when that lease ends.
Prints the new revision. With --json: {"path": PATH, "revision": REV}.`)
    .addOption(leaseOption)
    .addOption(messageOption)
    .addHelpText('after', formatExamples(['printf green | doozer set /config/colour 41']))
    .action(act(async () => (await import('./write.ts')).set));
}

export function addDelCommand(program: Command, act: Act): void {
  program
    .command('del <path> [rev]')
    .usage('[options] <path> <rev>')
    .summary('delete a file, if it is unchanged')
    .description(`Deletes the file at <path>, if its revision is <rev> or less; -1 matches any revision. Fails with REV_MISMATCH and exit
status 1 if the file has changed since <rev>. A missing file is not an error.

With --recursive, as in "doozer del --recursive /config/old", deletes everything at and below <path>, except in /ctl. It
shows the number of files and asks for confirmation, unless --yes is given. <rev> is optional; if given, no file may be
newer. Up to ${limits.transactionOperationsMax} files are deleted atomically, and more in several steps. Files that are written during the deletion
are kept and listed on standard error, and the exit status is 1.

--prefix deletes every file whose path starts with <path>, so /app also selects /apple. It asks for confirmation on a
terminal. In a script, a prefix that ends in a slash needs --yes, because an empty variable may have produced it. Both
options print the command that undoes the deletion.

With --json, --recursive and --prefix print {"path": PATH, "deleted": COUNT, "changed": [PATH...]}.`)
    .option('--recursive', 'also delete everything below the path')
    .addOption(prefixOption)
    .addOption(messageOption)
    .addHelpText('after', formatExamples(['doozer del /config/colour 41']))
    .action(act(async () => (await import('./write.ts')).del, { outlivesReader: true }));
}

export function addNopCommand(program: Command, act: Act): void {
  program
    .command('nop')
    .summary('advance the revision without changing any file')
    .description('Advances the revision by one without changing any file. Prints nothing.')

    .action(act(async () => (await import('./write.ts')).nop));
}
