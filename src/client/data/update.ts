import {
  backoffMs,
  ClusterError,
  isExpiry,
  noLease,
  type Prng,
  sameBytes,
} from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { CallOptions, TtlOptions } from '../common/index.ts';
import { copyBody, parseTtlOptions } from '../common/index.ts';
import { FileContent } from './bodies.ts';
import { type LeaseOptions, toLeaseId } from './lease-options.ts';
import { type Decision, get, put, type Transaction, when } from './transaction.ts';
import type { DeleteOptions, SetOptions } from './write-arguments.ts';

/** Computes a file's new body from its current content. `null` stands for a missing file, in both directions. */
export type Updater<Body extends Uint8Array | string | null = Uint8Array | string | null> = (
  file: FileContent | null,
) => Body | PromiseLike<Body>;

type UpdateClient = {
  get(path: string, options: CallOptions): Promise<FileContent | null>;
  set(path: string, body: Uint8Array, options: SetOptions): Promise<number>;
  delete(path: string, options: DeleteOptions): Promise<number>;
  transact(transaction: Transaction, options: CallOptions): Promise<Decision>;
};

/** The range of the random delay after a conflict, which doubles with each further one. */
const initialDelayMs = 4;
const delayMsMax = 500;

/** Implements `Namespace.update`. */
export async function updateFile(
  client: UpdateClient,
  { clock, prng }: { readonly clock: Clock; readonly prng: Prng },
  { path, updater }: { readonly path: string; readonly updater: Updater },
  options: LeaseOptions & TtlOptions,
): Promise<FileContent | null> {
  const { lease, ttl: _ttl, ttlMs: _ttlMs, ...bounds } = options;
  const ttlMs = parseTtlOptions(options);
  let previousLease: number = noLease;
  for (let conflicts = 0; ; conflicts++) {
    const file = await client.get(path, bounds);
    if (file === null && previousLease !== noLease && lease === undefined && ttlMs === null)
      throw temporaryFileGoneError(path, previousLease);
    previousLease = file?.lease ?? noLease;
    // The updater may modify the body in place, so it gets a copy.
    const result = await updater(file && new FileContent(file));
    if (result === undefined) {
      throw new TypeError(
        `Cannot update "${path}": the function returned undefined; return the new body, or null to delete the file`,
      );
    }
    try {
      if (result !== null && ttlMs !== null)
        return await writeWithTtl(client, path, file, copyBody(result), ttlMs, bounds);
      if (result !== null) return await write(client, path, file, copyBody(result), lease, bounds);
      if (file !== null) await client.delete(path, { ...bounds, ifRevision: file.revision });
      return null;
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code !== 'ERR_REV_MISMATCH') throw error;
    }
    const delayMs = prng.below(backoffMs(conflicts, initialDelayMs, delayMsMax));
    await pause(clock, delayMs, ...(bounds.signal ? [bounds.signal] : []));
  }
}

function temporaryFileGoneError(path: string, lease: number): ClusterError {
  const [cause, option] = isExpiry(lease)
    ? ['it has expired', 'ttl']
    : ['its lease has ended', 'lease'];
  return new ClusterError(
    'ERR_NO_LEASE',
    `Cannot update "${path}": ${cause} or it was deleted since it was read; to create it again in that case, pass a "${option}"`,
  );
}

/** Reads the file in the same transaction, because only the cluster knows its new expiry. */
async function writeWithTtl(
  client: UpdateClient,
  path: string,
  old: FileContent | null,
  body: Uint8Array,
  ttlMs: number,
  bounds: CallOptions,
): Promise<FileContent> {
  const compares = [when.changed(path, '=', old?.revision ?? 0)];
  const ifTrue = [put(path, body, { ttlMs }), get(path)];
  const { results } = await client.transact({ compares, ifTrue }, bounds);
  const [, file] = results;
  if (file instanceof FileContent) return file;
  throw new ClusterError('ERR_REV_MISMATCH', `Cannot update "${path}": it has changed`);
}

async function write(
  client: UpdateClient,
  path: string,
  old: FileContent | null,
  body: Uint8Array,
  givenLease: LeaseOptions['lease'],
  bounds: CallOptions,
): Promise<FileContent> {
  const leaseId = givenLease === undefined ? (old?.lease ?? 0) : toLeaseId(givenLease);
  if (old !== null && old.lease === leaseId && sameBytes(old.body, body)) return old;
  const revision = await client.set(path, body, {
    ...bounds,
    ifRevision: old?.revision ?? 0,
    ...(leaseId !== 0 && { lease: givenLease ?? leaseId }),
  });
  return new FileContent({ body, revision, created: old?.created ?? revision, lease: leaseId });
}
