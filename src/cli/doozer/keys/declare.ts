import type { Command } from 'commander';
import type { Act } from '../subcommand.ts';
import { parseWholeOption } from '../value-parsers.ts';

export function addKeysCommand(program: Command, act: Act): void {
  program
    .command('keys [space]')
    .summary('generate unique keys')
    .description(`Prints the next key of a space, or with --count several keys, one per line. No key is issued twice, even after failures and
restores from a backup. Servers that start from disk images repeat numbers, unless their backup store responds in time.
The first call creates the space, whose name may contain a-z, 0-9, ".", "_" and "-". It also fixes the format:

  uuid    version 8 UUIDs (default). They increase and can be guessed, so do not use them as secrets
  number  integers of 13 or more digits that every program and spreadsheet represents exactly
  short   1, 2, 3, for people to read, starting at --start; --skip sets how many are skipped after a restore

  doozer keys --form short --start 10001 invoices

--status prints how far a space has advanced and how many keys are left. Without a space, all spaces are listed.
A space is "held" if this cluster was started from a copy, since the original may have issued the same keys. It issues
no keys until an operator sets where it resumes:

  doozer keys --begin 20001 invoices   a number above all issued keys; for the number format, an unused epoch

With --json: {"keys": [KEY, ...]}; with --status, {"space", "form", "sets", "next", "left", "held"} for each space.`)
    .option('-n, --count <count>', 'how many keys to take (default 1)', parseWholeOption)
    .option(
      '--form <form>',
      'the key format of a new key space: uuid, number or short (default uuid)',
    )
    .option(
      '--start <value>',
      'the first key of a new key space in the "short" format (default 1)',
      parseWholeOption,
    )
    .option(
      '--skip <number>',
      'for the "short" format, how many keys to skip after a restore (default 10000)',
      parseWholeOption,
    )
    .option(
      '--begin <number>',
      'where the key space resumes: the next key for the "short" format, or the next epoch for "number"',
      parseWholeOption,
    )
    .option('--status', 'print the state of the key space instead of taking keys')
    .action(act(async () => (await import('./keys.ts')).keys));
}
