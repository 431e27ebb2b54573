import type { Command } from 'commander';
import { checkHelp, formatExamples } from '../help-texts.ts';
import { leaseOption, messageOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';
import { parseWholeOption } from '../value-parsers.ts';

export function addPutCommand(program: Command, act: Act): void {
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
      'delete the file after this time (1s to 366d), unless it is written again; a bare number up to 86400 is seconds',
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
    .action(act(async () => (await import('./put.ts')).put));
}
