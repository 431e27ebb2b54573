import type { Command } from 'commander';
import { formatExamples } from '../help-texts.ts';
import type { Act } from '../subcommand.ts';
import { parseWholeOption } from '../value-parsers.ts';

export function addDuCommand(program: Command, act: Act): void {
  program
    .command('du [path]')
    .summary('show which files and directories use the quota')
    .description(`Prints how much space <path> (default /) and each of its entries use, largest first. A directory includes everything
below it, and its name ends with a slash. Only files that you may read are counted. The keys of the etcd API are below
/etcd. Their history has its own limit and is not counted; see "doozer etcd history-limit".

  SIZE    the bytes that count towards the quota: values, paths and a fixed overhead per file
  QUOTA   that size as a share of the disk quota, or of the memory quota if there is none
  VALUES  the size of the values alone

Large values count mostly towards the disk quota. If the memory quota is the fuller one and at least half full, the
entries are sorted by their use of memory. With --memory they always are, and MEMORY and its QUOTA replace SIZE and its QUOTA.

The last lines show the use of each quota at, above or below <path> (see "doozer quota"), with a warning from 80 %.

The node does the counting, in pages that each read the latest state. Exit status 1 if <path> does not exist.

With --json, each line is {"path", "kind", "bytes", "valueBytes", "files", "memoryBytes"}, where "kind" is "file" or
"directory". A directory with a quota also has "quota", as "doozer quota --json" prints it.`)
    .option(
      '-d, --depth <count>',
      'list this many levels below <path>; 0 prints only the total (default 1)',
      parseWholeOption,
    )
    .option('--memory', 'show and sort by the use of the memory quota')
    .addHelpText(
      'after',
      formatExamples([
        'doozer du',
        'doozer du --memory /etcd/registry',
        'doozer du --depth 3 | head',
      ]),
    )
    .action(act(async () => (await import('./du.ts')).du));
}
