// Helpers for real nodes whose values are on disk.
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createPrng } from '../../../../src/base/index.ts';

/** With these options, a node evicts all but the last few values of 256 bytes or more. */
export const tinyValueCache = { wal: { valueCacheBytes: 8192, valueFileBytesMin: 65_536 } };

/** Returns the same bytes for the same number. */
export function sampleValue(n, length = 2000) {
  const { below } = createPrng(n + 1);
  return Uint8Array.from({ length }, () => below(256));
}

export async function readMetric({ address }, name) {
  const text = await (await fetch(`http://${address}/metrics`)).text();
  return Number(new RegExp(`^${name} (\\S+)$`, 'm').exec(text)[1]);
}

export const blockingReads = (daemon) => readMetric(daemon, 'doozer_value_blocking_reads_total');

export const valueFiles = (directory) =>
  readdirSync(join(directory, 'values')).map((name) => join(directory, 'values', name));

export const valueFileBytes = (directory) =>
  valueFiles(directory).reduce(
    (sum, file) => sum + (statSync(file, { throwIfNoEntry: false })?.size ?? 0),
    0,
  );

/** Flips a bit of a value in the file that holds it. */
export function damage(directory, value) {
  for (const file of valueFiles(directory)) {
    const bytes = readFileSync(file);
    const at = bytes.indexOf(value);
    if (at === -1) continue;
    bytes[at + 100] ^= 1;
    return writeFileSync(file, bytes, { flag: 'r+' });
  }
  throw new Error('the value is not on disk');
}
