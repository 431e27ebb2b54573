import { createHash } from 'node:crypto';
import { ClusterError, decodeText, trimmed, utf8 } from '../../base/index.ts';

/** What objects are encrypted with. */
export type BackupKey = {
  readonly bytes: Uint8Array;
  /** Tells it from others, and nothing of it. */
  readonly fingerprint: string;
};

const bytesMin = 32;

/**
 * The key in a key file: at least 32 bytes. Of a text what an editor adds does not count: a mark at the beginning, blanks
 * and line ends around it.
 *
 * @throws ERR_BAD_ARGUMENT for one that is too short.
 */
export function keyOf(file: Uint8Array, path: string): BackupKey {
  const text = decodeText(file);
  const bytes = text === null ? file : utf8(trimmed(text));
  if (bytes.length < bytesMin) {
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot use the key file "${path}": it holds ${bytes.length} bytes, at least ${bytesMin} are needed; for a new store make one with: openssl rand -base64 32`,
    );
  }
  const fingerprint = createHash('sha256').update('fingerprint\0').update(bytes).digest('hex');
  return { bytes, fingerprint: fingerprint.slice(0, 16) };
}
