import type { Command } from 'commander';
import { messageOption } from '../shared-options.ts';
import type { Act } from '../subcommand.ts';

export function addTxnCommand(program: Command, act: Act): void {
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
  set PATH [REV] "TEXT" [lease ID | ttl DURATION]
  del PATH [REV]
  get PATH
  create PREFIX "TEXT" [lease ID | ttl DURATION]  creates a file with an increasing name, such as PREFIX0000000000000042
  count PATH DIFFERENCE [ttl DURATION]            adds to an integer; a missing file counts as 0

With a ttl from 1s to 366d, the file is deleted after that time. A counter that has an expiry or a lease keeps it.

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
    .action(act(async () => (await import('./txn.ts')).txn));
}
