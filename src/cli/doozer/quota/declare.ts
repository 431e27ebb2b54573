import type { Command } from 'commander';
import { formatExamples } from '../help-texts.ts';
import type { Act } from '../subcommand.ts';

export function addQuotaCommand(program: Command, act: Act): void {
  program
    .command('quota [path]')
    .summary('limit the files and bytes in a directory')
    .description(`Sets a quota on the directory <path>, which need not exist yet. A write that would take the directory beyond it fails
with ERR_QUOTA_EXCEEDED, in every protocol. Deleting and shrinking always work. A maximum that you omit stays as it is.

The quota covers all levels below <path>. A file counts with its path, its value and 400 bytes. The etcd keys with the
prefix /app/ are in /etcd/app. Setting a quota needs the read-write secret.

Without options, prints the quota of <path>, or all quotas. Exit status 1 if <path> has none.

With --json, each line is {"path", "files", "filesMax", "bytes", "bytesMax"}, where a maximum is null if it is not set.`)
    .option('--files <count>', 'allow this many files below <path>, or "none" for no limit')
    .option('--bytes <size>', 'allow this size below <path>, such as 64MiB, or "none" for no limit')
    .option('--remove', 'remove the quota of <path>')
    .addHelpText(
      'after',
      formatExamples([
        'doozer quota /shop --files 10000 --bytes 64MiB',
        'doozer quota',
        'doozer quota /shop --remove',
      ]),
    )
    .action(act(async () => (await import('./quota.ts')).quota));
}
