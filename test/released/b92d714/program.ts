// A program for the library of 0.4.0. Its argument is the address of a node.
import assert from 'node:assert/strict';
import {
  connect,
  type DrainOptions,
  type Health,
  type HistoryPage,
  type HistoryQuery,
  type LeaseEntry,
  type MemoryHealth,
  type PastChange,
  type UsageEntry,
} from 'doozer';
import { startNode } from 'doozer/node';

const client = await connect(`doozer:?ca=${process.argv[2]}`, { openTimeoutMs: 15_000 });
const { admin } = client;

const first = await client.set('/v4/dir/a', 'one');
await client.set('/v4/dir/a', 'three');
await client.set('/v4/dir/b', 'xy');
const usage: readonly UsageEntry[] = await admin.usage('/v4/dir', 1);
assert.deepEqual(
  usage.map(({ path, isDirectory, files, valueBytes }) => [path, isDirectory, files, valueBytes]),
  [
    ['/v4/dir', true, 2, 7],
    ['/v4/dir/a', false, 1, 5],
    ['/v4/dir/b', false, 1, 2],
  ],
);
assert.deepEqual(await admin.usage('/v4/missing', 0), []);

await client.delete('/v4/dir/a');
const query: HistoryQuery = {
  glob: '/v4/dir/a',
  unit: 'revision',
  after: first,
  includesBodies: true,
};
const page: HistoryPage = await admin.history(query);
const summarise = ({ kind, previous }: PastChange): string =>
  `${kind} ${Buffer.from(previous?.body ?? [])}`;
assert.deepEqual(page.changes.map(summarise), ['set one', 'delete three']);
assert.ok(page.through > page.after);

{
  await using lock = await client.lock('/v4/lock', { lengthMs: 30_000 });
  const leases: readonly LeaseEntry[] = await admin.leases({ timeoutMs: 15_000 });
  const held = leases.find(({ firstPath }) => firstPath === lock.path);
  assert.deepEqual(
    [held?.kind, held?.lengthMs, held?.files, held?.address, held?.etcdId],
    ['lease', 30_000, 1, '127.0.0.1', null],
  );
}

const health: Health = await admin.health();
export const disk: MemoryHealth | null | undefined = health.disk;
export const cutoffMs: number | null | undefined = health.etcdHistoryCutoffMs;

// Draining stops a leader's task, and waits for pending requests.
let leading: Promise<void> | undefined;
await new Promise<void>((onElected) => {
  leading = client.lead('/v4/election', 'me', async (signal) => {
    onElected();
    await new Promise((resolve) => signal.addEventListener('abort', resolve));
  });
});
let written = 0;
const pending = client.set('/v4/last', 'x').then((revision) => {
  written = revision;
});
const patience: DrainOptions = { timeoutMs: 30_000 };
assert.equal(await client.drain(patience), true);
await Promise.all([leading, pending]);
assert.ok(written > first);
await client.close();

// Only compiled, because it starts a node of its own.
export async function embed(): Promise<boolean> {
  await using node = await startNode({ diskQuotaBytes: 1 << 30 });
  return await (await node.connect()).drain();
}

export async function mistakes(): Promise<void> {
  // @ts-expect-error: the usage needs a depth
  await admin.usage('/');
  // @ts-expect-error: the URI is given only once
  await connect('doozer:?ca=127.0.0.1:8046', { uri: 'doozer:?ca=127.0.0.1:8047' });
}
