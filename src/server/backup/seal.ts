/*
 * The envelope of every data object. It detects corruption, binds the object to its name, and
 * optionally encrypts it.
 *
 * - Offset 0: "dzr-copy", u8 version, u8 1 if encrypted, 6 zero bytes.
 * - Offset 16, unencrypted: SHA-256 of the header, the name and the body.
 * - Offset 16, encrypted: 16 bytes of salt and 16 bytes of tag (AES-256-GCM, which also
 *   authenticates the header and name).
 * - Offset 48: the compressed body.
 *
 * Sealing is deterministic, so two copiers that store the same body under one name write identical
 * objects.
 */
import { createCipheriv, createDecipheriv, createHash, createHmac, hkdfSync } from 'node:crypto';
import { constants, gunzipSync, gzipSync } from 'node:zlib';
import {
  ClusterError,
  concatBytes,
  limits,
  readUint32LE,
  sameBytes,
  utf8,
} from '../../base/index.ts';
import type { BackupKey } from './key.ts';

const magic = utf8('dzr-copy');
const version = 1;
export const sealHeaderBytes = 16;
const bodyAt = 48;

/** Compresses `body` and wraps it in the envelope for the object `name`. */
export function seal(name: string, body: Uint8Array, key: BackupKey | null): Uint8Array {
  // Use the fastest level, because a copier must keep up with the write rate.
  const compressed = gzipSync(body, { level: 1 });
  const head = new Uint8Array(sealHeaderBytes);
  head.set(magic);
  head[8] = version;
  if (key === null) return concatBytes([head, computeChecksum(head, name, compressed), compressed]);
  head[9] = 1;
  // Derive the salt from the name and body, so that no key and nonce are used for two different
  // bodies.
  const salt = createHmac('sha256', key.bytes)
    .update(name)
    .update('\0')
    .update(compressed)
    .digest();
  const { secret, nonce } = deriveKey(key, salt.subarray(0, 16));
  const cipher = createCipheriv('aes-256-gcm', secret, nonce, { authTagLength: 16 });
  cipher.setAAD(concatBytes([head, utf8(name)]));
  const ciphertext = concatBytes([cipher.update(compressed), cipher.final()]);
  return concatBytes([head, salt.subarray(0, 16), cipher.getAuthTag(), ciphertext]);
}

/**
 * Verifies an object and returns its body. @throws ERR_BACKUP_CORRUPT, also for a wrong key or
 * format, which `checkStore` reports more precisely.
 */
export function unseal(
  name: string,
  bytes: Uint8Array,
  key: BackupKey | null,
  bodyBytesMax: number = limits.backupObjectBytesMax,
): Uint8Array {
  const [head, body] = [bytes.subarray(0, sealHeaderBytes), bytes.subarray(bodyAt)];
  if (bytes.length < bodyAt || !sameBytes(head.subarray(0, 8), magic)) {
    throw corruptObjectError(name, `its ${bytes.length} bytes are not a backup object`);
  }
  const [storedVersion = 0, encryptedFlag = 0] = head.subarray(8);
  if (storedVersion > version)
    throw corruptObjectError(name, 'it is damaged, or was written by a later release');
  if (encryptedFlag === 0) {
    // Only the key proves who wrote an object: anyone can compute a checksum.
    if (key !== null) throw corruptObjectError(name, notEncrypted);
    if (!sameBytes(bytes.subarray(sealHeaderBytes, bodyAt), computeChecksum(head, name, body))) {
      throw corruptObjectError(name, 'its checksum does not match');
    }
    return decompress(name, body, bodyBytesMax);
  }
  if (key === null)
    throw corruptObjectError(
      name,
      'it is encrypted (pass the key file with --backup-key), or damaged',
    );
  const { secret, nonce } = deriveKey(key, bytes.subarray(sealHeaderBytes, sealHeaderBytes + 16));
  const cipher = createDecipheriv('aes-256-gcm', secret, nonce, { authTagLength: 16 });
  cipher.setAAD(concatBytes([head, utf8(name)]));
  cipher.setAuthTag(bytes.subarray(sealHeaderBytes + 16, bodyAt));
  const compressed = cipher.update(body);
  try {
    return decompress(name, concatBytes([compressed, cipher.final()]), bodyBytesMax);
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    throw corruptObjectError(
      name,
      `key ${key.fingerprint} does not decrypt it: it is damaged, or was encrypted with another key`,
    );
  }
}

const notEncrypted =
  'it is not encrypted, although a key was given; if it predates the key, run: doozer backup encrypt --backup-key FILE STORE';

/** Whether `bytes` start with the header of an unencrypted object. */
export const isUnencrypted = (bytes: Uint8Array): boolean =>
  sameBytes(bytes.subarray(0, 8), magic) && bytes[9] === 0;

/** Whether `bytes` start with the header of an encrypted object. */
export const isEncrypted = (bytes: Uint8Array): boolean =>
  sameBytes(bytes.subarray(0, 8), magic) && bytes[9] === 1;

function decompress(name: string, compressed: Uint8Array, bodyBytesMax: number): Uint8Array {
  try {
    // gzip ends with the size of its contents. With a spare byte, zlib fills one buffer and copies nothing.
    const statedBytes = Math.min(readUint32LE(compressed, compressed.length - 4), bodyBytesMax);
    const chunkSize = Math.max(statedBytes + 1, constants.Z_DEFAULT_CHUNK);
    return gunzipSync(compressed, { maxOutputLength: bodyBytesMax, chunkSize });
  } catch (error) {
    throw corruptObjectError(name, `it cannot be decompressed (${String(error)})`);
  }
}

/** Creates the error for a corrupt object. */
export const corruptObjectError = (name: string, what: string): ClusterError =>
  new ClusterError('ERR_BACKUP_CORRUPT', `"${name}" in the backup: ${what}`);

export const isCorrupt = (error: unknown): error is ClusterError =>
  error instanceof ClusterError && error.code === 'ERR_BACKUP_CORRUPT';

const computeChecksum = (head: Uint8Array, name: string, body: Uint8Array): Uint8Array =>
  createHash('sha256').update(head).update(name).update('\0').update(body).digest();

function deriveKey({ bytes }: BackupKey, salt: Uint8Array) {
  const both = new Uint8Array(hkdfSync('sha256', bytes, salt, 'doozer backup object', 44));
  return { secret: both.subarray(0, 32), nonce: both.subarray(32) };
}
