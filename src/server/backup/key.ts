import { createHash } from 'node:crypto';
import { ClusterError, decodeText, trimBlanks, utf8 } from '../../base/index.ts';

/** The key that encrypts backup objects. */
export type BackupKey = {
  readonly bytes: Uint8Array;
  /** Identifies the key without revealing it. */
  readonly fingerprint: string;
  /** Set if the key was given as a backup secret, not as a file. */
  readonly isText?: true;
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
  return createKey(text === null ? file : utf8(trimBlanks(text)), `the key file "${path}"`);
}

/** Returns the same key as a file that contains `text`. @throws ERR_BAD_ARGUMENT if it is too short. */
export const parseBackupSecret = (text: string): BackupKey => ({
  ...createKey(utf8(trimBlanks(text)), 'the backup secret'),
  isText: true,
});

function createKey(bytes: Uint8Array, source: string): BackupKey {
  if (bytes.length < bytesMin) {
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot use ${source}: it contains ${bytes.length} bytes, but at least ${bytesMin} are required; for a new store, generate a key with: openssl rand -base64 32`,
    );
  }
  const fingerprint = createHash('sha256').update('fingerprint\0').update(bytes).digest('hex');
  return { bytes, fingerprint: fingerprint.slice(0, 16) };
}
