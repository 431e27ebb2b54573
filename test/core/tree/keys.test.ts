import { expect, test } from 'vitest';
import {
  createKeyGetter,
  decodeUtf8,
  type KeyForm,
  type KeySet,
  limits,
  must,
  utf8,
} from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import {
  type Command,
  createSnapshotDecoder,
  encodeSnapshot,
  fileAt,
  formatStateDigest,
  internAuthor,
  keysInNextEpoch,
  newestVersion,
  type Reply,
  type TreeState,
} from '../../../src/core/tree/index.ts';
import { remainingKeys } from '../../../src/core/tree/keys.ts';
import { Driver } from './driver.ts';

type KeysRequest = Partial<Extract<Command, { kind: 'takeKeys' }>>;

const take = (space: string, request: KeysRequest = {}): Command => ({
  ...{ kind: 'takeKeys', space, form: null, count: 1, random: 5 },
  ...{ start: null, skip: null, begin: null, ...request },
});

const bootstrapped = (version = newestVersion, files = {}): Driver => {
  const driver = new Driver();
  driver.found(files, {}, version);
  return driver;
};

const ask = (driver: Driver, space: string, request?: KeysRequest): Reply =>
  must(driver.command(take(space, request)).reply, 'a command must have a reply');

/** Returns the issued keys, or the refusal's detail. */
function keys(driver: Driver, space: string, request?: KeysRequest): readonly unknown[] | string {
  const reply = ask(driver, space, request);
  if (reply.kind === 'refused') return reply.detail;
  const set = reply as KeySet;
  return Array.from({ length: set.count }, (_, index) => createKeyGetter(set)(index));
}

const spaceAt = (state: TreeState, space: string): unknown =>
  JSON.parse(
    decodeUtf8(
      must(fileAt(state, path(`/ctl/keys/${space}`)), 'the key space file must exist').body,
    ),
  );

test('keys of the form `number` start with the epoch, and keys of the form `short` begin at the requested start', () => {
  const driver = bootstrapped();
  expect(keys(driver, 'tickets', { form: 'number', count: 2 })).toEqual([1e12 + 1, 1e12 + 2]);
  expect(keys(driver, 'tickets')).toEqual([1e12 + 3]);
  expect(keys(driver, 'invoices', { form: 'short', start: 10_001 })).toEqual([10_001]);
  // A program sends the same options on every start.
  expect(keys(driver, 'invoices', { form: 'short', start: 10_001 })).toEqual([10_002]);
  expect(spaceAt(driver.state, 'invoices')).toEqual({
    ...{ form: 'short', sets: 2, next: 10_003, start: 10_001, skip: 10_000 },
  });
  expect(spaceAt(driver.state, 'tickets')).toEqual({ form: 'number', sets: 2, epoch: 1, next: 4 });
});

test('a UUID contains the revision, random bits and index, in that order', () => {
  const driver = bootstrapped();
  const all: unknown[] = [];
  for (const [revision, random] of [
    [1, 0],
    [2 ** 53 - 3, 2 ** 49 - 1],
  ]) {
    driver.state = { ...driver.state, revision } as TreeState;
    const reply = must(
      driver.command(take('orders', { random: random as number, count: 3 })).reply,
      'one',
    );
    expect(reply).toMatchObject({ form: 'uuid', first: reply.revision, random });
    all.push(...[0, 1, 2 ** 20 - 1].map(createKeyGetter(reply as KeySet)));
    // Reset the state, because the skipped revisions would fail the driver's checks.
    driver.state = bootstrapped().state;
  }
  expect(all).toEqual([
    '00000000-0000-8100-8000-000000000000',
    '00000000-0000-8100-8000-000000000001',
    '00000000-0000-8100-8000-0000000fffff',
    'ffffffff-ffff-8f7f-bfff-fffffff00000',
    'ffffffff-ffff-8f7f-bfff-fffffff00001',
    'ffffffff-ffff-8f7f-bfff-ffffffffffff',
  ]);
});

test('a retried session request returns the same keys, also after loading a snapshot', () => {
  const driver = bootstrapped();
  const session = driver.command({ kind: 'grant', lengthMs: 5000, window: 4 }).reply;
  const lease = session?.kind === 'granted' ? session.lease : 0;
  const first = driver.ask(take('orders', { count: 3 }), lease, 1);
  const digest = formatStateDigest(driver.state);
  const decoder = createSnapshotDecoder();
  for (const chunk of encodeSnapshot(driver.state)) decoder.push(chunk);
  const restored = new Driver(decoder.finish());
  expect(formatStateDigest(restored.state)).toBe(digest);
  for (const one of [driver, restored]) {
    expect(one.ask(take('orders', { count: 3, random: 9 }), lease, 1)).toEqual(first);
    expect(spaceAt(one.state, 'orders')).toEqual({ form: 'uuid', sets: 1 });
  }
});

test.each<[string, string, KeysRequest, RegExp]>([
  ['a different form', 'orders', { form: 'number' }, /has the form uuid for good.*ask for uuid/],
  ['a capital letter', 'Orders', {}, /has a capital letter.*take "orders"/],
  ['a slash', 'orders/eu', {}, /has a slash.*take "orders-eu"/],
  ['a space', 'my orders', {}, /has a blank.*take "my-orders"/],
  ['a trailing newline', 'orders\r\n', {}, /has a blank.*take "orders"$/s],
  ['quotes', '"orders"', {}, /take "orders"$/],
  ['an empty name', '', {}, /^"" is no name of a key space: it begins with/],
  ['a count of 0', 'orders', { count: 0 }, /^Cannot take 0 keys: ask for 1 to 1000000$/],
  ['too many keys', 'orders', { count: 1_000_001 }, /only 1000000: take several sets/],
  ['a start for UUIDs', 'new', { start: 7 }, /ask for short/],
  ['a different start', 'invoices', { start: 7 }, /began at 1 .* -begin 2 or higher/],
  ['a begin below the issued keys', 'invoices', { begin: 1 }, /given 1: begin above it/],
  ['an epoch that was already used', 'tickets', { begin: 1 }, /an epoch from 2 to 9006, not 1/],
  ['a begin for UUIDs', 'orders', { begin: 7 }, /leave -begin out/],
])('rejects %s and suggests a fix', (_, space, request, words) => {
  const driver = bootstrapped();
  for (const form of ['uuid', 'number', 'short'] as const) {
    const name = { uuid: 'orders', number: 'tickets', short: 'invoices' }[form];
    keys(driver, name, { form });
  }
  const { files } = driver.state;
  expect(keys(driver, space, request)).toMatch(words);
  expect([...driver.state.files.entries()].filter(([at]) => at !== '/ctl/err')).toEqual([
    ...files.entries(),
  ]);
});

test('reports an exhausted space and suggests an alternative', () => {
  const driver = bootstrapped();
  const most = Number.MAX_SAFE_INTEGER;
  keys(driver, 'invoices', { form: 'short', start: most - 2 });
  expect(keys(driver, 'invoices', { count: 2 })).toMatch(/used up, with 1 keys left: take another/);
  expect(keys(driver, 'invoices')).toEqual([most - 1]);
  expect(keys(driver, 'invoices')).toMatch(/used up/);
  keys(driver, 'tickets', { form: 'number', begin: 9006, count: 0 });
  expect(keys(driver, 'tickets')).toEqual([9006e12 + 1]);
  // Each restore starts a new epoch, and keys above 2^53 would not be distinct.
  const space = { form: 'number', sets: 1, next: 1 };
  expect(remainingKeys({ ...space, epoch: 9007 })).toBe(2 ** 53 - 9007e12 - 1);
  expect(remainingKeys({ ...space, epoch: 9008 })).toBe(0);
});

test('limits the number of key spaces', () => {
  const driver = bootstrapped();
  const directories = driver.state.directories.withChildCount(
    path('/ctl/keys'),
    limits.keySpacesMax,
  );
  const full = new Driver({ ...driver.state, directories }, false);
  expect(keys(full, 'orders')).toMatch(/has 10000 key spaces.*take one that is there/);
});

test('K5: rejects other writes to key space files, alone or in a transaction', () => {
  const driver = bootstrapped();
  keys(driver, 'orders');
  const given = driver.state.files.get(path('/ctl/keys/orders'));
  const [file, body, guard] = [path('/ctl/keys/orders'), utf8('{}'), -1];
  const [fresh] = [path('/ctl/keys/fresh')];
  const writes: Command[] = [
    { kind: 'set', path: file, body, guard },
    { kind: 'set', path: fresh, body, guard },
    { kind: 'delete', path: file, guard },
    { kind: 'count', path: fresh, delta: 1, guard },
    { kind: 'create', prefix: '/ctl/keys/x', body },
    { kind: 'set', path: path('/ctl/keys/HELD'), body, guard },
  ];
  for (const by of [null, internAuthor('operator', '10.0.0.7')]) {
    driver.authorship = { by, wallSeconds: 0 };
    for (const write of writes) {
      const reason = { code: 'ERR_BAD_ARGUMENT', detail: expect.stringContaining('"doozer keys"') };
      expect(driver.command(write).reply).toMatchObject(reason);
      const inside = { kind: 'transaction', compares: [], ifTrue: [write], ifFalse: [] };
      expect(driver.command(inside as unknown as Command).reply).toMatchObject(reason);
    }
  }
  expect(driver.state.files.get(file)).toBe(given);
  expect(driver.state.directories.get(path('/ctl/keys'))).toBe(1);
});

test('a file that predates key spaces is not a space and can be deleted', () => {
  const driver = bootstrapped(2, { '/ctl/keys/orders': 'mine' });
  expect(ask(driver, 'tickets')).toMatchObject({ code: 'ERR_UNKNOWN_VERB' });
  driver.command({ kind: 'raiseVersion', behaviourVersion: 3 });
  expect(keys(driver, 'orders')).toMatch(/was there before.*delete it/);
  expect(driver.delete('/ctl/keys/orders').reply).toMatchObject({ kind: 'applied' });
  expect(keys(driver, 'orders')).toHaveLength(1);
});

const forms: readonly KeyForm[] = ['uuid', 'number', 'short'];

test('a copied cluster issues no counter-based keys until an operator sets the start', () => {
  const before = bootstrapped();
  for (const form of forms) keys(before, `old-${form}`, { form, count: 9 });
  const driver = new Driver(keysInNextEpoch(before.state, 2, null));
  expect(keys(driver, 'old-uuid')).toHaveLength(1);
  expect(keys(driver, 'new-uuid')).toHaveLength(1);
  for (const name of ['old-number', 'new-number']) {
    expect(keys(driver, name, { form: 'number' })).toMatch(/an epoch N.*-form number -begin N/);
    expect(keys(driver, name, { form: 'number', begin: 7, count: 0 })).toEqual([]);
    expect(keys(driver, name)).toEqual([7e12 + 1]);
  }
  for (const name of ['old-short', 'new-short']) {
    // Requesting the original start does not make the key space issue keys again.
    expect(keys(driver, name, { form: 'short', start: 1 })).toMatch(/a number N above all/);
    keys(driver, name, { form: 'short', begin: 500, count: 0 });
    expect(keys(driver, name)).toEqual([500]);
  }
});

test('after an operator sets the start and skip, requests with the same options succeed', () => {
  const driver = new Driver(keysInNextEpoch(bootstrapped().state, 2, null));
  const request = { form: 'short', start: 10_001 } as const;
  expect(keys(driver, 'invoices', request)).toContain('-start 10001 -begin N invoices');
  keys(driver, 'invoices', { ...request, begin: 20_001, count: 0 });
  expect(keys(driver, 'invoices', request)).toEqual([20_001]);
  const other = { start: 7, skip: 50 };
  expect(keys(driver, 'invoices', other)).toContain('with -start 7 -skip 50 -begin 20002 or');
  keys(driver, 'invoices', { ...other, begin: 20_002, count: 0 });
  expect(keys(driver, 'invoices', other)).toEqual([20_002]);
});

test('a new epoch with no competing copy of the cluster issues keys above those of all earlier epochs', () => {
  const old = bootstrapped();
  keys(old, 'tickets', { form: 'number', count: 9 });
  keys(old, 'invoices', { form: 'short', skip: 100 });
  const newest = new Driver(old.state);
  keys(newest, 'invoices', { count: 50 });
  keys(newest, 'late', { form: 'short', skip: 10 });
  keys(newest, 'tickets', { begin: 4, count: 1 });
  const driver = new Driver(keysInNextEpoch(old.state, 2, [newest.state]));
  expect(keys(driver, 'tickets')).toEqual([5e12 + 1]);
  expect(keys(driver, 'invoices')).toEqual([152]);
  expect(keys(driver, 'late')).toEqual([12]);
});

test('a key space that waits for an operator to set its start still waits in the next epoch', () => {
  const before = bootstrapped();
  keys(before, 'tickets', { form: 'number' });
  const copy = keysInNextEpoch(before.state, 2, null);
  const driver = new Driver(keysInNextEpoch(copy, 3, [copy]));
  expect(keys(driver, 'tickets')).toMatch(/gives nothing yet/);
});
