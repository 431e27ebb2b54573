// @slow
// The rows of the table of damaged files that only a real daemon has. The cases mostly wait for timers.
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { explainUnusableCertificate } from '../../../src/io/tls/index.ts';
import type { DaemonOptions } from '../../../src/server/daemon/index.ts';
import { pickColumns } from '../../support/scale.ts';
import { until } from '../../support/until.ts';
import { read, runOfflineCommand, slots, TestNodes } from '../daemon/support/test-nodes.ts';
import { type FileKind, faults, fileKinds, selectFiles } from './file-kinds.ts';

vi.setConfig({ maxConcurrency: 12 });

const options: Partial<DaemonOptions> = {
  etcdTls: { selfSignedYears: 1, clientsCertified: false },
  etcdAdvertisedUrls: ['https://127.0.0.1:1'],
  writeLog: () => {},
};

const listFiles = (directory: string): string[] =>
  readdirSync(directory, { recursive: true })
    .map(String)
    .filter((path) => statSync(join(directory, path), { throwIfNoEntry: false })?.isFile());

const readText = (path: string): string | null =>
  existsSync(path) ? readFileSync(path, 'latin1') : null;

function damage(directory: string, kind: FileKind, fault: string): void {
  for (const name of selectFiles(kind, listFiles(directory))) {
    const path = join(directory, name);
    const changed = faults[fault](readFileSync(path));
    if (changed !== null) writeFileSync(path, changed);
    else rmSync(path);
  }
  if (fault === 'deleted' && kind.directory)
    rmSync(join(directory, kind.directory), { recursive: true });
}

const rows = fileKinds.filter(({ scene }) => scene === 'daemon');
const tlsRows = rows.filter(({ pattern }) => pattern.source.includes('tls'));

/** The three files do not depend on each other, so each case damages all of them. */
const cases = [1, 3].flatMap((size, sizeIndex) =>
  ['stopped', 'running'].flatMap((state, stateIndex) => {
    const columns = ['deleted', 'truncated', 'corrupted'].map((fault, i) => {
      const tlsRow = tlsRows[(i + size - 1) % tlsRows.length];
      const kinds = [...rows.filter((row) => !tlsRows.includes(row)), tlsRow];
      return { size, fault, state, kinds, names: kinds.map(({ name }) => name).join(', ') };
    });
    return pickColumns(columns, 2 * sizeIndex + stateIndex);
  }),
);

test.concurrent.for(cases)(
  '$names $fault while $state, with $size voters',
  async ({ size, fault, state, kinds }, { onTestFinished }) => {
    const nodes = new TestNodes();
    onTestFinished(() => nodes.end());
    const name = String(size - 1);
    const directory = nodes.data(name);
    const at = (path: string): string => join(directory, path);
    let daemon = (await nodes.voters(size, options)).at(-1);
    const restart = () =>
      nodes.start(name, {
        ...options,
        listen: daemon.address,
        etcdPeerUrls: [`http://${daemon.address}`],
      });
    await daemon.stop();
    daemon = await restart();
    const client = await nodes.client(daemon);
    await client.set('/before', 'x', { ifAbsent: true });
    const voters = await slots(client);
    await until(() => readText(at('peers'))?.includes('"self"') === true, 'the peers are recorded');
    const [lock, peers] = [readText(at('lock')), readText(at('peers'))];

    if (state === 'stopped') {
      await daemon.stop();
      // As after a crash.
      writeFileSync(at('lock'), lock);
    }
    for (const kind of kinds) damage(directory, kind, fault);
    if (state === 'stopped') {
      const describeFiles = () =>
        ['', ...listFiles(directory)].map((path) => [path, statSync(at(path)).ctimeMs]);
      const before = describeFiles();
      expect(await runOfflineCommand('check', directory)).toMatchObject({ status: 0 });
      expect(describeFiles()).toEqual(before);
      daemon = await restart();
    } else await until(() => readText(at('lock')) === lock, 'the lock is rewritten');

    const pair = { certFile: at('tls/etcd.pem'), keyFile: at('tls/etcd-key.pem') };
    await until(
      () => explainUnusableCertificate(pair, daemon.address, Date.now()) === null,
      'the certificate is usable',
    );
    await until(() => readText(at('peers')) === peers, 'the peers are rewritten');
    await client.set('/after', 'y', { ifAbsent: true });
    await daemon.stop();
    const last = await nodes.client(await restart());
    expect([await read(last, '/before'), await read(last, '/after')]).toEqual(['x', 'y']);
    expect(await slots(last)).toEqual(voters);
  },
);
