import { limits } from '../../base/index.ts';
import { writeFile } from '../api.ts';
import { loadOperations } from '../load-operations.ts';
import type { Version } from '../stored.ts';

/** The size of a guarded write includes the path twice. */
export const fitsInTransaction = (path: string, bytes: Uint8Array): boolean =>
  bytes.length + 2 * path.length <= limits.transactionBytesMax;

/** Writes a value of any valid size if the file is still at `base`, and returns the new revision. */
export async function writeValue(path: string, bytes: Uint8Array, base: Version): Promise<number> {
  if (fitsInTransaction(path, bytes)) return writeFile(path, bytes, base);
  return (await loadOperations()).writeLargeFile(path, bytes, base);
}
