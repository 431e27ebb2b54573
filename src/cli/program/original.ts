import type { Command } from 'commander';
import { limits } from '../../base/index.ts';
import type { Act } from '../subcommand.ts';
import { byHelp, checkHelp, fileJsonHelp, formatExamples } from './help-texts.ts';
import { leaseOption, messageOption, prefixOption } from './shared-options.ts';
import { parseRevisionOption, parseWholeOption } from './value-parsers.ts';

export function addOriginalCommands(program: Command, act: Act): void {
  program.commandsGroup('Commands of the original doozer:');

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
    .action(act(async () => (await import('../commands/write.ts')).add));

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
    .action(act(async () => (await import('../commands/write.ts')).set));

  program
    .command('get <path...>')
    .summary('print files, or all files with a prefix, ignoring missing ones')
    .description(`Prints the body of the file at <path>, byte for byte, and nothing else. A missing file prints nothing, but an invalid path is
an error.

With several paths, prints the bodies in order without separators, all as of one revision. The command stops at the
first path that cannot be read, and names it in the error.

With --prefix, prints the path and the body of each matching file, each followed by a newline, as etcdctl does. Files in
/ctl are omitted unless the prefix is there.

${fileJsonHelp} For a missing file, all numbers are 0 and "body" is null.
${byHelp}`)
    .addOption(prefixOption)
    .option('--keys-only', 'print only the paths')
    .option('--print-value-only', 'with --prefix, print only the bodies')
    .option('-r, --rev <rev>', 'read the files as they were at this revision', (text) =>
      text === '-1' ? 0 : parseWholeOption(text),
    )
    .addHelpText(
      'after',
      formatExamples(['doozer get --prefix /config/', 'doozer get --prefix /config/ --keys-only']),
    )
    .action(act(async () => (await import('../commands/read.ts')).get));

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
    .action(act(async () => (await import('../commands/write.ts')).del, { outlivesReader: true }));

  program
    .command('find <path>')
    .summary('list a tree')
    .description(`Prints <path> and the path of every file and directory below it, one per line, all as of one revision. Directories
come before their contents, and names are in byte order. --revision selects the revision.

The exit status is 0 if the list is complete. That includes a <path> that does not exist, which is reported on standard
error. After any other failure the list may be incomplete, and the status is not 0.

With --json, each line is {"path": PATH, "kind": "directory"} or {"path": PATH, "kind": "file", "revision": REV,
"size": LEN}.
${byHelp}`)
    .option(
      '-r, --revision <rev>',
      'the revision to read (default -1, the current one)',
      parseRevisionOption,
    )
    .addHelpText('after', formatExamples(['doozer find /config --revision 41']))
    .action(act(async () => (await import('../commands/find.ts')).find));

  program
    .command('nop')
    .summary('advance the revision without changing any file')
    .description('Advances the revision by one without changing any file. Prints nothing.')

    .action(act(async () => (await import('../commands/write.ts')).nop));
}
