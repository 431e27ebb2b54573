// A program for the library of 0.6.0. Its argument is the address of a node.
import assert from 'node:assert/strict';
import { type Config, connect, InvalidValueError, put, type Schema } from 'doozer';

type Settings = { port: number };

const schema: Schema<Settings> = {
  '~standard': {
    validate: (input) => {
      const { port } = input as { port?: unknown };
      return typeof port === 'number'
        ? { value: { port } }
        : { issues: [{ message: 'expected a number', path: ['port'] }] };
    },
  },
};

await using client = await connect({ addresses: [process.argv[2] ?? ''], background: true });
await client.setJson('/v6/valid', { port: 80 });
assert.equal(client.isConnected, true);
assert.equal((await client.getJson('/v6/valid', schema))?.port, 80);
await client.setJson('/v6/invalid', { port: 'http' });
await assert.rejects(client.getJson('/v6/invalid', { schema }), InvalidValueError);

await client.set('/v6/config/port', '80');
using config: Config<Settings> = await client.config('/v6/config', schema);
assert.deepEqual([config.value, config.error], [{ port: 80 }, null]);
for await (const { port } of config.changes()) {
  if (port === 443) break;
  await client.set('/v6/config/port', '443');
}

const before = await client.revision();
client.admin.beginChange({ nonce: 0x1234 });
await client.transact({ ifTrue: [put('/v6/pair/a', '1'), put('/v6/pair/b', '2')] });
assert.match(client.admin.getChangeId() ?? '', /:00001234$/);
const transactions = client.watchTransactions('/v6/pair/*', { from: before + 1 });
assert.deepEqual(
  (await transactions.next()).value?.map(({ path }) => path),
  ['/v6/pair/a', '/v6/pair/b'],
);
await transactions.return?.();

const page = await client.admin.history({
  glob: '/v6/pair/*',
  unit: 'revision',
  after: before,
  includesBodies: false,
  allowsGaps: true,
});
assert.deepEqual([page.changes.length, page.reader?.address], [2, '127.0.0.1']);

await client.count('/v6/hits', 1, { ttl: '10m' });
assert.equal((await client.count('/v6/hits', 1, { ttlMs: 600_000 })).value, 2);
assert.ok((await client.get('/v6/hits'))?.lease);
