import type { Command } from 'commander';
import { formatExamples, globAndRecordHelp, reconnectHelp } from '../help-texts.ts';
import { prefixOption, revisionOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { parseDurationValue } from '../value-parsers.ts';
import { burstDelaysMax } from './bursts.ts';

export function addWatchCommand(program: Command, act: Act): void {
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
    .action(act(async () => (await import('./watch.ts')).watch));
}
