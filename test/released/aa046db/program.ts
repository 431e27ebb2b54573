// A program for the library of 0.2.0. Its argument is the address of a node.
import assert from 'node:assert/strict';
import {
  type Client,
  connect,
  type Event,
  type FileContent,
  type FollowedFile,
  get,
  type Leader,
  type Lease,
  type LeaseOptions,
  type Listing,
  type Lock,
  type SetOptions,
  type WalkedFile,
} from 'doozer';

// The members that 0.2.0 added are read without a check for undefined.
const textOf = (result: Event | FileContent | WalkedFile | Leader | FollowedFile): string =>
  result.text();
const portOf = (file: FileContent): number => file.json<{ port: number }>().port;
const hexOf = (event: Event): string => event.buffer().toString('hex');
const bodyOf = (leader: Leader): Uint8Array => leader.body;
const allOf = <Item>(listing: Listing<Item>): Promise<Item[]> => listing.toArray();
const dispose = (lease: Lease): Promise<void> => lease[Symbol.asyncDispose]();
const lock = (path: string): Promise<Lock> => client.lock(path, { timeoutMs: 15_000 });

await using client = await connect({ addresses: [process.argv[2] ?? ''], openTimeoutMs: 15_000 });
const first = await client.set('/v2/a', '{"port":80}', { ifAbsent: true });
const file = await client.get('/v2/a');
assert.ok(file);
assert.equal(portOf(file), 80);
assert.equal(file.by?.address, '127.0.0.1');
const second = await client.set('/v2/a', 'two', { ifRevision: first });
await assert.rejects(client.delete('/v2/a', { ifRevision: first }), { code: 'ERR_REV_MISMATCH' });
assert.equal(hexOf(await client.wait('/v2/a', second)), '74776f');
const { results } = await client.transact({ ifTrue: [get('/v2/a')] });
assert.equal(results[0]?.text(), 'two');
{
  await using lease = await client.grant(30_000);
  await using held = await lock('/v2/lock');
  await client.set('/v2/b', String(held.token), { lease });
  assert.deepEqual((await allOf(client.walk('/v2/?'))).map(textOf), ['two', String(held.token)]);
}
assert.deepEqual(await client.list('/v2').toArray(), ['a']);
await dispose(await client.grant(30_000));
for await (const files of client.follow('/v2/*')) {
  assert.deepEqual([...files.values()].map(textOf), ['two']);
  break;
}
{
  await using _leadership = await client.campaign('/v2/election', 'me');
  const leader = await client.leader('/v2/election');
  assert.ok(leader);
  assert.deepEqual([textOf(leader), bodyOf(leader).length], ['me', 2]);
}
assert.equal(await client.keys('v2', { form: 'short' }).next(), 1);
{
  await using _registration = await client.register('v2', { address: '127.0.0.1:15160' });
  await using service = await client.service('v2');
  assert.equal(service.pick()?.address, '127.0.0.1:15160');
}
assert.equal((await client.admin.health()).upgradeWaits, false);

// Results and fakes that a program builds for its own tests.
export const content: FileContent = {
  body: file.body,
  revision: 2,
  created: 1,
  lease: 0,
  text: () => 'x',
  json: <Value>() => null as Value,
  buffer: () => Buffer.from('x'),
};
export const fake: Pick<Client, 'set'> = {
  set: async (
    _path: string,
    _body: Uint8Array | string,
    terms?: SetOptions | number,
    _options?: LeaseOptions,
  ) => (typeof terms === 'number' ? terms : (terms?.ifRevision ?? 0)),
};

export async function mistakes(event: Event): Promise<number> {
  // @ts-expect-error: the option is misspelt
  await client.set('/a', 'x', { ifAbsnt: true });
  // @ts-expect-error: text() returns a string
  return event.text();
}
