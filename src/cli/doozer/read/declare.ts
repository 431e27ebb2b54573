import type { Command } from 'commander';
import { byHelp, fileJsonHelp, formatExamples } from '../help-texts.ts';
import { prefixOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { parseWholeOption } from '../value-parsers.ts';

export function addCatCommand(program: Command, act: Act): void {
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
    .action(act(async () => (await import('./read.ts')).cat));
}

export function addStatCommand(program: Command, act: Act): void {
  program
    .command('stat <path>')
    .summary('print the metadata of a file or directory')
    .description(`Prints the revision and length of the file at <path> or, for a directory, the letter d and the number of entries.
Exit status 2 if <path> does not exist. On a terminal, further lines show which client wrote the file and when, and
when it expires.

With --json, a file is {"path": PATH, "kind": "file", "revision": REV, "size": LEN, "created": REV, "lease": ID}, where
"created" is the revision that created it and "lease" is 0 if it has none. For a file with a TTL, "lease" is null and
"leftMs" is the time until it expires. A directory is {"path": PATH, "kind": "directory", "count": COUNT}.
${byHelp}`)

    .addHelpText('after', formatExamples(['doozer stat /config/colour --json']))
    .action(act(async () => (await import('./read.ts')).stat));
}

export function addRevCommand(program: Command, act: Act): void {
  program
    .command('rev')
    .summary('print the current revision')
    .description(
      'Prints the current revision, which counts the cluster\'s operations. With --json: {"revision": REV}.',
    )

    .action(act(async () => (await import('./read.ts')).rev));
}

export function addSelfCommand(program: Command, act: Act): void {
  program
    .command('self')
    .summary('print the id of the connected node')
    .description(`Prints the id of the node that this command is connected to, without a newline.
With --json: {"node": ID}.`)

    .action(act(async () => (await import('./read.ts')).self));
}

export function addGetCommand(program: Command, act: Act): void {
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
    .action(act(async () => (await import('./read.ts')).get));
}
