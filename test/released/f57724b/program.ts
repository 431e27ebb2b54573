// A program for the library of 0.1.0. Its argument is the address of a node.
import assert from 'node:assert/strict';
import {
  type CallOptions,
  type Client,
  ClusterError,
  connect,
  type Event,
  type FileContent,
  type Leader,
  type Lease,
  type LeaseOptions,
  type Listing,
  put,
  type WalkedFile,
  when,
} from 'doozer';

const encode = (text: string): Uint8Array => new TextEncoder().encode(text);
const decode = (body: Uint8Array | undefined): string => new TextDecoder().decode(body);

const client = await connect({ addresses: [process.argv[2] ?? ''], openTimeoutMs: 15_000 });
const from = await client.set('/v1/a', 'one', 0);
await assert.rejects(
  client.set('/v1/a', 'two', 0),
  (error) => error instanceof ClusterError && error.code === 'ERR_REV_MISMATCH',
);
const lease = await client.grant(30_000);
await client.set('/v1/b', 'leased', 0, { lease });
const decision = await client.transact({
  compares: [when.exists('/v1/b')],
  ifTrue: [put('/v1/c', 'three')],
});
assert.equal(decision.succeeded, true);
assert.equal((await client.count('/v1/n', 3)).value, 3);
await (await client.lock('/v1/lock')).release();
await lease.release();

const events: Event[] = [];
for await (const event of client.watch('/v1/*', { from })) {
  events.push({ ...event, path: event.path.slice('/v1/'.length) });
  if (event.kind === 'delete') break;
}
assert.deepEqual(
  events.map(({ kind, path }) => `${kind} ${path}`),
  ['set a', 'set b', 'set c', 'set n', 'delete b'],
);
const files: WalkedFile[] = [];
for await (const file of client.walk('/v1/?')) files.push({ ...file, path: file.path.slice(4) });
assert.deepEqual(
  files.map(({ path, body }) => `${path}=${decode(body)}`),
  ['a=one', 'c=three', 'n=3'],
);
const leadership = await client.campaign('/v1/election', 'me');
const leader = await client.leader('/v1/election');
assert.ok(leader);
const copy: Leader = { ...leader };
assert.equal(decode(copy.value), 'me');
await leadership.resign();
assert.deepEqual((await client.members()).membership.voters, [await client.self()]);
assert.equal((await client.status()).leader, await client.self());
await client.close();

// Results and fakes that a program builds for its own tests.
const body = encode('x');
const { revision, created, lease: leaseId } = files[0] as WalkedFile;
export const content: FileContent = { body, revision: 2, created: 1, lease: 0 };
export const changed: FileContent = { ...content, revision: 3 };
export const event: Event = { kind: 'set', path: '/a', body, revision, previous: null };
export const walked: WalkedFile = { path: '/a', body, revision, created, lease: leaseId };
export const elected: Leader = { path: '/e/1', value: body, token: 1, revision: 1 };
export const extended: Lease = { ...lease, lengthMs: 1000 };
export const fakeLease: Lease = {
  id: 1,
  lengthMs: 1000,
  lost: new AbortController().signal,
  isLost: false,
  leftMs: () => 1000,
  release: async () => {},
};
export const list = (names: AsyncIterableIterator<string, undefined>): Listing<string> =>
  Object.assign(names, { at: 1, ageMs: null });

export class FakeStore implements Pick<Client, 'get' | 'set' | 'delete' | 'wait' | 'leader'> {
  async get(_path: string): Promise<FileContent | null> {
    return { body, revision: 1, created: 1, lease: 0 };
  }
  async set(_path: string, _body: Uint8Array | string, guard: number, _options?: LeaseOptions) {
    return guard + 1;
  }
  async delete(_path: string, guard: number, _options?: CallOptions) {
    return guard + 1;
  }
  async wait(): Promise<Event> {
    return event;
  }
  async leader() {
    return { path: '/e/1', value: body, token: 1, revision: 1 };
  }
}
export const annotated: Pick<Client, 'set'> = {
  set: async (_path: string, _body: Uint8Array | string, guard: number) => guard + 1,
};
export const forwarding: Pick<Client, 'set' | 'delete'> = {
  set: (path, value, guard, options) => client.set(`/app${path}`, value, guard, options),
  delete: (path, guard) => client.delete(`/app${path}`, guard),
};
export const guardOf = (args: Parameters<Client['set']>): number => args[2];
