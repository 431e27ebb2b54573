// @slow
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { etcdErrors } from '../../../../src/protocol/etcd/index.ts';
import { EtcdNode } from './support.ts';

test('the hash depends on the data at its revision, not on compaction or where values are', async () => {
  const dataDirectory = mkdtempSync(join(tmpdir(), 'doozer-hash-'));
  const nodes = await Promise.all([
    EtcdNode.start({}, { dataDirectory, disk: undefined, wal: { valueCacheBytes: 0 } }),
    EtcdNode.start({}, { dataDirectory: null }),
  ]);
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    rmSync(dataDirectory, { recursive: true });
  });
  const clients = nodes.map((node) => node.grpc());
  const [onDisk, inMemory] = clients;
  for (const [i, client] of clients.entries()) {
    await client.put('small', 'x');
    await client.put('large', 'x'.repeat(100_000));
    await client.put('large', `${'x'.repeat(100_000)}${i}`);
  }
  const { hash, ...rest } = await inMemory.call('hashKv', { revision: 3 });
  expect(rest).toMatchObject({ header: { revision: 4 }, hashRevision: 3, compactRevision: -1 });
  await onDisk.call('compact', { revision: 3 });
  const response = await nodes[0].post('/v3/maintenance/hashkv', { revision: 3 });
  expect(await response.json()).toMatchObject({ hash, compact_revision: '3' });
  expect((await onDisk.call('hash')).hash).not.toBe((await inMemory.call('hash')).hash);
  await expect(onDisk.call('hashKv', { revision: 2 })).rejects.toMatchObject(etcdErrors.compacted);
  await expect(onDisk.call('hashKv', { revision: 5 })).rejects.toMatchObject(
    etcdErrors.futureRevision,
  );
  const metrics = await fetch(`http://${nodes[0].address}/metrics`);
  expect(await metrics.text()).toContain('doozer_value_blocking_reads_total 0');
});
