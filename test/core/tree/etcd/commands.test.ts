import { describe, expect, it } from 'vitest';
import { leaseId, limits, utf8 } from '../../../../src/base/index.ts';
import { path } from '../../../../src/core/paths/index.ts';
import { createEtcdState, withChange } from '../../../../src/core/tree/etcd/state.ts';
import { createTombstone } from '../../../../src/core/tree/etcd/version.ts';
import {
  decodeReply,
  type EtcdCompare,
  encodeReply,
  formatStateDigest,
  scanEtcdRange,
  scanEtcdResults,
} from '../../../../src/core/tree/index.ts';
import { etcdChangesAt } from '../../../support/etcd-changes.ts';
import { collectUntil } from '../../../support/heap.ts';
import { finish } from '../../../support/scan.ts';
import { Driver } from '../driver.ts';
import { del, EtcdDriver, plainKv, put, range, txn } from './support.ts';

const times = <T>(length: number, make: (i: number) => T) =>
  Array.from({ length }, (_, i) => make(i));
const keysOf = (tree: EtcdDriver) => [...tree.etcd.keys].map(({ key }) => key);
const enable = { kind: 'enable', historyBytesMax: 5000 } as const;

describe('enabling', () => {
  it('treats an etcd command as unreadable before behaviour version 4', () => {
    const [newer, older] = [new Driver(), new Driver()];
    for (const tree of [newer, older]) tree.found({}, {}, 3);
    const { reply } = newer.command({ kind: 'etcd', action: enable });
    expect(reply).toEqual(older.command({ kind: 'unreadable' }).reply);
    expect(formatStateDigest(newer.state)).toBe(formatStateDigest(older.state));
    expect(newer.state.etcd).toBeNull();
  });

  it.each(['/etcd', '/etcd/a'])('is rejected while %s exists, and happens once', (at) => {
    const tree = new EtcdDriver({ enabled: false });
    expect(tree.act(txn(put('a')))).toBe('notEnabled');
    expect(tree.set(at).reply?.kind).toBe('applied');
    expect(tree.act(enable)).toBe('directoryExists');
    tree.delete(at);
    tree.act(enable);
    tree.act(txn(put('a')));
    expect(tree.act({ kind: 'enable', historyBytesMax: 1 })).toEqual({ kind: 'done' });
    expect(tree.etcd).toMatchObject({ revision: 2, historyBytesMax: 5000 });
  });
});

describe('native writes', () => {
  it('need a path that encodes a key, and a lease with an etcd id', () => {
    const tree = new EtcdDriver();
    const lease = leaseId(
      tree.command({ kind: 'grant', lengthMs: 5000, window: 0 }).state.appliedIndex,
    );
    const body = utf8('v');
    const replies = [
      tree.set('/etcd'),
      tree.set('/etcd/a'),
      tree.command({ kind: 'create', prefix: '/etcd/q/', body }),
      tree.command({ kind: 'set', path: path('/etcd/a='), body, guard: -1, lease }),
    ];
    for (const { reply } of replies) expect(reply).toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
    tree.set('/etcdx');
    tree.delete('/etcd/missing=');
    expect(tree.etcd.revision).toBe(1);
    tree.command({ kind: 'count', path: path('/etcd/n='), delta: 7, guard: -1 });
    expect(plainKv(tree.etcd.keys.get('/n')!)).toMatchObject({ value: '7', mod: 2, version: 1 });
  });

  it('may be as large as an etcd request under /etcd only', () => {
    const tree = new EtcdDriver({ checked: false });
    const body = new Uint8Array(limits.valueBytesMax + 1);
    expect(tree.set('/etcd/a=', body).reply?.kind).toBe('applied');
    expect(tree.set('/a', body).reply).toMatchObject({ code: 'ERR_TOO_LARGE' });
  });
});

describe('transactions', () => {
  const nest = (depth: number): any => (depth === 0 ? put('a') : txn(nest(depth - 1)));
  const reads = (count: number) => times(count, () => range('a'));

  it.each([
    ['emptyKey', txn(put(''))],
    ['emptyKey', txn(put('a'), txn(del('')))],
    ['valueProvided', txn(put('a', 'v', { ignoreValue: true }))],
    ['leaseProvided', txn(put('a', 'v', { ignoreLease: true, lease: 1n }))],
    ['tooManyOperations', txn(...reads(129))],
    ['tooManyOperations', txn(...reads(99), txn(...reads(29)))],
    ['tooManyOperations', nest(129)],
    ['duplicateKey', txn(put('a'), put('a'))],
    ['duplicateKey', txn(put('b'), del('a', 'c'))],
    ['duplicateKey', txn(txn(put('a')), txn(put('a')))],
    ['duplicateKey', { ...txn(), failure: [txn(del('a')), put('a')] }],
    ['tooManyNestedOperations', txn(...times(64, () => txn(...reads(64))))],
    ['requestTooLarge', txn(put('a', 'v'.repeat(limits.etcdRequestBytesMax)))],
    ['keyTooLong', txn(put('a'), put(' '.repeat(limits.pathBytesMax / 2)))],
  ])('rejects with %s and changes nothing (%#)', (reason, request) => {
    const tree = new EtcdDriver();
    const { revision, etcd, files } = tree.state;
    expect(tree.act(request)).toBe(reason);
    expect([tree.state.revision, tree.state.files.size]).toEqual([revision, files.size]);
    expect(tree.etcd).toBe(etcd);
  });

  it('accepts the deepest nesting, and the same key in both branches', () => {
    const tree = new EtcdDriver();
    expect(tree.run(nest(128)).succeeded).toBe(true);
    expect(tree.run(txn({ ...txn(put('a')), failure: [put('a')] })).succeeded).toBe(true);
  });

  it('compares with revisions beyond the safe integers', () => {
    const compare: EtcdCompare = {
      kind: 'mod',
      key: 'a',
      rangeEnd: '',
      relation: 'less',
      operand: 2 ** 63,
    };
    expect(new EtcdDriver().run({ ...txn(), compares: [compare] }).succeeded).toBe(true);
  });

  it('bounds the values that ignoreValue rewrites @slow', () => {
    const tree = new EtcdDriver({ checked: false });
    const count = limits.etcdReusedBytesMax / 2 ** 20 + 1;
    for (let i = 0; i < count; i++)
      tree.act(txn(put(`k${i}`, '', { value: new Uint8Array(2 ** 20) })));
    const touches = times(count, (i) => put(`k${i}`, '', { ignoreValue: true }));
    expect(tree.act(txn(...touches))).toBe('requestTooLarge');
    expect(tree.act(txn(...touches.slice(1))).kind).toBe('decided');
  });

  it('deletes and leases fewer keys at once if they are long @slow', () => {
    const tree = new EtcdDriver({ checked: false });
    const prefix = `/${'k'.repeat(3987)}`;
    const count = Math.floor(limits.etcdDeleteKeyBytesMax / 4000);
    tree.act({ kind: 'grant', id: 1n, ttlSeconds: 5 });
    tree.fill(prefix, count, { lease: 1n });
    expect(tree.act(txn(put(`${prefix}zzzzzz`, 'v', { lease: 1n })))).toBe('tooManyLeaseKeys');
    tree.fill(`${prefix}z`, 10);
    expect(tree.act(txn(del('/k', '/l')))).toBe('tooManyDeletes');
    expect(tree.act(txn(del('/k', `${prefix}z`))).deleted).toEqual([count]);
  });

  it('bounds the work on a large range, and reads it in slices at one revision @slow', () => {
    const tree = new EtcdDriver({ checked: false });
    const count = limits.etcdDeleteKeysMax;
    tree.act({ kind: 'grant', id: 1n, ttlSeconds: 5 });
    tree.fill('k', count, { lease: 1n });
    expect(tree.act(txn(put('kz', 'v', { lease: 1n })))).toBe('tooManyLeaseKeys');
    expect(tree.act(txn(put('k000000', 'w', { lease: 1n }), put('kz'))).kind).toBe('decided');
    expect(tree.act(txn(del('k', 'k1'), del('kz')))).toBe('tooManyDeletes');
    const compare: EtcdCompare = {
      kind: 'version',
      key: 'k',
      rangeEnd: 'l',
      relation: 'greater',
      operand: 0,
    };
    expect(tree.act({ ...txn(), compares: times(21, () => compare) })).toBe('compareTooLarge');
    expect(tree.act(txn(...times(41, () => range('k', 'l'))))).toBe('tooManyReadKeys');
    expect(tree.act(txn(...times(41, () => range('k', 'l', { limit: 9 })))).kind).toBe('decided');

    const request = range('k', 'l', { sortOrder: 'descend', sortTarget: 'mod' });
    const scan = scanEtcdRange(tree.etcd, request);
    for (let step = 0; step < 50; step++) expect(scan.next().done).toBe(false);
    const { revision } = tree.etcd;
    expect(tree.act(txn(del('k', 'k1'), del('k', 'k02'))).deleted).toEqual([count, 0]);
    const oldReads = times(41, () => range('k', 'l', { revision }));
    expect(tree.act(txn(...oldReads))).toBe('tooManyReadKeys');
    tree.act({ kind: 'compact', revision: tree.etcd.revision });
    const { kvs } = finish(scan);
    expect(kvs).toHaveLength(count + 1);
    expect([0, 1, 2, count].map((i) => kvs[i]?.key)).toEqual([
      'k000000',
      'kz',
      'k024900',
      'k000099',
    ]);
  });

  it('reports that a later compaction removed what a response needs', () => {
    const tree = new EtcdDriver();
    const request = txn(put('a', 'v', { prevKv: true }));
    const decision = tree.act(request);
    tree.act(txn(put('b')));
    tree.act({ kind: 'compact', revision: 3 });
    expect(finish(scanEtcdResults(tree.etcd, request, decision, 2))).toBeNull();
  });
});

describe('history', () => {
  it('is compacted when the limit is lowered, but keeps the latest revision', () => {
    const tree = new EtcdDriver();
    for (const value of ['1', '2', '3']) tree.act(txn(put('a', value)));
    tree.act({ kind: 'setHistoryLimit', historyBytesMax: 0 });
    expect(tree.etcd.compactRevision).toBe(4);
    expect(etcdChangesAt(tree.etcd, 4).map(({ previous }) => previous?.version)).toEqual([2]);
  });

  it('cannot be held above its limit by writes that read an old revision', () => {
    const tree = new EtcdDriver({ historyBytesMax: 5000 });
    const request = txn(put('a'), range('a', '', { revision: 1 }));
    const results = times(20, () => tree.run(request));
    expect(results).not.toContain(null);
    expect(results.at(-1)).toBe('compacted');
    expect(tree.etcd.history.bytes).toBeLessThan(6000);
  });

  it('is compacted for all readers once a write has been told so', () => {
    const tree = new EtcdDriver({ historyBytesMax: 5000 });
    const request = txn(put('a'), range('a', '', { revision: 1 }));
    while (tree.run(request) !== 'compacted') expect(tree.etcd.compactRevision).toBeLessThan(2);
    expect(tree.etcd.compactRevision).toBeGreaterThan(1);
    expect(tree.etcd.history.bytes).toBeLessThanOrEqual(5000);
  });

  it('stays separate for two states that continue from the same one', () => {
    const tree = new EtcdDriver();
    tree.act(txn(put('a')));
    const fork = tree.state;
    const [first, second] = ['b', 'c'].map((key) => {
      tree.state = fork;
      tree.act(txn(put(key)));
      return tree.etcd;
    });
    const changed = [fork.etcd, first, second].map((it) =>
      etcdChangesAt(it!, 3).map(({ kv }) => kv.key),
    );
    expect(changed).toEqual([[], ['b'], ['c']]);
  });
});

describe('leases', () => {
  it('get an unused id below 2^53 and a TTL within the limits', () => {
    const tree = new EtcdDriver();
    const first = tree.act({ kind: 'grant', id: 0n, ttlSeconds: -1 });
    expect(first.ttlSeconds).toBe(2);
    tree.act({ kind: 'grant', id: first.id + 2n, ttlSeconds: 5 });
    const { id } = tree.act({ kind: 'grant', id: 0n, ttlSeconds: 9e9 });
    expect(id > first.id + 2n && id < 2n ** 53n).toBe(true);
    expect(tree.act({ kind: 'grant', id: 0n, ttlSeconds: 9e9 + 1 })).toBe('leaseTtlTooLarge');
  });

  it('appear not to exist to other clients', () => {
    const tree = new EtcdDriver();
    const as = (name: string) => {
      tree.authorship = { by: { name, address: '' }, wallSeconds: 1 };
      return tree;
    };
    as('ann').act({ kind: 'grant', id: 1n, ttlSeconds: 5 });
    expect(as('bob').act(txn(put('a', 'v', { lease: 1n })))).toBe('leaseNotFound');
    expect(as('bob').act({ kind: 'revoke', id: 1n })).toBe('leaseNotFound');
    expect(as('ann').act({ kind: 'revoke', id: 1n }).kind).toBe('revoked');
  });
});

describe('imports', () => {
  const imported = (key: string, lease = 0n) => ({
    ...{ key, value: utf8('v'), lease },
    ...{ createRevision: 40, modRevision: 50, version: 3 },
  });

  it('keep revisions, versions and leases, and then jump', () => {
    const tree = new EtcdDriver();
    const { importId } = tree.act({ kind: 'importBegin' });
    tree.act({ kind: 'importLease', importId, id: -7n, ttlSeconds: 60 });
    const keys = [imported('a', -7n), imported('b'), imported('c', 8n)];
    for (let i = 0; i < 2; i++)
      expect(tree.act({ kind: 'importKeys', importId, keys }).skipped).toBe(1);
    expect(tree.act({ kind: 'importKeys', importId, keys: [imported('')] })).toBe('invalidImport');
    expect(tree.act(txn(put('x')))).toBe('importing');
    expect(tree.set('/etcd/x=').reply?.kind).toBe('refused');
    expect(tree.delete('/etcd/~a=').reply?.kind).toBe('refused');
    tree.act({ kind: 'importFinish', importId, revision: 60 });
    const revision = 1_000_000_060;
    expect(tree.etcd).toMatchObject({ revision, compactRevision: revision, importId: 0 });
    expect(plainKv(tree.etcd.keys.get('a')!)).toMatchObject({
      create: 40,
      mod: 50,
      version: 3,
      lease: -7n,
    });
    expect(tree.act({ kind: 'importKeys', importId, keys })).toBe('importNotFound');
    expect(tree.act({ kind: 'importBegin' })).toBe('notEmpty');
    tree.act({ kind: 'revoke', id: -7n });
    expect([keysOf(tree), tree.etcd.revision]).toEqual([['b'], revision + 1]);
  });

  it('remove an unfinished import in bounded steps @slow', () => {
    const tree = new EtcdDriver();
    const { importId } = tree.act({ kind: 'importBegin' });
    tree.act({ kind: 'importLease', importId, id: 1n, ttlSeconds: 60 });
    for (const prefix of ['a', 'b']) {
      const keys = times(1500, (i) => imported(prefix + i, 1n));
      tree.act({ kind: 'importKeys', importId, keys });
    }
    expect(times(2, () => tree.act({ kind: 'importBegin' }).left)).toEqual([1001, 0]);
    expect([tree.etcd.keys.size, tree.state.leases.size]).toEqual([0, 0]);
    expect(tree.act({ kind: 'importFinish', importId, revision: 1 })).toBe('importNotFound');
  });
});

it('encodes and decodes every kind of reply', () => {
  const tree = new EtcdDriver();
  const importId = tree.state.appliedIndex + 6;
  const kinds = [
    enable,
    txn(txn(del('a'))),
    txn(put('')),
    { kind: 'grant', id: -(2n ** 63n), ttlSeconds: 9e9 } as const,
    { kind: 'revoke', id: -(2n ** 63n) } as const,
    { kind: 'importBegin' } as const,
    { kind: 'importKeys', importId, keys: [] } as const,
  ].map((action) => {
    const reply: any = tree.command({ kind: 'etcd', action }).reply;
    expect(decodeReply(encodeReply(reply))).toEqual(reply);
    return reply.outcome.kind;
  });
  expect(new Set(kinds).size).toBe(7);
});

it.each([1, 1024])(
  'frees a rejected change that follows %i others in the history @slow',
  async (count) => {
    const change = (n: number) =>
      withChange(etcd, { ...createTombstone('a', n + 1), version: n }, etcd.keys.get('a') ?? null);
    let etcd = createEtcdState(2 ** 30);
    for (let n = 1; n <= count; n++) etcd = change(n);
    const rejected = (() => new WeakRef(change(count + 1).keys.get('a')))();
    etcd = change(count + 1);
    await collectUntil(() => rejected.deref() === undefined);
    expect(etcd.history.slice(count - 1, count + 1).at(-1)?.kv).toBe(etcd.keys.get('a'));
  },
);
