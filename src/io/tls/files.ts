import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs';
import { ClusterError, decodeText, getErrorCode, limits, showFileName } from '../../base/index.ts';
import type { TlsFiles } from '../interfaces/index.ts';

/** A file's contents, with its path for error messages. */
export type TextFile = { readonly path: string; readonly text: string };

/** The contents of the TLS files at one point in time. */
export type TlsFileContents = {
  readonly ca: TextFile | null;
  readonly cert: TextFile | null;
  readonly key: TextFile | null;
};

export const tlsFileError = (path: string, reason: string, cause?: unknown): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot use "${path}" for TLS: ${reason}`,
    cause === undefined ? {} : { cause },
  );

const reasons: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file',
  EACCES: 'this user is not permitted to read it',
  EISDIR: 'it is a directory',
};

/** Returns a signature that changes whenever the file is modified or replaced. */
const readSignature = (fd: number): string => {
  const { ino, mtimeNs, size } = fstatSync(fd, { bigint: true });
  return `${ino} ${mtimeNs} ${size}`;
};

/**
 * Normalises a PEM file. OpenSSL only recognises a block at the start of a line, so this strips
 * whitespace and byte order marks, of which concatenated files can have several.
 */
function pemText(bytes: Buffer, path: string): string {
  const text = decodeText(bytes);
  if (text === null)
    throw tlsFileError(
      path,
      'expected PEM text in UTF-8; convert a DER file, or remove comments in another encoding',
    );
  return text.replaceAll('\ufeff', '').replaceAll(/^[^\S\r\n]+|[^\S\r\n]+$/gm, '');
}

/** @throws ERR_BAD_ARGUMENT with the path and the reason. */
function readSmallFile(path: string): Buffer {
  let fd: number;
  try {
    fd = openSync(path, 'r');
  } catch (error) {
    throw toReadError(path, error);
  }
  try {
    if (fstatSync(fd).size > limits.tlsFileBytesMax) {
      throw tlsFileError(path, `it is larger than ${limits.tlsFileBytesMax} bytes`);
    }
    return readFileSync(fd);
  } catch (error) {
    throw toReadError(path, error);
  } finally {
    closeSync(fd);
  }
}

function toReadError(path: string, error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  const { code = '', message } = error as NodeJS.ErrnoException;
  const shown = showFileName(path);
  if (shown !== path) return tlsFileError(shown, reasons[code] ?? code);
  return tlsFileError(path, reasons[code] ?? message, error);
}

/**
 * Reads the given files synchronously, which is acceptable because they are small and rarely read.
 *
 * @throws ERR_BAD_ARGUMENT
 */
export function readTlsFiles(files: TlsFiles): TlsFileContents {
  const read = (path: string | undefined) =>
    path === undefined ? null : { path, text: pemText(readSmallFile(path), path) };
  return { ca: read(files.caFile), cert: read(files.certFile), key: read(files.keyFile) };
}

/** Returns the DER of each list in a PEM or DER file. @throws ERR_BAD_ARGUMENT */
export function readRevocationLists(path: string): Uint8Array[] {
  const bytes = readSmallFile(path);
  const blocks = [...(decodeText(bytes) ?? '').matchAll(/-----BEGIN X509 CRL-----([^-]*)/g)];
  return blocks.length === 0 ? [bytes] : blocks.map(([, text = '']) => Buffer.from(text, 'base64'));
}

/**
 * Returns the current signature of the files without reading them. An error code also serves as a
 * signature.
 */
export function readFilesSignature(paths: readonly (string | undefined)[]): string {
  return paths
    .map((path) => {
      if (path === undefined) return '';
      try {
        const fd = openSync(path, 'r');
        try {
          return readSignature(fd);
        } finally {
          closeSync(fd);
        }
      } catch (error) {
        return getErrorCode(error);
      }
    })
    .join('|');
}
