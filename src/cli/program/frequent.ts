import type { Command } from 'commander';
import { limits } from '../../base/index.ts';
import { holdHelp } from '../process/hold.ts';
import type { Act } from '../subcommand.ts';
import { burstDelaysMax } from '../watch-bursts.ts';
import {
  byHelp,
  checkHelp,
  fileJsonHelp,
  formatExamples,
  globAndRecordHelp,
  reconnectHelp,
} from './help-texts.ts';
import {
  graceOption,
  leaseOption,
  lengthOption,
  messageOption,
  prefixOption,
  revisionOption,
  timeoutOption,
} from './shared-options.ts';
import { parseDurationValue, parseWholeOption } from './value-parsers.ts';

/** The main commands that scripts call most often. launch/launch.ts lists their names. */
export function addFrequentCommands(program: Command, act: Act): void {
  program.commandsGroup('Main commands:');

  program
    .command('put <path> [value]')
    .usage('[options] <path> [value | @file | -]')
    .summary('write a file')
    .description(`Writes <value> to the file at <path>, exactly as given and without adding a newline. @FILE reads the value from a local
file, and "-" or no value reads standard input. Write "@@" for a value that starts with "@", and put "--" before one
that starts with "-" and is not a number. A value can have up to 1 MiB.

An empty value from standard input or a pipe is rejected, because a variable was probably unset, or a command failed. For
an empty file, pass '' or add --allow-empty.

${checkHelp}

Prints the new revision. With --json: {"path": PATH, "revision": REV}. Exit status 1 if a condition is not met.`)
    .option(
      '--if-revision <rev>',
      'write only if the file was last written at this revision; 0 means that it must not exist',
      parseWholeOption,
    )
    .option('--if-absent', 'write only if the file does not exist')
    .option(
      '--ttl <duration>',
      'delete the file after this time (1s to 24h), unless it is written again; a bare number is seconds',
    )
    .addOption(leaseOption)
    .addOption(messageOption)
    .addHelpText(
      'after',
      formatExamples([
        'doozer put /config/colour blue',
        'doozer put /config/logo @logo.png',
        'doozer put /config/colour green --if-revision 41',
        'doozer put /maintenance on --ttl 10m',
      ]),
    )
    .action(act(async () => (await import('../commands/put.ts')).put));

  program
    .command('cat <path...>')
    .summary('print files')
    .description(`Prints the body of each file, byte for byte and all as of one revision. On a terminal, each body ends with a newline.
A missing file is reported on standard error, and the exit status is then 1.

${fileJsonHelp}
${byHelp}`)
    .option('--rev <rev>', 'read the files as they were at this revision', parseWholeOption)
    .addHelpText(
      'after',
      formatExamples(['doozer cat /config/colour', 'doozer cat /config/logo >logo.png']),
    )
    .action(act(async () => (await import('../commands/read.ts')).cat));

  program
    .command('ls [path]')
    .summary('list a directory')
    .description(`Prints the names in the directory <path> (default /), one per line, in byte order and all as of one revision. The name
of a directory ends with a slash. Exit status 1 if <path> does not exist.

With --long, a line has the revision, the size in bytes, the name and, if known, the client that wrote the file and
when. A directory has "-" and its number of entries. With --json, each line is as for "doozer stat".
${byHelp}`)
    .option('-l, --long', "also print each file's revision, size and author")
    .addHelpText('after', formatExamples(['doozer ls /config', 'doozer ls -l /config']))
    .action(act(async () => (await import('../commands/ls.ts')).ls));

  program
    .command('rm <path...>')
    .summary('delete files or directories')
    .description(`Deletes each <path> in turn. Exit status 1 if one does not exist, unless --force or --yes is given.

A directory needs --recursive, which asks for confirmation on a terminal and prints the command that undoes the deletion.
An empty variable may produce "/" or a trailing slash, so these need that confirmation or --yes, even with --force. Up to
${limits.transactionOperationsMax} files of a directory are deleted atomically, and more in several steps. Files that are written during the deletion
are kept and listed on standard error, and the exit status is 1. --recursive never deletes files in /ctl.

${checkHelp} --recursive checks nothing.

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
    .action(act(async () => (await import('../commands/rm.ts')).rm, { outlivesReader: true }));

  program
    .command('watch <glob> [program...]')
    .usage('[options] <glob> [-- <program> [args]]')
    .summary('print changes as they happen, or run a program for each')
    .description(`Prints a record for every change to a file that matches <glob>, from the current revision until it is interrupted.
If the connected node fails, the command continues on another one without missing or repeating a record.
${reconnectHelp}

With --revision, starts at that revision, which may be anywhere in the retained history. The command fails with TOO_LATE if a
revision has been compacted, which can also happen while no node is reachable. Standard error then shows the last
revision printed and the oldest one available. Read the current state again, and watch from there.

With --initial, first prints a set record for each existing file.

With a program, runs it once for each later change instead of printing a record: one at a time, in order, and also after
a run has failed. A signal is passed to the running program and ends the watch, and a second signal kills the program.
The path of a directory then stands for all files below it. --initial adds one run at the start, which gets the path and
the value if <glob> is one existing file.

A run that hangs delays all later ones, so doozer reports it after a minute. With --run-timeout, the program and its
descendants get SIGTERM after that time instead, and SIGKILL after --grace. The watch continues with the next change.

With --per-transaction, the program runs only for the last change of each transaction or import. With --debounce, it
runs only for the last change of a burst, which never ends within a transaction. While changes continue, it runs after every ${burstDelaysMax}
times the duration. Changes during a run, including that of --initial, cause a later run.

The program's environment contains:
  DOOZER_WATCH_PATH      the path of the file
  DOOZER_WATCH_EVENT     set or del, or initial for the run of --initial
  DOOZER_WATCH_REVISION  the revision of the change
  DOOZER_WATCH_VALUE     the new body, if it is text of at most 64 KiB
  DOOZER_URI             the cluster

${globAndRecordHelp}`)
    .addOption(revisionOption)
    .addOption(prefixOption)
    .option('--initial', 'first print the existing files, or run the program once')
    .option(
      '--per-transaction',
      'run the program once for a transaction or import, with its last change',
    )
    .option(
      '--debounce <duration>',
      'run the program once per burst of changes, when none has followed for this time',
    )
    .option(
      '--run-timeout <duration>',
      'terminate a run of the program that takes longer than this (default no limit)',
    )
    .option(
      '--grace <duration>',
      'how long the program has to exit after --run-timeout before it is killed (default 5s)',
      parseDurationValue,
    )
    .addHelpText(
      'after',
      formatExamples([
        "doozer watch '/config/**'",
        'doozer watch /config/nginx --initial --debounce 1s -- nginx -s reload',
      ]),
    )
    .action(act(async () => (await import('../commands/watch.ts')).watch));

  program
    .command('lock <name> <program...>')
    .usage('[options] <name> -- <program> [args]')
    .summary('run a program while holding a lock')
    .description(`Acquires the lock <name>, runs the program, and releases the lock when the program exits. <name> is either the path of a
directory used only for this lock, or a bare name, which means /lock/<name>. Waiters acquire the lock in order of arrival.
A leased file at that path, with which a client of the HTTP API takes the lock, counts as a holder.

With --try, doozer exits with status 122 if the lock is taken, and says so only on a terminal or with --json. This crontab
line runs a job on only one of several machines:

  0 3 * * *  doozer lock --try --min-hold 5m backup -- ./backup.sh

Without --min-hold, a short job could finish before a machine with a late clock tries, and would then run twice. Choose a
time that is longer than the difference between the clocks, and shorter than the job's interval. A signal ends it early.

The program's environment contains:
  DOOZER_LOCK_TOKEN  the fencing token, which is greater than that of every previous holder
  DOOZER_LOCK_PATH   the lock's file, whose creation revision is the token
  DOOZER_URI         the cluster

  doozer lock deploy -- sh -c 'doozer txn <<END
  created $DOOZER_LOCK_PATH = $DOOZER_LOCK_TOKEN
  then
  set /deployed "v2"
  END'

${holdHelp}`)
    .option(
      '--try',
      'exit with status 122 instead of waiting if another process holds the lock; --timeout then defaults to 30s',
    )
    .option(
      '--min-hold <duration>',
      'hold the lock for at least this long, even if the program exits sooner',
    )
    .addOption(timeoutOption)
    .addOption(lengthOption)
    .addOption(graceOption)
    .action(act(async () => (await import('../commands/lock.ts')).lock));
}
