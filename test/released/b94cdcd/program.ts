// A program that follows the guides of 0.11.0. Change it only for a deliberate break.
// DOOZER_URI names a cluster with a secret.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  ClusterError,
  connect,
  del,
  encodeName,
  type Leadership,
  put,
  RejectedConfigError,
  when,
} from 'doozer';
import { startCluster, startNode } from 'doozer/node';
import { z } from 'zod';

const patience = { openTimeoutMs: 300_000, requestTimeoutMs: 300_000 };
const long = { lengthMs: 300_000 };
const uri = process.env['DOOZER_URI'] ?? '';
const client = await connect(uri, patience);
await using other = await connect(uri, patience);

// client.md: writes
const created: number = await client.set('/config/colour', 'red', { ifAbsent: true });
await client.set('/config/colour', 'blue', { ifRevision: created });
await assert.rejects(
  client.set('/config/colour', 'green', { ifRevision: created }),
  (error) =>
    error instanceof ClusterError && error.code === 'ERR_REV_MISMATCH' && error.effect === 'none',
);
const missing = await client.get('/maintenance');
await client.set('/maintenance', 'on', { ifRevision: missing?.revision ?? 0, ttl: '10m' });
assert(((await client.get('/maintenance'))?.leftMs ?? 0) > 0);
await client.delete('/maintenance');
assert.equal(await client.get('/maintenance'), null);

const append = (letter: string) =>
  client.update('/letters', (file) => (file?.text() ?? '') + letter);
await Promise.all(['a', 'b', 'c'].map(append));
assert.equal((await client.get('/letters'))?.text().length, 3);

const tenant = client.namespace(`/tenants/${encodeName('ada@example.com')}`);
await tenant.setJson('/plan', { seats: 3 });
assert.deepEqual(await tenant.getJson('/plan'), { seats: 3 });
assert.equal(await client.deleteTree('/tenants'), 1);

// client.md: reads
const first = await client.set('/servers/a', '10.0.0.1:80');
const second = await client.set('/servers/b', '10.0.0.2:80');
assert.deepEqual(await client.list('/servers').toArray(), ['a', 'b']);
const walked: string[] = [];
for await (const file of client.walk('/servers/*')) walked.push(`${file.path} ${file.text()}`);
assert.deepEqual(walked, ['/servers/a 10.0.0.1:80', '/servers/b 10.0.0.2:80']);
assert.equal(await client.get('/servers/b', { revision: first }), null);
assert.equal((await other.get('/servers/b', { atLeast: second }))?.revision, second);
assert.equal((await client.get('/servers/b', { local: true }))?.text(), '10.0.0.2:80');

// client.md: watches
for await (const files of client.follow('/users/*')) {
  if (files.size === 2) break;
  await client.set(`/users/${files.size}`, 'Ada');
}
const { at } = await client.read('/mode');
await client.set('/mode', 'storm');
await client.delete('/mode');
const events: string[] = [];
for await (const event of client.watch('/mode', { from: at + 1 })) {
  if (events.push(`${event.kind} ${event.text()}`) === 2) break;
}
assert.deepEqual(events, ['set storm', 'delete ']);

// client.md: transactions, sequences and counters
await client.set('/accounts/ada', '10');
const move = () =>
  client.transact({
    compares: [when.value('/accounts/ada', '=', '10'), when.absent('/accounts/bob')],
    ifTrue: [del('/accounts/ada'), put('/accounts/bob', '10')],
  });
assert.deepEqual([(await move()).succeeded, (await move()).succeeded], [true, false]);
const wash = await client.createNumbered('/queue/', 'wash');
assert(wash.path < (await client.createNumbered('/queue/', 'dry')).path);
await client.count('/visits', 2);
assert.equal((await client.count('/visits', 3)).value, 5);

// client.md: idempotency keys and rate limits
const order = () =>
  client.transact({
    compares: [when.absent('/seen/81')],
    ifTrue: [put('/seen/81', '', { ttl: '7d' }), put('/orders/81', '3 apples')],
  });
assert.deepEqual([(await order()).succeeded, (await order()).succeeded], [true, false]);
assert.equal(Math.round(((await client.get('/seen/81'))?.leftMs ?? 0) / 86_400_000), 7);
await assert.rejects(client.set('/seen/81', '', { ifAbsent: true, ttl: '7d' }), {
  code: 'ERR_REV_MISMATCH',
});
const { value, leftMs } = await client.countInWindow('/hits/ann', 1, { ttl: '1h' });
assert(value === 1 && leftMs <= 3_600_000);

// client.md: leases
const lease = await client.grant(long.lengthMs);
await client.set('/workers/7', '10.0.0.7:80', { lease });
assert.equal(lease.lost.aborted, false);
await lease.release();
assert.equal(await client.get('/workers/7'), null);

// client.md: services
const web = await client.service('web');
const registration = await other.register('web', {
  address: '10.0.0.5:8080',
  tags: ['blue'],
  ...long,
});
for await (const endpoints of web.changes()) if (endpoints.length > 0) break;
assert.equal(web.pick()?.address, '10.0.0.5:8080');
registration.report('failing', 'disk full');
await registration.close();
assert.deepEqual(await client.walk('/service/web/*').toArray(), []);

// locks.md
const token = await client.withLock(
  '/lock/report',
  async (lock) => {
    assert.equal(await other.tryLock('/lock/report'), null);
    const guarded = { compares: [lock.guard], ifTrue: [put('/report', 'all is well')] };
    assert((await client.transact(guarded)).succeeded && !lock.isLost);
    return lock.token;
  },
  long,
);
const lock = await other.lock('/lock/report', long);
assert(lock.token > token);
await lock.release();
assert.equal((await other.transact({ compares: [lock.guard], ifTrue: [] })).succeeded, false);
{
  await using _permit = await client.semaphore('/lock/pool', 2, long);
  await using _otherPermit = await other.semaphore('/lock/pool', 2, long);
  await using _reader = await client.readLock('/lock/table', long);
  await using _otherReader = await other.readLock('/lock/table', long);
}
await (await client.writeLock('/lock/table', long)).release();

const stopping = new AbortController();
async function work(signal: AbortSignal, { guard }: Leadership): Promise<void> {
  await client.transact({ compares: [guard], ifTrue: [put('/mail/checked', 'yes')] }, { signal });
  assert.equal((await other.leader('/election/mail'))?.text(), '10.0.0.1:25');
  stopping.abort();
}
await client.lead('/election/mail', '10.0.0.1:25', work, { signal: stopping.signal, ...long });
assert.equal((await client.get('/mail/checked'))?.text(), 'yes');
assert.equal(await other.leader('/election/mail'), null);

// jobs.md
const scheduled = new AbortController();
const dues: Date[] = [];
await client.schedule(
  '/jobs/invoices',
  '* * * * * *',
  async ({ due }) => {
    if (dues.push(due) === 2) scheduled.abort();
  },
  { timeZone: 'Europe/Berlin', catchUp: 'all', signal: scheduled.signal, ...long },
);
assert.equal(Number(dues[1]) - Number(dues[0]), 1000);

let migrations = 0;
const migrate = async () => {
  migrations++;
};
await Promise.all([client, other].map((one) => one.once('/migrations/42', migrate, long)));
assert.equal(migrations, 1);

await client.set('/customers/acme', '');
for (const expected of [1, 2]) {
  const sharing = new AbortController();
  let saved = '';
  await client.share(
    '/jobs/webhooks',
    { each: '/customers/*' },
    async (shard) => {
      const offset = Number(shard.checkpoint?.text() ?? 0) + 1;
      await shard.save(String(offset));
      saved = `${shard.name} ${offset}`;
      sharing.abort();
    },
    { signal: sharing.signal, ...long },
  );
  assert.equal(saved, `acme ${expected}`);
}

// config.md
await client.set('/config/shop.yaml', 'db:\n  port: 5432 # the default\n');
const config = await client.config(
  '/config/shop.yaml',
  z.object({ db: z.object({ port: z.number() }) }),
);
const port: number = config.value.db.port;
assert.equal(port, 5432);
await other.set('/config/shop.yaml', 'db: {port: 6432}');
for await (const { db } of config.changes()) if (db.port === 6432) break;

// config.md: many documents
const tenants = await client.configs(
  '/tenants/*.yaml',
  z.object({ perSecond: z.number().positive() }),
  { onError: () => {} },
);
const { revision } = await client.applyConfig('/tenants/acme.yaml', 'perSecond: 50');
await tenants.waitForRevision(revision);
const perSecond: number | undefined = tenants.get('acme')?.perSecond;
assert.equal(perSecond, 50);
await assert.rejects(client.applyConfig('/tenants/acme.yaml', 'perSecond: 0'), RejectedConfigError);
await tenants.waitForRevision(await other.set('/tenants/acme.yaml', 'perSecond: 0'));
assert.deepEqual([tenants.get('acme'), [...tenants.errors.keys()]], [{ perSecond: 50 }, ['acme']]);

// keys.md
const invoices = client.keys('invoices', { form: 'short', start: 10_001 });
assert.deepEqual([await invoices.next(), await invoices.next()], [10_001, 10_002]);
assert.match(String(await client.keys('orders').next()), /^[0-9a-f-]{36}$/);

// client.md: closing
await client.set('/workers/8', '', { lease: await client.grant(long.lengthMs) });
await client.close({ drain: true, timeoutMs: 300_000 });
while ((await other.get('/workers/8')) !== null) await sleep(20);

// embedding.md
for (const expected of [undefined, 'hello']) {
  const node = await startNode({ data: './embedded', listen: process.env['EMBEDDED'] ?? '' });
  const own = await node.connect(patience);
  assert.equal((await own.get('/greeting'))?.text(), expected);
  await own.set('/greeting', 'hello');
  await own.close();
  await node.stop();
}
await using cluster = await startCluster(3);
const tested = await cluster.connect(patience);
await tested.set('/greeting', 'hello');
for (const node of cluster.nodes) await node.crash();
await assert.rejects(tested.get('/greeting', { timeoutMs: 200 }));
for (const node of cluster.nodes) await node.start();
assert.equal((await tested.get('/greeting'))?.text(), 'hello');
