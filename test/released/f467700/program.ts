// A program for the library of 0.5.0. Its argument is the address of a node.
import assert from 'node:assert/strict';
import {
  connect,
  type DirectoryUsage,
  type Health,
  type LostValue,
  type LostValuesPage,
  type LostValuesQuery,
  type SetOptions,
} from 'doozer';

process.env['DOOZER_URI'] = `http://${process.argv[2]}`;
await using probe = await connect({ openTimeoutMs: 15_000 });
await probe.nop();
const client = await connect();
const { admin } = client;

const expiring: SetOptions = { ttl: '10m' };
export const ttl: string | undefined = expiring.ttl;
await client.set('/v5/string', 'x', expiring);
await client.setJson('/v5/number', 1, { ttlMs: 600_000, ifAbsent: true });
for (const path of ['/v5/string', '/v5/number']) assert.ok((await client.get(path))?.lease);

assert.equal(admin.getChangeId(), null);
admin.beginChange();
const first = await client.set('/v5/dir/a', 'one');
await client.set('/v5/dir/b', 'two');
const id: string | null = admin.getChangeId();
const { changes } = await admin.history({
  glob: '/v5/dir/*',
  unit: 'revision',
  after: first - 1,
  includesBodies: false,
});
const sources = changes.map(({ source }) => source);
assert.deepEqual(
  sources.map((source) => source?.tag),
  [id, id],
);
assert.equal(sources[0]?.firstRevision, first);

const query: LostValuesQuery = { recheck: 'none', from: 0 };
const page: LostValuesPage = await admin.lostValues(query);
const lost: readonly LostValue[] = page.values;
assert.deepEqual([page.total, page.blocksLog, lost], [0, false, []]);

const health: Health = await admin.health();
assert.equal(health.program, 'doozerd');
assert.ok((health.historyCapacity?.bytes ?? 0) > 0);
export const usage: DirectoryUsage | null | undefined = health.directoryUsage;
export const lagMs: number | undefined = health.etcdMirror?.lagMs;
export const timeoutScale: number | null | undefined = health.timeoutScale;
export const etcdCreated: number | undefined = (await client.walk('/v5/**').toArray())[0]
  ?.etcdCreated;
await client.close();

export async function mistakes(): Promise<void> {
  // @ts-expect-error: a number has no unit
  await client.set('/v5/a', 'x', { ttl: 30 });
  // @ts-expect-error: the same for JSON
  await client.setJson('/v5/a', 1, { ttl: 30 });
  // @ts-expect-error: a deletion does not expire
  await client.delete('/v5/a', { ttl: '30s' });
}
