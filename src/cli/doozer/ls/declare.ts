import type { Command } from 'commander';
import { byHelp, formatExamples } from '../help-texts.ts';
import type { Act } from '../subcommand.ts';
import { parseWholeOption } from '../value-parsers.ts';

export function addLsCommand(program: Command, act: Act): void {
  program
    .command('ls [path]')
    .summary('list a directory')
    .description(`Prints the names in the directory <path> (default /), one per line, in byte order and all as of one revision. The name
of a directory ends with a slash. Exit status 1 if <path> does not exist.

With --long, a line has the revision, the size in bytes, the name and, if known, the client that wrote the file and
when, and the time until it expires. A directory has "-" and its number of entries. With --json, each line is as for "doozer stat".
${byHelp}`)
    .option('-l, --long', "also print each file's revision, size, author and expiry")
    .addHelpText('after', formatExamples(['doozer ls /config', 'doozer ls -l /config']))
    .action(act(async () => (await import('./ls.ts')).ls));
}

export function addTreeCommand(program: Command, act: Act): void {
  program
    .command('tree [path]')
    .summary('draw a directory tree')
    .description(`Draws <path> (default /) and everything below it, as of one revision. Exit status 1 if <path> does not exist. With
--json, each line is as for "doozer stat". For a plain list of paths, use "doozer find".`)
    .option('-L, --depth <count>', 'show only this many levels', parseWholeOption)
    .addHelpText('after', formatExamples(['doozer tree /config', 'doozer tree --depth 2']))
    .action(act(async () => (await import('./ls.ts')).tree));
}
