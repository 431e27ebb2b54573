import { readFile } from 'node:fs/promises';
import { getErrorCode, showFileName, trimBlanks } from '../../../base/index.ts';
import { refusal } from './values.ts';

/** Reads a token, which its issuer rotates while the process runs. @throws ERR_STORE_REFUSED */
export async function readTokenFile(source: string, path: string): Promise<string> {
  try {
    return trimBlanks(await readFile(path, 'utf8'));
  } catch (error) {
    // The path may be a pasted token, so the error is not attached as the cause.
    throw refusal(
      source,
      `cannot read the token file "${showFileName(path)}" (${getErrorCode(error)})`,
    );
  }
}
