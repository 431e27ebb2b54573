import { defineCommand } from '../subcommand.ts';
import { initFlags } from './flags.ts';

export const init = defineCommand({
  name: 'init',
  argumentNames: ['name'],
  usage: 'NAME --seed A,B,C --backup STORE',
  flags: initFlags,
  summary: 'write the configuration of a new, secure cluster',
  help: `Generates a certificate authority, the secrets and a backup key, initialises the backup store, and writes two files
that only you can read into the current directory. It needs no running cluster, and never overwrites a file.

  NAME.yaml  the options of every server, also of later ones: doozerd --config NAME.yaml
             Keep a copy elsewhere, because the backup cannot be restored without it
  NAME.env   the variables for the operator's shell: . ./NAME.env

The cluster accepts only TLS, rejects clients without a secret, and keeps at least three voters. Credentials for S3 come
from the environment, here and on the servers, and are not written to the files.

With --json, prints {"cluster", "serverFile", "operatorFile", "backup", "backupReady"}.`,
  examples: ['doozer init prod --seed 10.0.0.1,10.0.0.2,10.0.0.3 --backup s3://bucket/prod'],
  run: async (context, [name = '']) => {
    const { initCluster } = await import('./run.ts');
    await initCluster(context, name);
    return undefined;
  },
});
