import { describe, expect, test } from 'vitest';
import { leaseId, noBytes, utf8 } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import {
  beginApply,
  commandGrowth,
  createSnapshotDecoder,
  emptyEtcdOperation,
  encodeSnapshot,
  formatStateDigest,
  toQuotaFile,
} from '../../../src/core/tree/index.ts';
import { envelopeOf } from '../../support/envelope.ts';
import { Driver } from './driver.ts';

function createTree(behaviourVersion = 8, isChecked = true) {
  const driver = new Driver(undefined, isChecked);
  driver.found({}, { pathBytesMax: 4096 }, behaviourVersion);
  driver.command({ kind: 'etcd', action: { kind: 'enable', historyBytesMax: 1 << 20 } });
  return driver;
}

const setQuota = (driver, directory, limits) =>
  driver.set(toQuotaFile(path(directory)), JSON.stringify(limits)).reply;
const set = (at, body = 'x') => ({ kind: 'set', path: path(at), body: utf8(body), guard: -1 });
const remove = (at) => ({ kind: 'delete', path: path(at), guard: -1 });
const transaction = (...ifTrue) => ({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] });
const etcdPut = (key) => ({
  kind: 'etcd',
  action: {
    kind: 'txn',
    compares: [],
    success: [{ ...emptyEtcdOperation, kind: 'put', key, value: utf8('x'), lease: 0n }],
    failure: [],
  },
});
const exceeded = { kind: 'refused', code: 'ERR_QUOTA_EXCEEDED' };

describe('a full directory', () => {
  test.each([
    ['a set', set('/app/deep/b')],
    ['a numbered file', { kind: 'create', prefix: '/app/', body: noBytes }],
    ['a lock', { kind: 'enqueue', prefix: '/app/lock/', body: noBytes, lengthMs: 5000 }],
    ['a counter', { kind: 'count', path: '/app/n', delta: 1, guard: -1 }],
    ['an expiring counter', { kind: 'count', path: '/app/n', delta: 1, guard: -1, lengthMs: 5000 }],
    ['a transaction', transaction(set('/other/a'), remove('/app/a'), set('/app/b'), set('/app/c'))],
    ['an etcd key', etcdPut('/app/b')],
  ])('refuses %s without any effect', (_, command) => {
    const driver = createTree();
    driver.set('/app/a');
    driver.command(etcdPut('/app/a'));
    for (const directory of ['/app', '/etcd/app']) setQuota(driver, directory, { files: 1 });
    const before = driver.state;
    const { reply, events, state } = driver.command(command);
    expect(reply).toMatchObject(exceeded);
    expect(reply.detail).toMatch(/"(\/etcd)?\/app" would hold 2 files, and its quota is 1/);
    expect(events).toEqual([]);
    expect([state.files, state.leases, state.etcd]).toEqual([
      before.files,
      before.leases,
      before.etcd,
    ]);
  });

  test('accepts what does not add to it, even far above its quota', () => {
    const driver = createTree();
    for (const name of 'abc') driver.set(`/app/${name}`, 'long');
    setQuota(driver, '/app', { files: 0, bytes: 0 });
    const accepted = [
      set('/app/a', 'same'),
      set('/app/a', 's'),
      transaction(set('/app/d', 'long'), remove('/app/b')),
      remove('/app/c'),
      set('/apple'),
      set('/app-2/a'),
    ];
    for (const command of accepted) expect(driver.command(command).reply.kind).not.toBe('refused');
    expect(driver.set('/app/a', 'so').reply.detail).toContain('818 bytes, and its quota is 0');
  });

  test('lets a registered instance report its state, but admits no new one', () => {
    const driver = createTree();
    driver.set('/service/web/a', '{}');
    setQuota(driver, '/service/web', { bytes: 420 });
    expect(driver.set('/service/web/a', '{"state":"failing"}').reply.kind).toBe('applied');
    expect(driver.set('/service/web/b', '{}').reply).toMatchObject(exceeded);
  });

  test('repeats its refusal to a retry in a session, although there is room by then', () => {
    const driver = createTree();
    const { lease } = driver.command({ kind: 'grant', lengthMs: 5000, window: 8 }).reply;
    setQuota(driver, '/app', { files: 0 });
    const reply = driver.ask(set('/app/a'), lease, 1);
    expect(reply).toMatchObject(exceeded);
    driver.delete(toQuotaFile(path('/app')));
    expect(driver.ask(set('/app/a'), lease, 1)).toEqual(reply);
    expect(driver.ask(set('/app/a'), lease, 2).kind).toBe('applied');
  });
});

test('an old state retains nothing of refused writes', () => {
  const driver = createTree(8, false);
  for (const directory of ['/app', '/etcd']) setQuota(driver, directory, { files: 0 });
  const { files, directories } = driver.state;
  const maps = [files.native.versionAfterWrites(0), directories.shallowChildCounts];
  for (const command of [set('/app/a'), transaction(set('/b'), set('/app/a')), etcdPut('/a/b')])
    expect(driver.command(command).reply).toMatchObject(exceeded);
  expect(maps.map((map) => map.laterWriteCount)).toEqual([0, 0]);
  // This refusal writes /ctl/err, and nothing else.
  driver.command(transaction(set('/b'), set('/b/c')));
  expect(maps[0].laterWriteCount).toBe(1);
});

test('every quota above a file applies, and none counts /ctl', () => {
  const driver = createTree();
  setQuota(driver, '/', { files: 2 });
  setQuota(driver, '/a/b', { files: 1 });
  expect(driver.set('/a/b/1').reply.kind).toBe('applied');
  expect(driver.set('/a/b/2').reply.detail).toContain('"/a/b" would');
  expect(driver.set('/a/2').reply.kind).toBe('applied');
  expect(driver.set('/3').reply.detail).toContain('"/" would');
  expect(driver.set('/ctl/access/web').reply.kind).toBe('applied');
});

test('the usage follows leases and subtree deletions, and survives a snapshot', () => {
  const driver = createTree();
  setQuota(driver, '/app', { files: 9, bytes: Number.MAX_SAFE_INTEGER });
  const { lease } = driver.command({ kind: 'grant', lengthMs: 5000, window: 0 }).reply;
  driver.command({ ...set('/app/leased'), lease });
  for (const at of ['/app/old/a', '/app/old/b', '/app/kept']) driver.set(at, 'abc');
  driver.command({ kind: 'revoke', lease });
  const step = { from: null, upTo: null, limit: 9, isCheck: false };
  driver.command({ kind: 'deleteTree', path: '/app/old', ...step });
  const decoder = createSnapshotDecoder();
  for (const chunk of encodeSnapshot(driver.state)) decoder.push(chunk);
  const loaded = decoder.finish();
  expect(loaded.quotas.list()).toEqual([
    { path: '/app', filesMax: 9, bytesMax: Number.MAX_SAFE_INTEGER, files: 1, bytes: 412 },
  ]);
  expect(formatStateDigest(loaded)).toBe(formatStateDigest(driver.state));
});

test('a new quota counts a large directory in steps', () => {
  const driver = createTree(8, false);
  for (let i = 0; i < 2000; i++) driver.set(`/app/${i}`);
  const envelope = envelopeOf(set(toQuotaFile(path('/app')), '{"files":1}'));
  const { appliedIndex, appliedTerm, clusterTime } = driver.state;
  const change = { index: appliedIndex + 1, term: appliedTerm, time: clusterTime };
  const steps = beginApply(driver.state, { ...change, body: { kind: 'command', envelope } });
  let [step, count] = [steps.next(), 0];
  for (; !step.done; count++) step = steps.next();
  expect(count).toBeGreaterThan(200);
  expect(step.value.state.quotas.list()).toMatchObject([{ files: 2000 }]);
});

describe('the file of a quota', () => {
  test.each(['', '[]', '{}', '{"files":-1}', '{"files":1.5}', '{"bytes":"1M"}', '{"file":1}'])(
    'is refused with the value %j',
    (body) => {
      const driver = createTree();
      expect(driver.set('/ctl/quota/app/.quota', body).reply.detail).toContain('must be JSON');
      expect(driver.state.files.has('/ctl/quota/app/.quota')).toBe(false);
    },
  );

  test('is refused with a lease, for /ctl, for a long path and beyond the limit', () => {
    const driver = createTree(8, false);
    const { lease } = driver.command({ kind: 'grant', lengthMs: 5000, window: 0 }).reply;
    const leased = { ...set('/ctl/quota/.quota', '{"files":1}'), lease: leaseId(lease) };
    expect(driver.command(leased).reply.detail).toContain('without a lease');
    expect(setQuota(driver, '/ctl/node', { files: 1 }).detail).toContain('cannot have a quota');
    expect(setQuota(driver, `/${'a'.repeat(256)}`, { files: 1 }).detail).toContain('not 257');
    for (let i = 0; i < 1000; i++) setQuota(driver, `/${i}`, { files: 1 });
    expect(setQuota(driver, '/more', { files: 1 }).detail).toContain('limit of 1000 quotas');
    expect(setQuota(driver, '/0', { files: 2 }).kind).toBe('applied');
  });

  test('takes effect in a transaction, with the files that it writes', () => {
    const driver = createTree();
    const quota = set('/ctl/quota/app/.quota', '{"files":1}');
    driver.command(transaction(set('/app/a'), quota, set('/app/b')));
    expect(driver.state.quotas.list()).toMatchObject([{ files: 2 }]);
    driver.command(transaction(remove(quota.path), set('/app/c')));
    expect(driver.state.quotas.size).toBe(0);
  });

  test('is an ordinary file before behaviour version 8', () => {
    const driver = createTree(7);
    expect(driver.set('/ctl/quota/a/.quota', 'any').reply.kind).toBe('applied');
    setQuota(driver, '/app', { files: 0 });
    expect(driver.set('/app/a').reply.kind).toBe('applied');
  });
});

test("accounts and quotas do not count as growth against the cluster's quota, within bounds", () => {
  const driver = createTree(8, false);
  const growth = (at, body?) => commandGrowth(driver.state, set(at, body));
  for (const at of ['/ctl/access/web', '/ctl/seen/web', '/ctl/quota/app/.quota'])
    expect(growth(at), at).toBe(0);
  for (const at of ['/ctl/access/web/a', '/ctl/quota/other', '/access/web'])
    expect(growth(at), at).toBeGreaterThan(0);
  expect(growth('/ctl/access/web', 'x'.repeat(20_000))).toBeGreaterThan(0);
  for (let i = 0; i < 1000; i++) driver.set(`/ctl/access/${i}`);
  expect(growth('/ctl/access/web')).toBeGreaterThan(0);
  expect(growth('/ctl/access/0', 'renewed')).toBe(0);
});
