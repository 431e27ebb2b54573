import { expect, test } from 'vitest';
import { checkTree } from '../../../../sim/checkers/tree/invariants.ts';
import { concatBytes, createPrng } from '../../../../src/base/index.ts';
import { etcdKeyToPath } from '../../../../src/core/paths/index.ts';
import { EtcdHistory } from '../../../../src/core/tree/etcd/history.ts';
import { withChange, withKey, withLease } from '../../../../src/core/tree/etcd/state.ts';
import {
  commandGrowth,
  createSnapshotDecoder,
  encodeSnapshot,
  formatStateDigest,
  stateUsage,
  treeUsage,
} from '../../../../src/core/tree/index.ts';
import { scale } from '../../../support/scale.ts';
import { del, EtcdDriver, plainKv, put, txn } from './support.ts';

const encode = (state) => concatBytes([...encodeSnapshot(state)]);

function decode(bytes, chunkBytes = bytes.length) {
  const decoder = createSnapshotDecoder();
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    decoder.push(bytes.subarray(at, at + chunkBytes));
  }
  return decoder.finish();
}

const listChanges = ({ etcd: { history } }) =>
  history
    .slice(history.startPosition, history.endPosition)
    .map(({ kv, previous }) => [plainKv(kv), previous && plainKv(previous)]);

/** Has keys from before the compaction, replaced and deleted versions, and leases. */
function createSample() {
  const driver = new EtcdDriver();
  driver.act({ kind: 'grant', id: -5n, ttlSeconds: 9_000_000_000 });
  driver.act({ kind: 'grant', id: 7n, ttlSeconds: 5 });
  driver.act(txn(put('/a', 'first'), put('\0\xff', 'binary'), put('/a/b', '', { lease: 7n })));
  driver.act(txn(put('/a', 'second', { lease: -5n }), del('/a/b')));
  driver.act({ kind: 'compact', revision: 3 });
  driver.act(txn(put('/a', 'third'), put('/c', 'leased', { lease: 7n })));
  return driver;
}

function drawAction({ below }, etcd) {
  const key = () => ['/a', '/a/b', 'b', '/c//', '\xe9'][below(5)];
  const id = BigInt(1 + below(3));
  const value = 'v'.repeat(below(4) === 0 ? below(6000) : below(9));
  const choice = below(12);
  if (choice < 6) return txn(put(key(), value, { lease: below(3) === 0 ? id : 0n }), put('/z'));
  if (choice < 8) return txn(del(key(), below(2) === 0 ? '' : '\0'));
  if (choice < 9) return { kind: 'compact', revision: etcd.revision - below(4) };
  return choice < 11 ? { kind: 'grant', id, ttlSeconds: 5 } : { kind: 'revoke', id };
}

test('a node that restarts from a snapshot after every entry has the same state, history and bytes as one that never does @slow', () => {
  const prng = createPrng(1);
  const [steady, restarted] = [1, 2].map(() => new EtcdDriver({ historyBytesMax: 20_000 }));
  for (let i = 0; i < scale(400, 150); i++) {
    const action = drawAction(prng, steady.etcd);
    const bound = treeUsage(steady.state) + commandGrowth(steady.state, { kind: 'etcd', action });
    expect(restarted.act(action)).toEqual(steady.act(action));
    expect(treeUsage(steady.state)).toBeLessThanOrEqual(bound);
    const bytes = encode(restarted.state);
    expect(Buffer.compare(bytes, encode(steady.state))).toBe(0);
    restarted.state = decode(bytes, 1 + prng.below(3000));
    checkTree(restarted.state);
    expect(listChanges(restarted.state)).toEqual(listChanges(steady.state));
    expect(stateUsage(restarted.state)).toBe(stateUsage(steady.state));
  }
});

test('a live value is stored once, and is shared with its file after loading', () => {
  const driver = new EtcdDriver();
  driver.act(txn(put('/large', 'x'.repeat(1_500_000)), put('/small', 'x'.repeat(2000))));
  const bytes = encode(driver.state);
  expect(bytes.length).toBeLessThan(1_503_000);
  const { etcd, files } = decode(bytes, 65_536);
  for (const kv of etcd.keys) expect(kv.file).toBe(files.get(etcdKeyToPath(kv.key)));
});

test('the encoder yields small chunks, and later entries do not affect it @slow', () => {
  const driver = new EtcdDriver({ checked: false });
  for (let round = 0; round < 3; round++) driver.fill('/k', 3000);
  const expected = encode(driver.state);
  const chunks = [];
  for (const chunk of encodeSnapshot(driver.state)) {
    expect(chunk.length).toBeLessThanOrEqual(65_536);
    chunks.push(chunk);
    driver.fill('/k', 200);
    driver.act({ kind: 'compact', revision: driver.etcd.revision });
  }
  expect(chunks.length).toBeGreaterThan(3);
  expect(Buffer.compare(concatBytes(chunks), expected)).toBe(0);
});

test('an unfinished import survives a snapshot', () => {
  const driver = new EtcdDriver();
  const { importId } = driver.act({ kind: 'importBegin' });
  const key = { key: '/k', value: new Uint8Array(1), createRevision: 5, modRevision: 90 };
  driver.act({ kind: 'importKeys', importId, keys: [{ ...key, version: 4, lease: 0n }] });
  driver.state = decode(encode(driver.state));
  expect(driver.act({ kind: 'importFinish', importId, revision: 100 })).toEqual({ kind: 'done' });
  expect(plainKv(decode(encode(driver.state)).etcd.keys.get('/k'))).toMatchObject({ mod: 90 });
});

test('every truncation and every flipped bit is rejected as corruption @slow', () => {
  const bytes = encode(createSample().state);
  const corrupt = expect.objectContaining({ code: 'ERR_DISK_CORRUPT' });
  for (let at = 0; at < bytes.length; at++) {
    expect(() => decode(bytes.subarray(0, at))).toThrow(corrupt);
    for (const bit of [1, 2, 128]) {
      expect(() => decode(bytes.with(at, bytes[at] ^ bit)), `byte ${at}`).toThrow(corrupt);
    }
  }
});

const { state: sample } = createSample();
const withIndex = (etcd) => ({ ...sample, etcd });
const a = sample.etcd.keys.get('/a');
const version = (key, createRevision, modRevision, count) => ({
  ...{ key, createRevision, modRevision, version: count },
  ...{ etcdLease: 0n, file: a.file, length: a.length, replacedAtPosition: -1 },
});

test.each([
  ['a key without a file', withChange(sample.etcd, version('/x', 5, 5, 1), null), /no file/, /^T9/],
  ['a skipped version', withChange(sample.etcd, version('/a', 2, 5, 9), a), /not follow/, null],
  ['an unknown lease', withLease(sample.etcd, 9n, 999), /missing or shared lease/, /^T9/],
  ['a key from the future', { ...sample.etcd, revision: 3 }, /future revision/, /^T10/],
  [
    'a file without a key',
    {
      ...withKey(sample.etcd, version('/c', 0, 4, 0), sample.etcd.keys.get('/c')),
      history: EtcdHistory.empty(),
    },
    /do not match the files/,
    /^T9/,
  ],
])('%s is rejected although the digest matches', (_, etcd, reason, invariant) => {
  expect(() => decode(encode(withIndex(etcd)))).toThrow(reason);
  if (invariant !== null) expect(() => checkTree(withIndex(etcd))).toThrow(invariant);
});

test('the digest covers the revisions, the limit, the numbers of live keys and the lease ids', () => {
  const { etcd } = sample;
  const variants = [
    etcd,
    null,
    { ...etcd, revision: 5 },
    { ...etcd, compactRevision: 2 },
    { ...etcd, historyBytesMax: 1 },
    withKey(etcd, version('/a', 2, 4, 4), a),
    withLease(etcd, 9n, 1),
  ];
  const digests = variants.map((each) => formatStateDigest(withIndex(each)));
  expect(new Set(digests).size).toBe(variants.length);
});

test('a delete frees quota although the history retains the value', () => {
  const driver = new EtcdDriver();
  const empty = treeUsage(driver.state);
  driver.act(txn(put('/a', 'x'.repeat(50_000))));
  driver.act(txn(del('/a')));
  expect(treeUsage(driver.state)).toBe(empty);
  expect(stateUsage(driver.state)).toBeGreaterThan(empty + 50_000);
});

test.each([
  [5, 2, 400 + '/etcd/k='.length + 160 + 2 + 64],
  [6, 2, 208 + 2 + 64],
  [6, 1000, 208 + 1000 + 64],
])('at behaviour version %i, a key of %i bytes counts %i', (version, length, bytes) => {
  const driver = new EtcdDriver({ version });
  driver.act(txn(put('/j')));
  const before = treeUsage(driver.state);
  driver.act(txn(put('/'.padEnd(length, 'k'), 'x'.repeat(64))));
  expect(treeUsage(driver.state) - before).toBe(bytes);
  const decoder = createSnapshotDecoder();
  decoder.push(encode(driver.state));
  expect(decoder.usageBytes()).toBe(stateUsage(driver.state));
});

test('a file under /etcd that encodes no key is rejected although the digest matches', () => {
  const driver = new EtcdDriver({ enabled: false });
  driver.set('/etcd/no-key');
  const { etcd } = new EtcdDriver();
  expect(() => decode(encode({ ...driver.state, etcd }))).toThrow('a file under /etcd has no key');
});

test('a history is read whatever the number of native writes between its changes', () => {
  for (const nativeCount of [0, 3, 5, 30]) {
    const driver = createSample();
    for (const key of ['/z', '/m', '/b', '/m', '/y']) {
      driver.act(txn(put(key, 'value')));
      for (let i = 0; i < nativeCount; i++)
        driver.command({ kind: 'set', path: '/native', body: Uint8Array.of(i), guard: -1 });
    }
    const decoded = decode(encode(driver.state));
    checkTree(decoded);
    expect(listChanges(decoded)).toEqual(listChanges(driver.state));
  }
});
