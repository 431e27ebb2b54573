import { backoffMs, ClusterError, type Prng, sameBytes } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { CallOptions } from '../common/index.ts';
import { copyBody } from '../common/index.ts';
import { FileContent } from './bodies.ts';
import { type LeaseOptions, toLeaseId } from './lease-options.ts';
import type { DeleteOptions, SetOptions } from './write-arguments.ts';

/** Computes a file's new body from its current content. `null` stands for a missing file, in both directions. */
export type Updater<Body extends Uint8Array | string | null = Uint8Array | string | null> = (
  file: FileContent | null,
) => Body | PromiseLike<Body>;

type UpdateClient = {
  get(path: string, options: CallOptions): Promise<FileContent | null>;
  set(path: string, body: Uint8Array, options: SetOptions): Promise<number>;
  delete(path: string, options: DeleteOptions): Promise<number>;
};

/** The range of the random delay after a conflict, which doubles with each further one. */
const initialDelayMs = 4;
const delayMsMax = 500;

/** Implements `Namespace.update`. */
export async function updateFile(
  client: UpdateClient,
  { clock, prng }: { readonly clock: Clock; readonly prng: Prng },
  { path, updater }: { readonly path: string; readonly updater: Updater },
  { lease, ...bounds }: LeaseOptions,
): Promise<FileContent | null> {
  for (let conflicts = 0; ; conflicts++) {
    const file = await client.get(path, bounds);
    // The updater may modify the body in place, so it gets a copy.
    const result = await updater(file && new FileContent(file));
    if (result === undefined) {
      throw new TypeError(
        `Cannot update "${path}": the function returned undefined; return the new body, or null to delete the file`,
      );
    }
    try {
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
