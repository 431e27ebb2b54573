import type { Command } from 'commander';
import { limits } from '../../base/index.ts';
import type { Act } from '../subcommand.ts';
import {
  byHelp,
  formatExamples,
  globAndRecordHelp,
  reconnectHelp,
  resultHelp,
  targetHelp,
} from './help-texts.ts';
import { messageOption, revisionOption, timeoutOption } from './shared-options.ts';
import { parseWholeOption } from './value-parsers.ts';

export function addFileCommands(program: Command, act: Act): void {
  program.commandsGroup('Read and write files:');

  program
    .command('tree [path]')
    .summary('draw a directory tree')
    .description(`Draws <path> (default /) and everything below it, as of one revision. Exit status 1 if <path> does not exist. With
--json, each line is as for "doozer stat". For a plain list of paths, use "doozer find".`)
    .option('-L, --depth <count>', 'show only this many levels', parseWholeOption)
    .addHelpText('after', formatExamples(['doozer tree /config', 'doozer tree --depth 2']))
    .action(act(async () => (await import('../commands/ls.ts')).tree));

  program
    .command('cp <source> <target>')
    .summary('copy a file or directory')
    .description(`Copies <source>, as of one revision, to <target>. A copy has no lease and never expires, so a file with a lease or a TTL
needs --allow permanent-copy. --recursive omits locks and service instances.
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
    .action(act(async () => (await import('../commands/copy.ts')).cp));

  program
    .command('mv <source> <target>')
    .summary('move or rename a file or directory')
    .description(`Moves <source> to <target>. A file keeps its lease. A <source> that ends in a slash needs a confirmation or --yes, because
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
    .action(act(async () => (await import('../commands/copy.ts')).mv));

  program
    .command('edit <path>')
    .summary('change a file in your editor')
    .description(`Opens the file at <path> in $VISUAL, $EDITOR or vi, and writes it back if you changed it. A missing file is created, and
an existing one keeps its lease. If the value did not end with a newline, the one that the editor adds is removed.

Nothing is written, and the exit status is 1, if another client writes or deletes the file meanwhile, or if a running
program rejects it as its configuration. After any failure, your text remains in a local file, which the error names.

Prints the new revision, and on standard error the changed settings of a configuration document.
With --json: {"path": PATH, "revision": REV}.`)
    .addOption(messageOption)
    .addHelpText(
      'after',
      formatExamples([
        'doozer edit /config/nginx.conf',
        "EDITOR='code --wait' doozer edit /config/web.json",
      ]),
    )
    .action(act(async () => (await import('../commands/edit.ts')).edit));

  program
    .command('stat <path>')
    .summary('print the metadata of a file or directory')
    .description(`Prints the revision and length of the file at <path> or, for a directory, the letter d and the number of entries.
Exit status 2 if <path> does not exist. On a terminal, a second line shows which client wrote the file, and when.

With --json, a file is {"path": PATH, "kind": "file", "revision": REV, "size": LEN, "created": REV, "lease": ID}, where
"created" is the revision that created it and "lease" is 0 if it has none. A directory is {"path": PATH,
"kind": "directory", "count": COUNT}.
${byHelp}`)

    .addHelpText('after', formatExamples(['doozer stat /config/colour --json']))
    .action(act(async () => (await import('../commands/read.ts')).stat));

  program
    .command('touch <path>')
    .summary('give a file a new revision')
    .description(`Rewrites the file at <path> with its current body and lease, which notifies its watchers. A missing file is created
empty. Fails with REV_MISMATCH and exit status 1 if another client writes the file at the same time.`)
    .addOption(messageOption)
    .action(act(async () => (await import('../commands/write.ts')).touch));

  program
    .command('txn')
    .summary('compare and write several files atomically')
    .description(`Reads a transaction from standard input: comparisons, a line "then", operations, and optionally a line "else" with other
operations. If all comparisons hold, the "then" operations run; otherwise the "else" operations do. They are applied
atomically: if one is rejected, none takes effect. Write one comparison or operation per line; "#" starts a comment.

Comparisons. A missing file has revisions 0 and lease 0, and its value satisfies only !=.
  exists PATH                 the file exists
  absent PATH                 the file does not exist
  created PATH RELATION REV   the revision that created the file; RELATION is one of = != < >
  changed PATH RELATION REV   the revision of its last write
  value PATH RELATION "TEXT"  its body
  lease PATH RELATION ID      its lease; RELATION is = or !=

Operations. REV is a guard, as in the set and del commands. The default, -1, matches any revision.
  set PATH [REV] "TEXT" [lease ID]
  del PATH [REV]
  get PATH
  create PREFIX "TEXT" [lease ID]  creates a file with an increasing name, such as PREFIX0000000000000042
  count PATH DIFFERENCE            adds to an integer; a missing file counts as 0

In a TEXT, \\" \\\\ \\n \\r \\t and \\xNN stand for a quote, a backslash, line feed, carriage return, tab, and any byte.

Prints one line per executed operation: its name, the path, and the file's revision (0 if it does not exist; for del, the
revision of the deletion). count adds the sum, and get adds the quoted body. The exit status is 0 if the comparisons
held, and 1 if not. With --json, each line is {"operation": NAME, "path": PATH, "revision": REV}; count adds "sum", and
get adds "body", or "bodyBase64" if the body is not UTF-8.

  doozer txn <<END
  changed /config/colour = 17
  absent /frozen
  then
  set /config/colour "blue"
  count /config/changes +1
  else
  get /config/colour
  END`)
    .addOption(messageOption)
    .action(act(async () => (await import('../commands/txn.ts')).txn));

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
    .action(act(async () => (await import('../commands/wait.ts')).wait));

  program
    .command('rev')
    .summary('print the current revision')
    .description(
      'Prints the current revision, which counts the cluster\'s operations. With --json: {"revision": REV}.',
    )

    .action(act(async () => (await import('../commands/read.ts')).rev));
}
