import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs';
import { ClusterError, decodeText, getErrorCode, limits } from '../../base/index.ts';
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
 * Normalises a PEM file. The text around the blocks may be in any encoding. OpenSSL only recognises
 * a block at the start of a line, so this strips whitespace and byte order marks, of which
 * concatenated files can have several.
 */
const pemText = (bytes: Buffer): string =>
  (decodeText(bytes) ?? bytes.toString('latin1'))
    .replaceAll(/\ufeff|\u00ef\u00bb\u00bf/g, '')
    .replaceAll(/^[^\S\r\n]+|[^\S\r\n]+$/gm, '');

/**
 * Reads a small file and its signature.
 *
 * @throws ERR_BAD_ARGUMENT with the path and the reason.
 */
function readWithSignature(path: string): { readonly file: TextFile; readonly signature: string } {
  let fd: number;
  try {
    fd = openSync(path, 'r');
  } catch (error) {
    throw toReadError(path, error);
  }
  try {
    const signature = readSignature(fd);
    if (Number(signature.split(' ')[2]) > limits.tlsFileBytesMax) {
      throw tlsFileError(path, `it is larger than ${limits.tlsFileBytesMax} bytes`);
    }
    return { file: { path, text: pemText(readFileSync(fd)) }, signature };
  } catch (error) {
    throw toReadError(path, error);
  } finally {
    closeSync(fd);
  }
}

function toReadError(path: string, error: unknown): ClusterError {
  if (error instanceof ClusterError) return error;
  const { code = '', message } = error as NodeJS.ErrnoException;
  return tlsFileError(path, reasons[code] ?? message, error);
}

/**
 * Reads the given files synchronously, which is acceptable because they are small and rarely read.
 *
 * @throws ERR_BAD_ARGUMENT
 */
export function readTlsFiles(files: TlsFiles): TlsFileContents & { readonly signature: string } {
  const read = (path: string | undefined) => (path === undefined ? null : readWithSignature(path));
  const [ca, cert, key] = [read(files.caFile), read(files.certFile), read(files.keyFile)];
  const signature = [ca, cert, key].map((each) => each?.signature ?? '').join('|');
  return { ca: ca?.file ?? null, cert: cert?.file ?? null, key: key?.file ?? null, signature };
}

/**
 * Returns the current signature of the files without reading them. An error code also serves as a
 * signature.
 */
export function readFilesSignature(files: TlsFiles): string {
  return [files.caFile, files.certFile, files.keyFile]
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
