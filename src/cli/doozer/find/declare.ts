import type { Command } from 'commander';
import { byHelp, formatExamples } from '../help-texts.ts';
import type { Act } from '../subcommand.ts';
import { parseRevisionOption } from '../value-parsers.ts';

export function addFindCommand(program: Command, act: Act): void {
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
    .action(act(async () => (await import('./find.ts')).find));
}
