// Helpers for real nodes whose values are on disk.
import { closeSync, openSync, readdirSync, readFileSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { createPrng } from '../../../../src/base/index.ts';
import { eventually } from '../../../support/until.ts';

/** With these options, a node evicts all but the last few values of 256 bytes or more. */
export const tinyValueCache = { wal: { valueCacheBytes: 8192, valueFileBytesMin: 65_536 } };

/** With these options of `wal`, a node soon removes the log that a snapshot covers. */
export const shortLog = { segmentBytes: 65_536, readableBytes: 0 };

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

/**
 * Writes until each data directory has a snapshot with the earlier writes, and its log no longer
 * has `value`, from which a node would repair it. A snapshot alone does not ensure that: the log may
 * lag behind it, and is then compacted only after the next one. With `keepsLog`, the log must have
 * the value instead.
 */
export function padUntilCompacted(client, directories, value, keepsLog = false) {
  const has = (directory, kind, bytes) =>
    readdirSync(join(directory, kind))
      .filter((name) => /^\d/.test(name))
      .some((name) => readFileSync(join(directory, kind, name)).includes(bytes));
  return eventually(async () => {
    await client.set('/padding', new Uint8Array(20_000));
    for (const directory of directories) {
      expect(has(directory, 'snapshots', '/padding')).toBe(true);
      // Otherwise the log may lack the value only because it has not been written yet.
      expect(has(directory, 'log', '/padding')).toBe(true);
      expect(has(directory, 'log', value)).toBe(keepsLog);
    }
  });
}

/** Flips a bit of a value in the file that holds it. A running node may be writing to the rest of that file. */
export function damage(directory, value) {
  for (const file of valueFiles(directory)) {
    const at = readFileSync(file).indexOf(value);
    if (at === -1) continue;
    const descriptor = openSync(file, 'r+');
    writeSync(descriptor, Uint8Array.of(value[100] ^ 1), 0, 1, at + 100);
    return closeSync(descriptor);
  }
  throw new Error('the value is not on disk');
}
