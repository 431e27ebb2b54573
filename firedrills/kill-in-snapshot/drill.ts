import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { must } from '../../src/base/index.ts';
import { connect } from '../../src/client/connect/index.ts';
import type { Client } from '../../src/client/index.ts';
import { parseIntegerOptions } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { type Doozerd, freePorts, type Scratch, top } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const writerCount = 32;
const valueBytes = 100;
/** Large values make snapshots frequent, because the size of the log triggers them. */
const largeValueBytes = 32 * 1024;
/** The layout of the files that make-folder.mjs writes. */
const filesPerDirectory = 1000;
const killDelayMsMax = 1500;
const makeDirectory = join(top, 'tools', 'bench', 'programs', 'make-folder.mjs');

/** Each writer sets one file to increasing numbers. */
type Writer = { readonly path: string; readonly bytes: number; sent: number; acknowledged: number };

const createValue = (n: number, bytes: number): string => ''.padEnd(bytes, `${n}:`);

const connectTo = (address: string) => connect({ addresses: [address], openTimeoutMs: 120_000 });

export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const defaults = { kills: 10, files: 300_000 };
  const { kills, files } = parseIntegerOptions(argv, defaults);
  const [port] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const data = join(scratch.folder, 'data');
  const draft = join(data, 'snapshots', 'next.part');
  const plan = { folder: data, address, files, valueBytes, tail: 1000, snapshot: true };
  await promisify(execFile)(process.execPath, [makeDirectory, JSON.stringify(plan)]);
  const writers = Array.from({ length: writerCount }, (_, n) => ({
    path: `/written/by-${n}`,
    bytes: n % 2 === 0 ? valueBytes : largeValueBytes,
    sent: 0,
    acknowledged: 0,
  }));
  const restart = async (): Promise<Doozerd> => {
    const args = ['-l', address, '-w', 'false', '--data-dir', data];
    const node = scratch.doozerd(address, args);
    await verify(address, writers, files);
    return node;
  };

  let node = await restart();
  let interrupted = 0;
  for (let kill = 1; kill <= kills; kill++) {
    const stop = new AbortController();
    const clients = await Promise.all(writers.map(() => connectTo(address)));
    const killDuringSnapshot = async (): Promise<void> => {
      await until('a snapshot', 40_000, () => existsSync(draft) || null, 1);
      await pause(Math.random() ** 2 * killDelayMsMax);
      stop.abort();
      await node.kill();
    };
    const writing = writers.map((writer, n) =>
      write(must(clients[n], 'a client'), writer, stop.signal),
    );
    await Promise.all([killDuringSnapshot(), ...writing]);
    const isInterrupted = existsSync(draft);
    if (isInterrupted) interrupted++;
    reporter.log(`kill ${kill}: the snapshot was ${isInterrupted ? 'incomplete' : 'complete'}`);
    node = await restart();
  }
  const writes = writers.reduce((sum, writer) => sum + writer.acknowledged, 0);
  reporter.result(
    `${interrupted} of ${kills} kills interrupted a snapshot; none of ${writes} writes was lost`,
  );
}

async function write(client: Client, writer: Writer, stop: AbortSignal): Promise<void> {
  try {
    while (!stop.aborted) {
      const n = ++writer.sent;
      await client.set(writer.path, createValue(n, writer.bytes), { signal: stop });
      writer.acknowledged = n;
    }
  } catch (error) {
    if (!stop.aborted) throw error;
  } finally {
    await client.close();
  }
}

async function verify(address: string, writers: readonly Writer[], files: number): Promise<void> {
  await using client = await connectTo(address);
  for (const { path, bytes, sent, acknowledged } of writers) {
    const file = await client.get(path);
    const value = file === null ? createValue(0, bytes) : Buffer.from(file.body).toString();
    const n = Number.parseInt(value, 10);
    expect(value === createValue(n, bytes), `${path} has the complete value of write ${n}`);
    expect(n >= acknowledged && n <= sent, `${path} is from ${acknowledged} to ${sent}, not ${n}`);
  }
  for (let n = 0; n < files; n += filesPerDirectory) {
    const directory = `/bench/group-${String(n / filesPerDirectory).padStart(4, '0')}`;
    const stat = await client.stat(directory);
    const count = stat !== null && 'count' in stat ? stat.count : 0;
    const expected = Math.min(filesPerDirectory, files - n);
    expect(count === expected, `${directory} has ${expected} files, not ${count}`);
  }
}
