// `doozer backup put`: writes the missing files that `backup get` has printed.
import { ClusterError, isExpiringData, type Lineage, limits } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { controlDirectory, isBelow, parsePath } from '../../../core/paths/index.ts';
import { ignoreErrors } from '../../../operations/errors.ts';
import { readPassedExpiry } from '../../../operations/files/expiring-steps.ts';
import { formatFileCount } from '../../../operations/files/listing.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { withErrorPath } from '../../kit/output/errors.ts';
import { jsonLine } from '../../kit/output/output.ts';
import type { BackupAction } from './action.ts';
import { type ExportedFile, parseExportedFiles } from './exported-files.ts';

/** The number of files that are written concurrently. */
const concurrentPutsMax = 64;

export const put: BackupAction = async (context) => {
  const files = parseExportedFiles(await context.terminal.readInput(limits.backupPutBytesMax));
  if (files.length === 0)
    throw new CliError(
      'doozer: standard input lists no files, so nothing was written',
      status.failed,
    );
  const client = await context.connect();
  const lineage = files.some(({ clusterId }) => clusterId !== null)
    ? await readLineage(client)
    : null;
  let isComplete = true;
  let undatedCount = 0;
  for (let at = 0; at < files.length; at += concurrentPutsMax) {
    const some = files.slice(at, at + concurrentPutsMax);
    const done = await Promise.all(some.map((file) => putIfMissing(client, file, lineage)));
    const lines = done.map(({ path, outcome, revision }) =>
      context.isJson ? jsonLine({ path, outcome, revision }) : `${outcome} ${path}\n`,
    );
    await context.terminal.write(lines.join(''));
    for (const { error, isUndated } of done) {
      if (error !== null) context.printNotice(error);
      if (isUndated) undatedCount++;
      isComplete &&= error === null;
    }
  }
  if (undatedCount > 0)
    context.printNotice(
      `doozer: warning: left ${formatFileCount(undatedCount)} with a TTL, because the input has no "expiresAt" and may be from another cluster; use the output of this release's "doozer backup get --json"`,
    );
  return isComplete ? status.done : status.failed;
};

const readLineage = async ({ admin }: Client): Promise<Lineage | null> =>
  (await admin.members().catch(ignoreErrors('ERR_ACCESS_DENIED')))?.lineage ?? null;

/**
 * The result of writing one file. The outcome is `kept` if it was skipped because the path exists,
 * and `left` if it was skipped because it is in /ctl, is a lock or had a lease.
 */
type PutResult = {
  readonly path: string;
  readonly outcome: 'put' | 'kept' | 'left' | 'expired' | 'failed';
  readonly revision: number;
  readonly error: ClusterError | null;
  /** True if it was left because its expiry is on an unknown clock. */
  readonly isUndated?: boolean;
};

type ExpiryTerms = { readonly lease?: number; readonly ttlMs?: number };

/**
 * Returns the terms that give a file its expiry, or `null` if that is unknown. An expiry is a time on its own
 * cluster's clock, which a restore may have set back, so any other cluster or epoch gets the date instead.
 */
function chooseExpiry(
  { clusterId, epoch, expiresAtMs, lease }: ExportedFile,
  lineage: Lineage | null,
): ExpiryTerms | null {
  const isSameCluster = clusterId === lineage?.clusterId;
  if (expiresAtMs === null) return isSameCluster ? { lease } : null;
  if (isSameCluster && epoch === lineage.epoch) return { lease };
  return { ttlMs: Math.min(limits.ttlMsMax, expiresAtMs - Date.now()) };
}

async function putIfMissing(
  client: Client,
  file: ExportedFile,
  lineage: Lineage | null,
): Promise<PutResult> {
  const { body, lease, path } = file;
  const result = { path, revision: 0, error: null };
  const at = parsePath(path);
  const isData = lease === 0 || isExpiringData(path, lease);
  if (!isData || (at !== null && isBelow(at, controlDirectory)))
    return { ...result, outcome: 'left' };
  const terms: ExpiryTerms | null = lease === 0 ? {} : chooseExpiry(file, lineage);
  if (terms === null) return { ...result, outcome: 'left', isUndated: true };
  if (terms.ttlMs !== undefined && terms.ttlMs < limits.ttlMsMin)
    return { ...result, outcome: 'expired' };
  try {
    return {
      ...result,
      outcome: 'put',
      revision: await client.set(path, body, { ifAbsent: true, ...terms }),
    };
  } catch (error) {
    if (readPassedExpiry(error) > 0) return { ...result, outcome: 'expired' };
    if (!(error instanceof ClusterError) || error.retry !== 'never') throw error;
    if (error.code === 'ERR_REV_MISMATCH') return { ...result, outcome: 'kept' };
    return { ...result, outcome: 'failed', error: withErrorPath(path, error) as ClusterError };
  }
}
