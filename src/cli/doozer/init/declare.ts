import type { Command } from 'commander';
import { limits } from '../../../base/index.ts';
import { formatExamples } from '../help-texts.ts';
import type { Act } from '../subcommand.ts';
import { collect } from '../value-parsers.ts';

export function addInitCommand(program: Command, act: Act): void {
  program
    .command('init <name>')
    .usage('[options] NAME --seed A,B,C --backup STORE')
    .summary('write the configuration of a new, secure cluster')
    .description(`Generates a certificate authority, the secrets and a backup key, initialises the backup store, and writes two files
that only you can read into the current directory. It needs no running cluster, and never overwrites a file.

  NAME.yaml  the options of every server, also of later ones: doozerd --config NAME.yaml
             Keep a copy elsewhere, because the backup cannot be restored without it
  NAME.env   the variables for the operator's shell: . ./NAME.env

The cluster accepts only TLS, rejects clients without a secret, and keeps at least three voters. Credentials for S3 come
from the environment, here and on the servers, and are not written to the files.

With --json, prints {"cluster", "serverFile", "operatorFile", "backup", "backupReady"}.`)
    .option(
      '--seed <addrs>',
      `the comma-separated addresses of the first 3 to ${limits.votersMax} servers, or one DNS name for them`,
      collect,
      [],
    )
    .option(
      '--seed-count <count>',
      'the number of first servers, if a DNS name in --seed stands for several',
    )
    .option(
      '--backup <store>',
      'an unused s3://BUCKET/PREFIX, a directory that all servers mount, or "none"',
    )
    .addHelpText(
      'after',
      formatExamples([
        'doozer init prod --seed 10.0.0.1,10.0.0.2,10.0.0.3 --backup s3://bucket/prod',
      ]),
    )
    .action(act(async () => (await import('./run.ts')).initCluster));
}
