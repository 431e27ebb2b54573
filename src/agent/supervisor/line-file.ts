// Small JSON files that are overwritten in place, which also works on a full disk.
import { constants, readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { getErrorCode, parseRecord } from '../../base/index.ts';

/** Every line is padded to this size, so that a longer one needs no further space. */
const lineBytes = 1024;

/** Returns `null` if the file is missing or malformed. */
export function readLineFile(path: string): Readonly<Record<string, unknown>> | null {
  try {
    return parseRecord(readFileSync(path, 'utf8').split('\n', 1)[0] ?? '');
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(getErrorCode(error))) return null;
    throw error;
  }
}

/** Resolves when the value is durable. */
export async function writeLineFile(path: string, value: object): Promise<void> {
  await using file = await open(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
  await file.writeFile(`${JSON.stringify(value)}\n`.padEnd(lineBytes));
  await file.sync();
}

export const toStrings = (value: unknown): readonly string[] =>
  Array.isArray(value) ? value.filter((one) => typeof one === 'string') : [];
