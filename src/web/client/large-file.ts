import { ClusterError } from '../../base/index.ts';
import { RequestError } from '../api.ts';
import { openWriter, toRequestError } from './connection.ts';

/** Writes a value that is too large for a transaction, if the file is still at `revision`. */
export async function writeLargeFile(
  path: string,
  bytes: Uint8Array,
  { revision, lease }: { readonly revision: number; readonly lease: number },
): Promise<number> {
  const client = openWriter({ action: 'edit' });
  const conflict = new RequestError('conflict', `${path} was changed in the meantime`);
  try {
    // The guard of a plain write also accepts a missing file.
    if (revision !== 0 && (await client.stat(path)) === null) throw conflict;
    return await client.set(path, bytes, revision, lease === 0 ? {} : { lease });
  } catch (error) {
    const isConflict = error instanceof ClusterError && error.code === 'ERR_REV_MISMATCH';
    throw isConflict ? conflict : toRequestError(error, true);
  } finally {
    void client.close();
  }
}
