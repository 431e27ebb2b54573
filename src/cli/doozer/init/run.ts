// `doozer init`: creates the files and the backup store of a new cluster.
import { errorMessage } from '../../../base/index.ts';
import { initStore } from '../../../server/backup/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { releaseVersion } from '../../kit/version.ts';
import { loadSettings } from '../../node-settings/load-settings.ts';
import { reportMistakes } from '../../node-settings/mistakes.ts';
import { daemonOptions } from '../../node-settings/options.ts';
import { openBackupStore } from '../backup/stored-state.ts';
import { formatOperatorFile, formatServerFile, generateSecrets } from './contents.ts';
import { formatNextSteps, formatStoreCommand } from './next-steps.ts';
import type { InitContext } from './options.ts';
import { parsePlan } from './plan.ts';
import { createPrivateFiles, removeFiles, requireAbsent } from './private-files.ts';
import { requireOutsideStore, testStore } from './store.ts';

export async function initCluster(
  context: InitContext,
  [name = '']: readonly string[],
): Promise<void> {
  const given = parsePlan(name, context.options);
  const [serverFile, operatorFile] = [`${name}.yaml`, `${name}.env`];
  for (const path of [serverFile, operatorFile]) requireAbsent(path);
  const secrets = generateSecrets(name);
  const location = given.store && { url: given.store, keyFile: null, keyText: secrets.backup };
  const backup = location
    ? await openBackupStore(location, context.terminal.env, null).catch((error: unknown) => {
        throw new CliError(`Error: ${errorMessage(error)}; no file was written`);
      })
    : null;
  // The store's own name is absolute, so it means the same wherever the file is copied.
  const plan = { ...given, store: backup?.store.name ?? null };
  if (plan.store !== null) requireOutsideStore(plan.store);
  const report = backup === null || plan.isStoreDeferred ? null : await testStore(backup);

  const files = [
    { path: serverFile, text: formatServerFile(plan, secrets) },
    { path: operatorFile, text: formatOperatorFile(plan, secrets) },
  ];
  createPrivateFiles(files);
  const dataDirectory = await checkServerFile(serverFile).catch((error: unknown) => {
    removeFiles(files);
    throw new CliError(
      `Error: no file was written, because the servers would reject it: ${errorMessage(error)}`,
    );
  });
  if (backup !== null && report !== null) {
    await initStore(backup, report.holdsClaims).catch((error: unknown) => {
      // The store may have recorded the key, so the files must stay.
      throw new CliError(
        `Error: wrote ${serverFile} and ${operatorFile}, but could not initialise the store: ${errorMessage(error)}; to retry, run: ${formatStoreCommand(operatorFile, backup.store.name)}`,
        status.failed,
        { effect: 'unknown' },
      );
    });
  }

  await context.print(
    formatNextSteps(plan, {
      serverFile,
      operatorFile,
      dataDirectory: plan.dataDirectory ?? dataDirectory,
    }),
    {
      cluster: name,
      serverFile,
      operatorFile,
      backup: plan.store,
      backupReady: report !== null,
    },
  );
  for (const warning of report?.warnings ?? []) context.printNotice(`warning: ${warning}`);
  if (plan.store !== null && !plan.store.startsWith('s3://') && !plan.isLoopback)
    context.printNotice(
      `warning: every server must mount the same ${plan.store} from another machine, because a local directory is lost with its server`,
    );
}

/** Reads the file as a server without variables would. Returns that server's data directory. */
async function checkServerFile(path: string): Promise<string> {
  const terminal = { env: {}, printError: () => undefined };
  const settings = await loadSettings([['config', path]], terminal);
  const { dataDirectory } = daemonOptions(settings, releaseVersion());
  reportMistakes(settings, null, terminal);
  return dataDirectory ?? '';
}
