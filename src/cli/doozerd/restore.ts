// `doozerd restore`: creates a data directory from a backup.
import { ClusterError, lineForShell } from '../../base/index.ts';
import { parseAddress } from '../../client/discovery/index.ts';
import type { RestoreSummary } from '../../server/daemon/index.ts';
import { parseRestorePoint, throttleProgress } from '../backup/restore-point.ts';
import { CliError } from '../cli-error.ts';
import { type Flag, toFlagKinds } from '../flag-table.ts';
import { isFlagOn, lastGiven, type ParsedFlags, parseInterspersedFlags } from '../go-flags.ts';
import { describeHeldSpaces } from '../held-keys.ts';
import type { Terminal } from '../terminal.ts';
import { readEnvVariable, tlsVariables } from '../variables.ts';
import { doozerdDefaults } from './help.ts';

export const restoreFlags: readonly Flag[] = [
  { name: 'from', value: 'store', text: 'the backup store: a directory or s3://BUCKET/PREFIX' },
  { name: 'c', value: 'name', text: 'the name or id of the cluster in the store' },
  {
    name: 'at',
    value: 'when',
    text: 'the time or revision to restore (default: the latest state)',
  },
  { name: 'replace', value: null, text: 'replace the original cluster, which is permanently lost' },
  {
    name: 'force',
    value: null,
    text: 'with -replace, proceed even if the original cluster appears to be running',
  },
  { name: 'l', value: 'addr', text: 'the address that the node will listen on' },
  { name: 'backup-key', value: 'file', text: 'the key that encrypts the backup' },
];

const usage = 'doozerd restore DIR -from STORE -c NAME [-at TIME | -at REVISION] [-replace]';
const usageError = (reason: string): CliError =>
  new CliError(`doozerd: ${reason}; use: ${usage}`, 2);

/** Resolves with the exit status. */
export async function runRestore(words: readonly string[], terminal: Terminal): Promise<number> {
  const { folder, flags } = parseArguments(words);
  if (isFlagOn(flags, 'h')) {
    const lines = restoreFlags.map(({ name, value, text }) => {
      return `  -${`${name} ${value ?? ''}`.padEnd(18)} ${text}\n`;
    });
    await terminal.write(`usage: ${usage}\n${lines.join('')}`);
    return 0;
  }
  const [url, cluster] = [lastGiven(flags, 'from'), lastGiven(flags, 'c')];
  if (!folder || !url || !cluster) throw usageError('a directory, -from and -c are required');
  const [replaces, isForced] = [isFlagOn(flags, 'replace'), isFlagOn(flags, 'force')];
  // Otherwise a hurried operator could start a second cluster with the same name.
  if (isForced && !replaces) throw usageError('-force needs -replace');
  const report = (line: string) => terminal.printError(`doozerd: ${line}`);
  const wanted = parseRestorePoint(lastGiven(flags, 'at'), report, usageError);
  const address = parseAddress(lastGiven(flags, 'l') ?? doozerdDefaults.l);
  if (address === null)
    throw usageError(`invalid -l "${lastGiven(flags, 'l')}": expected HOST or HOST:PORT`);
  const { env } = terminal;
  const tls = tlsVariables(env);
  const { restoreInto } = await import('../../server/daemon/index.ts');
  try {
    const done = await restoreInto(folder, {
      url,
      keyFile: lastGiven(flags, 'backup-key'),
      cluster,
      wanted,
      address,
      replaces,
      isForced,
      secret: readEnvVariable(env, 'DOOZER_RWSECRET') ?? '',
      tls: tls.caFile === undefined ? null : tls,
      progress: throttleProgress(report),
    });
    if (done.clockWarning !== null) report(`warning: ${done.clockWarning}`);
    await terminal.write(formatRestoreReport(folder, done, replaces));
    return 0;
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    report(error.message);
    return 1;
  }
}

/** Parses the arguments. The directory may come before or after the options. */
function parseArguments(words: readonly string[]): {
  folder: string | undefined;
  flags: ParsedFlags;
} {
  const parsed = parseInterspersedFlags(words, { ...toFlagKinds(restoreFlags), h: 'switch' });
  if (parsed.kind === 'bad') throw usageError(parsed.reason);
  const [folder, more] = parsed.rest;
  if (more !== undefined) throw usageError(`unexpected argument "${more}"`);
  return { folder, flags: parsed };
}

function formatRestoreReport(folder: string, done: RestoreSummary, replaces: boolean): string {
  const { clusterName, clusterId, epoch, revision, revisionAfter, files, wallMs, damage } = done;
  const data = lineForShell(['-data', folder]);
  const start = lineForShell(['doozerd', '-c', clusterName, '-data', folder]);
  const lines = [
    `restored  cluster "${clusterName}" as of ${new Date(wallMs).toISOString()}, revision ${revision}, ${files} files`,
    ...damage.map((what) => `damaged   ${what}; restored without it`),
    replaces
      ? `becomes   epoch ${epoch} of that cluster, from revision ${revisionAfter} on`
      : `becomes   an independent cluster, ${clusterId}, from revision ${revisionAfter} on`,
    ...describeHeldSpaces(done.heldSpaces).map((text) => `keys      ${text}`),
    replaces
      ? `next      start this node as before with ${data}, and the others with empty data directories and -a`
      : `next      ${start} -l 127.0.0.1:PORT`,
  ];
  return lines.map((line) => `${line}\n`).join('');
}
