// `doozerd restore`: creates a data directory from a backup.
import { ClusterError, formatShellCommand } from '../../base/index.ts';
import { parseAddress, parseListenAddress } from '../../client/discovery/index.ts';
import { listReachableAddresses } from '../../io/system/index.ts';
import { nodeOptions } from '../../server/daemon/config/index.ts';
import type { RestoreSummary } from '../../server/daemon/index.ts';
import type { CliError } from '../kit/output/cli-error.ts';
import { describeSpacesOnHold } from '../kit/output/keys-on-hold.ts';
import {
  parseRestorePoint,
  throttleProgress,
  withUnixTimeHint,
} from '../kit/times/restore-point.ts';
import { describeSetting, type Settings, settingValue } from '../node-settings/setting.ts';
import {
  commandUsageError,
  type DoozerdContext,
  formatRepetition,
  loadCommandSettings,
  probeCredentials,
  recoverySettings,
} from './command.ts';

type RestoreOptions = {
  readonly from?: string;
  readonly at?: string;
  readonly replace?: boolean;
  readonly force?: boolean;
};

/** Resolves with the exit status. */
export async function runRestore(context: DoozerdContext<RestoreOptions>): Promise<number> {
  const { command, options, terminal } = context;
  const usageError = (reason: string): CliError => commandUsageError(command, reason);
  const names = ['cluster', 'listen', 'advertise', ...recoverySettings];
  const { dataDirectory, settings } = await loadCommandSettings(context, names);
  const { at = null, force: isForced = false, from, replace: replacesCluster = false } = options;
  const url = from ?? settingValue(settings, 'backup');
  const cluster = settingValue(settings, 'cluster');
  if (!url || !cluster) throw usageError('--from and --cluster are required');
  // Otherwise a hurried operator could start a second cluster with the same name.
  if (isForced && !replacesCluster) throw usageError('--force needs --replace');
  const report = (text: string) => terminal.printError(`doozerd: ${text}`);
  const restoreTarget = parseRestorePoint(at, report, usageError);
  const address = resolveWildcard(restoredAddress(settings, usageError));
  // A relative or local time would mean another state later.
  const exact =
    restoreTarget.kind === 'time' ? { at: new Date(restoreTarget.wallMs).toISOString() } : {};
  const { restoreInto } = await import('../../server/daemon/index.ts');
  try {
    const restoring = restoreInto(dataDirectory, {
      command: formatRepetition(context, exact),
      url,
      keyFile: settingValue(settings, 'backup-key'),
      keyText: settingValue(settings, 'backup-secret'),
      cluster,
      restoreTarget,
      address,
      replacesCluster,
      isForced,
      hasClientSecret: settings.has('secret'),
      ...(await probeCredentials(settings, terminal)),
      onProgress: throttleProgress(report),
    });
    const done = await withUnixTimeHint(restoreTarget, restoring);
    for (const warning of done.warnings) report(`warning: ${warning}`);
    await terminal.write(formatRestoreReport(dataDirectory, done, replacesCluster));
    return 0;
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    report(error.message);
    return 1;
  }
}

/** Returns the address under which the node is a member of the restored cluster. */
function restoredAddress(settings: Settings, usageError: (reason: string) => CliError): string {
  const parse = (name: string, parser: (text: string) => string | null): string | null => {
    const setting = settings.get(name);
    if (setting === undefined) return null;
    const text = setting.values.at(-1) ?? '';
    const address = parser(text);
    if (address !== null) return address;
    throw usageError(`invalid ${describeSetting(setting)} "${text}": expected HOST or HOST:PORT`);
  };
  if (settings.get('listen')?.source === 'flag') return parse('listen', parseAddress) ?? '';
  const listen = parse('listen', parseListenAddress) ?? nodeOptions.listen.flagDefault;
  const port = Number(listen.slice(listen.lastIndexOf(':') + 1));
  return parse('advertise', (text) => parseAddress(text, port)) ?? listen;
}

/** Replaces a wildcard with this machine's address, unless it has several. */
function resolveWildcard(address: string): string {
  const [only, ...more] = listReachableAddresses(address);
  return more.length === 0 ? only : address;
}

function formatRestoreReport(
  dataDirectory: string,
  done: RestoreSummary,
  replaces: boolean,
): string {
  const {
    clusterName,
    clusterId,
    epoch,
    restoredRevision,
    firstNewRevision,
    fileCount,
    wallMs,
    damageWarnings,
  } = done;
  const data = formatShellCommand(['--data-dir', dataDirectory]);
  const start = formatShellCommand([
    'doozerd',
    '--cluster',
    clusterName,
    '--data-dir',
    dataDirectory,
  ]);
  const lines = [
    `restored  cluster "${clusterName}" as of ${new Date(wallMs).toISOString()}, revision ${restoredRevision}, ${fileCount} files`,
    ...damageWarnings.map((what) => `damaged   ${what}; restored without it`),
    replaces
      ? `becomes   epoch ${epoch} of that cluster, from revision ${firstNewRevision} on`
      : `becomes   an independent cluster, ${clusterId}, from revision ${firstNewRevision} on`,
    ...describeSpacesOnHold(done.keySpacesOnHold).map((text) => `keys      ${text}`),
    ...(replaces
      ? []
      : ['secret    give the node DOOZERD_SECRET, or all users of this machine may read its data']),
    replaces
      ? `next      start this node as before with ${data}, and the others with empty data directories and --seed or --join; move their old directories aside, and keep them`
      : `next      ${start} --listen 127.0.0.1:PORT`,
  ];
  return lines.map((line) => `${line}\n`).join('');
}
