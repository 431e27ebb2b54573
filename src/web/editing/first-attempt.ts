// Recognises a write whose response was lost: its repetition conflicts with its own result.
import { RequestError } from '../api.ts';
import { isSameBody, readPath } from '../stored.ts';

/**
 * Resolves with the revision of a guarded write. If the guard fails because the file already has
 * `bytes`, resolves with the file's revision and `isRepeat`.
 */
export async function writeOnce(
  path: string,
  bytes: Uint8Array | null,
  write: Promise<number>,
): Promise<{ revision: number; isRepeat: boolean }> {
  try {
    return { revision: await write, isRepeat: false };
  } catch (error) {
    if (!(error instanceof RequestError) || error.outcome !== 'conflict') throw error;
    const { version } = await readPath(path);
    if (!isSameBody(version.bytes, bytes)) throw error;
    return { revision: version.revision, isRepeat: true };
  }
}
