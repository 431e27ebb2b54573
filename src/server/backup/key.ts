import { createHash } from 'node:crypto';
import { ClusterError, decodeText, trimBlanks, utf8 } from '../../base/index.ts';

/** The key that encrypts backup objects. */
export type BackupKey = {
  readonly bytes: Uint8Array;
  /** Identifies the key without revealing it. */
  readonly fingerprint: string;
};

const bytesMin = 32;

/**
 * Parses a key file, which must contain at least 32 bytes. In a text file, a byte order mark and
 * surrounding whitespace are ignored, because editors add them.
 *
 * @throws ERR_BAD_ARGUMENT if the key is too short.
 */
export function parseBackupKey(file: Uint8Array, path: string): BackupKey {
  const text = decodeText(file);
  const bytes = text === null ? file : utf8(trimBlanks(text));
  if (bytes.length < bytesMin) {
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot use the key file "${path}": it contains ${bytes.length} bytes, but at least ${bytesMin} are required; for a new store, generate a key with: openssl rand -base64 32`,
    );
  }
  const fingerprint = createHash('sha256').update('fingerprint\0').update(bytes).digest('hex');
  return { bytes, fingerprint: fingerprint.slice(0, 16) };
}
