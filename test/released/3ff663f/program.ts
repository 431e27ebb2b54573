// A program for the library of 0.3.0. Its argument is the address of a node.
import assert from 'node:assert/strict';
import {
  type CloseOptions,
  connect,
  decodeName,
  encodeName,
  type FileChange,
  get,
  type Health,
  type LeaderTask,
  type LeaseReport,
  type MemoryHealth,
  type Namespace,
  type NodeHealth,
  type QueueEntryOptions,
  type ReadResult,
  type Updater,
} from 'doozer';
import { type ClusterNode, type NodeClientOptions, startCluster, startNode } from 'doozer/node';

const client = await connect({ addresses: [process.argv[2] ?? ''], openTimeoutMs: 15_000 });
const app: Namespace = client.namespace('/v3');
await app.setJson('/config', { port: 80 });
assert.equal((await client.getJson<{ port: number }>('/v3/config'))?.port, 80);
const append: Updater<string> = (file) => `${file?.text() ?? ''}x`;
await Promise.all([app.update('/text', append), app.update('/text', append)]);
const { results } = await app.transact({ ifTrue: [get('/text')] });
assert.equal(results[0]?.text(), 'xx');
assert.equal(await app.update('/text', () => null), null);

const name = encodeName('a b/ü');
assert.equal(decodeName(name), 'a b/ü');
for (const entry of ['a', 'b', 'c']) await app.set(`/dir/${entry}`, entry, undefined);
assert.deepEqual(await app.list('/dir', { after: 'a', limit: 1 }).toArray(), ['b']);
for await (const { changes } of app.follow('/dir/*')) {
  const pathOf = ({ path, previous }: FileChange): string => previous?.path ?? path;
  assert.deepEqual(changes.map(pathOf), ['/dir/a', '/dir/b', '/dir/c']);
  break;
}
assert.equal(await app.deleteTree('/dir', { onProgress: (_deleted: number) => {} }), 3);

assert.equal(await app.withLock('/lock', () => app.tryLock('/lock')), null);
{
  await using first = await app.semaphore('/permits', 2);
  await using second = await app.semaphore('/permits', 2);
  assert.ok(second.token > first.token);
  await using _reader = await app.readLock('/shared');
  await using _other = await app.readLock('/shared');
}
await (await app.writeLock('/shared')).release();
const leading = new AbortController();
let leader: string | undefined;
const task: LeaderTask = async () => {
  leader = (await app.leader('/election'))?.text();
  leading.abort();
};
await app.lead('/election', 'me', task, { signal: leading.signal });
assert.equal(leader, 'me');

const health: Health = await client.admin.health();
assert.equal(health.upgradeWaits, false);
const pending = app.set('/last', 'x');
const drain: CloseOptions = { drain: true };
await client.close(drain);
assert.ok((await pending) > 0);

// Only compiled, because it starts nodes of its own.
export async function embed(options: NodeClientOptions): Promise<string | null | undefined> {
  await using cluster = await startCluster(3, { etcd: true, minVoters: 3 });
  const node: ClusterNode | undefined = cluster.nodes[0];
  await node?.crash();
  await node?.start();
  await using lone = await startNode({ etcd: '127.0.0.1:0', quotaBytes: 1 << 20, audit: ['/**'] });
  await (await lone.connect(options)).close();
  return lone.etcdAddress;
}

// Results and fakes that a program builds for its own tests.
export const nodeHealth: NodeHealth = {
  clusterName: 'test',
  uptimeMs: 0,
  logLevel: 'info',
  protocol: 11,
  changePending: false,
  serves: true,
  members: [],
  emptySlots: [],
  alarms: [{ name: 'disk-full', cause: '', next: '' }],
  diskFreeBytes: null,
  dataBytes: null,
  uncommittedMs: null,
  sinceCommitMs: null,
  syncMs: null,
  clockMs: null,
  backup: null,
  upgradeWaits: false,
  replica: { source: null, ageMs: null },
  replicas: [{ address: '127.0.0.1:8046', index: health.commitIndex }],
  oldSecrets: null,
};
export const memory: MemoryHealth = { usedBytes: 0, quotaBytes: 1, limitedBy: health.nodeId };
export const leaseReport: LeaseReport = { lengthMs: 1000, leftMs: 1000, paths: [] };
export const fake: Pick<Namespace, 'deleteTree' | 'setJson'> = {
  deleteTree: async (_path: string) => 0,
  setJson: async (_path: string, _value: unknown) => 1,
};
export type Aliases = [QueueEntryOptions, ReadResult];

export async function mistakes(): Promise<void> {
  // @ts-expect-error: a semaphore needs its number of permits
  await app.semaphore('/permits');
  // @ts-expect-error: a namespace cannot close the client
  await app.close();
}
