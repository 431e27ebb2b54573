// Builds single-node data directories with many files.
import { fileURLToPath } from 'node:url';
import { runForOutput } from './processes.mjs';

const program = fileURLToPath(new URL('./programs/make-folder.mjs', import.meta.url));
const filesPerDirectory = 1000;

export const benchFilePath = (n) => {
  const folder = String(Math.floor(n / filesPerDirectory)).padStart(4, '0');
  return `/bench/group-${folder}/item-${String(n % filesPerDirectory).padStart(4, '0')}`;
};

/** Returns `length` bytes that depend on the file number `n`. */
export function benchFileBody(n, length) {
  const body = new Uint8Array(length);
  for (let i = 0; i < length; i++) body[i] = (n * 31 + i * 7) & 255;
  return body;
}

/**
 * Builds a data directory in a child process, because a million files need a lot of time and
 * memory.
 *
 * @param {{ folder: string, address: string, files: number, valueBytes: number, tail: number,
 * snapshot: boolean }} plan If `snapshot` is false, all files stay in the log. `tail` is the number
 * of scattered writes that follow in the log.
 * @param checkout The build whose code writes the directory.
 */
export async function buildDataDirectory(plan, checkout) {
  const env = checkout === undefined ? {} : { BENCH_CHECKOUT: checkout };
  await runForOutput(process.execPath, [program, JSON.stringify(plan)], { env });
}
