import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { createPrng, limits } from '../../../../../src/base/index.ts';
import type {
  Init,
  WatchCreateRequest,
  WatchEvent,
  WatchResponse,
} from '../../../../../src/protocol/etcd/index.ts';
import { etcdChangesAt } from '../../../../support/etcd-changes.ts';
import { scale } from '../../../../support/scale.ts';
import { FakeEtcd } from '../fake-server.ts';

const text = (value?: Uint8Array) => Buffer.from(value ?? []).toString();

const formatEvent = ({ type, kv, prevKv }: WatchEvent) =>
  `${kv?.key}${type === 'PUT' ? `=${text(kv?.value)}` : ' deleted'}@${kv?.modRevision}${prevKv ? ` was ${text(prevKv.value)}` : ''}`;

function format(response: WatchResponse): string {
  const { watchId, created, canceled, cancelReason, compactRevision, events, header } = response;
  if (compactRevision > 0) return `${watchId} compacted at ${compactRevision}`;
  if (canceled) return `${watchId} canceled ${cancelReason}`.trim();
  if (events.length > 0) return `${watchId} ${events.map(formatEvent).join(', ')}`;
  return `${watchId} ${created ? 'created' : 'progress'} at ${header?.revision}`;
}

function openStream(etcd = new FakeEtcd(), name = '') {
  const call = etcd.open('watch', {}, etcd.as(name));
  return {
    etcd,
    call,
    create: (createRequest: Init<WatchCreateRequest>) => call.send({ createRequest }),
    requestProgress: () => call.send({ progressRequest: {} }),
    /** Runs the server, and returns the responses since the last call. */
    take: () => {
      etcd.clock.runAll();
      return call.responses.splice(0).map(format);
    },
  };
}

const all = { key: '\0', rangeEnd: '\0' };

describe('creating and cancelling', () => {
  test('counts ids from 0 and skips those that the client chose', () => {
    const { create, take } = openStream();
    for (const watchId of [0n, 1n, 0n, 2n]) create({ key: 'a', watchId });
    expect(take()).toEqual([
      '0 created at 1',
      '1 created at 1',
      '2 created at 1',
      '-1 canceled mvcc: duplicate watch ID provided on the WatchStream',
    ]);
  });

  test('rejects an empty range, an oversized key and a watch beyond the limit', () => {
    const etcd = new FakeEtcd({ limits: { watchersPerConnectionMax: 1 } });
    const { call, create, take } = openStream(etcd);
    create({ key: 'b', rangeEnd: 'b' });
    create({ key: 'x'.repeat(limits.pathBytesMax + 1) });
    create({ key: 'a' });
    create({ key: 'a' });
    call.send({ cancelRequest: { watchId: 0n } });
    call.send({ cancelRequest: { watchId: 7n } });
    create({ key: 'a', watchId: 5n });
    etcd.write({ a: '1' });
    expect(take()).toEqual([
      '-1 canceled mvcc: watcher range is empty',
      expect.stringContaining('request is too large'),
      '0 created at 1',
      expect.stringContaining('a connection may have 1 watches'),
      '0 canceled',
      '5 created at 1',
      '5 a=1@2',
    ]);
  });

  test('continues after a half-close, and releases everything when the call ends', () => {
    const { etcd, call, create, take } = openStream();
    create({ key: 'a', progressNotify: true });
    call.input.halfClose();
    etcd.write({ a: '1' });
    expect(take()).toEqual(['0 created at 1', '0 a=1@2']);
    call.input.cancel();
    expect([etcd.server.waitCounter.waitCount, etcd.node.etcdListeners.size]).toEqual([0, 0]);
  });
});

describe('events', () => {
  test.each([
    ['live', 0],
    ['past', 2],
  ])('applies ranges, filters and prev_kv to %s events', (_, startRevision) => {
    const { etcd, create, take } = openStream();
    const write = () => {
      etcd.write({ a: '1', b: '1', c: '1' });
      etcd.write({ a: '2', b: null });
    };
    if (startRevision > 0) write();
    create({ key: 'a', startRevision, prevKv: true });
    create({ key: 'a', rangeEnd: 'c', startRevision, filters: ['NOPUT'], prevKv: true });
    create({ key: 'b', rangeEnd: '\0', startRevision, filters: ['NODELETE'] });
    create({ key: 'a', startRevision: 3 });
    if (startRevision === 0) write();
    expect(take().slice(4).sort()).toEqual([
      '0 a=1@2, a=2@3 was 1',
      '1 b deleted@3 was 1',
      '2 b=1@2, c=1@2',
      '3 a=2@3',
    ]);
  });

  test('delivers the compacted revision with its previous values, but nothing older', () => {
    const { etcd, create, take } = openStream();
    etcd.write({ a: '1' });
    etcd.write({ a: null });
    etcd.apply({ kind: 'compact', revision: 3 });
    create({ key: 'a', startRevision: 3, prevKv: true });
    create({ key: 'a', startRevision: 2 });
    expect(take().slice(2)).toEqual(['0 a deleted@3 was 1', '1 compacted at 3']);
  });

  test('does not compact a watch that keeps up, even before its events are sent', () => {
    const { etcd, create, take } = openStream();
    create({ key: 'a' });
    etcd.write({ a: '1' });
    etcd.write({ a: '2' });
    etcd.apply({ kind: 'compact', revision: 3 });
    etcd.write({ a: '3' });
    expect(take().slice(1)).toEqual(['0 a=1@2, a=2@3', '0 a=3@4']);
  });

  test('cancels only the watches whose revisions a snapshot has skipped', () => {
    const { etcd, create, take } = openStream();
    create({ key: 'a' });
    create({ key: 'a', startRevision: 3 });
    etcd.node.isSilent = true;
    for (const a of ['1', '2', '3']) etcd.write({ a });
    etcd.node.isSilent = false;
    etcd.apply({ kind: 'compact', revision: 3 });
    expect(take().slice(2).sort()).toEqual(['0 compacted at 3', '1 a=2@3, a=3@4']);
  });

  test('sends nothing to a full stream, and later resumes or reports the compaction', () => {
    const { etcd, call, create, take } = openStream();
    create({ key: 'a' });
    create({ key: 'b' });
    call.setCapacity(0);
    etcd.write({ a: '1' });
    take();
    etcd.write({ b: '1' });
    expect(take()).toEqual([]);
    etcd.apply({ kind: 'compact', revision: 3 });
    call.setCapacity(10);
    expect(take()).toEqual(['0 compacted at 3', '1 b=1@3']);
  });

  test('splits a large revision only on request, and lets no response come between the fragments', () => {
    const { etcd, call, create } = openStream();
    const keys = ['a', 'b', 'c'];
    for (const key of keys) etcd.write({ [key]: 'x'.repeat(600_000) });
    create({ ...all, prevKv: true, fragment: true });
    create({ ...all, prevKv: true });
    call.setCapacity(1);
    etcd.write({ a: null, b: null, c: null });
    etcd.clock.runAll();
    create({ key: 'z' });
    expect(call.responses).toHaveLength(3);
    call.setCapacity(10);
    etcd.clock.runAll();
    expect(call.responses.slice(2).map((r) => [r.watchId, r.events.length, r.fragment])).toEqual([
      [0n, 2, true],
      [0n, 1, false],
      [2n, 0, false],
      [1n, 3, false],
    ]);
  });

  test('sends a revision of many batches whole, live and from the history @slow', () => {
    const { etcd, call, create } = openStream();
    const keys = Array.from({ length: 2000 }, (_, i) => `k${1000 + i}`);
    for (let at = 0; at < keys.length; at += 100)
      etcd.write(Object.fromEntries(keys.slice(at, at + 100).map((key) => [key, 'v'])));
    create(all);
    etcd.open('deleteRange', all);
    etcd.clock.runAll();
    create({ ...all, startRevision: 22 });
    etcd.clock.runAll();
    const received = call.responses.map(({ events }) => events.map(({ kv }) => kv.key));
    expect(received).toEqual([[], keys, [], keys]);
  });

  test('encodes a very large revision in slices, and keeps later responses behind it @slow', () => {
    const { etcd, call, create } = openStream();
    const keys = [...'abcdef'];
    for (const key of keys) etcd.write({ [key]: 'x'.repeat(1_000_000) });
    for (let i = 0; i < 3; i++) create({ ...all, prevKv: true });
    etcd.write(Object.fromEntries(keys.map((key) => [key, null])));
    etcd.write({ a: '1' });
    etcd.clock.runAll();
    expect(call.partCount).toBe(9);
    for (const id of [0n, 1n, 2n]) {
      const events = call.responses.flatMap((r) => (r.watchId === id ? r.events : []));
      expect(events.map(({ kv }) => kv?.modRevision)).toEqual([8, 8, 8, 8, 8, 8, 9]);
    }
  });

  test('makes a client reload if one revision is too large for a response', () => {
    const { etcd, create, take } = openStream();
    const limit = vi.spyOn(limits, 'etcdResponseBytesMax', 'get').mockReturnValue(1000);
    onTestFinished(() => limit.mockRestore());
    create(all);
    etcd.write({ a: 'x'.repeat(600), b: 'x'.repeat(600) });
    expect(take().slice(1)).toEqual(['0 compacted at 3']);
  });

  test('sends the few past events of a watch in one response, however many changes lie between', () => {
    const { etcd, create, take } = openStream();
    const others = Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`b${i}`, '']));
    for (let i = 0; i < 25; i++) etcd.write(i % 12 === 0 ? { ...others, a: `${i}` } : others);
    take();
    create({ key: 'a', rangeEnd: 'b', startRevision: 2 });
    expect(take()).toEqual(['0 created at 26', '0 a=0@2, a=12@14, a=24@26']);
  });

  test('never splits a revision at the end of a batch', () => {
    const { etcd, call, create } = openStream();
    const keys = Array.from({ length: 100 }, (_, i) => [`k${i}`, '']);
    for (let i = 0; i < 7; i++) etcd.write(Object.fromEntries(keys));
    create({ ...all, startRevision: 1 });
    etcd.clock.runAll();
    expect(call.responses.map(({ events }) => events.length)).toEqual([0, 500, 200]);
  });
});

describe('progress', () => {
  test('ignores a request on a stream without watches', () => {
    const { create, requestProgress, take } = openStream();
    requestProgress();
    create({ key: 'a' });
    expect(take()).toEqual(['0 created at 1']);
  });

  test('responds after all earlier events, and not below the start of a watch', () => {
    const { etcd, create, requestProgress, take } = openStream();
    create({ key: 'a' });
    etcd.write({ a: '1' });
    requestProgress();
    expect(take().slice(1)).toEqual(['0 a=1@2', '-1 progress at 2']);
    create({ key: 'b', startRevision: 3 });
    requestProgress();
    expect(take()).toEqual(['1 created at 2']);
    etcd.write({ c: '1' });
    expect(take()).toEqual(['-1 progress at 3']);
  });

  test('notifies only the idle watches that asked for it and have started', () => {
    const { etcd, create, take } = openStream();
    create({ key: 'idle', progressNotify: true });
    create({ key: 'busy', progressNotify: true });
    create({ key: 'future', progressNotify: true, startRevision: 9 });
    create({ key: 'silent' });
    etcd.write({ busy: '1' });
    take();
    etcd.clock.pass(limits.etcdWatchProgressMs);
    expect(take()).toEqual(['0 progress at 2']);
    etcd.clock.pass(limits.etcdWatchProgressMs);
    expect(take()).toEqual(['0 progress at 2', '1 progress at 2']);
  });
});

test('checks permissions at creation, and again before an event follows their change', () => {
  const etcd = new FakeEtcd({ secrets: { rw: 'operator', ro: '' } });
  etcd.setAccess('app', { read: ['/etcd/a/**', '/etcd/b/**'] });
  const { create, take } = openStream(etcd, 'app');
  const denied = 'canceled rpc error: code = PermissionDenied desc = etcdserver: permission denied';
  for (const name of ['/a', '/b', '/c']) create({ key: `${name}/`, rangeEnd: `${name}0` });
  expect(take()).toEqual(['0 created at 1', '1 created at 1', `-1 ${denied}`]);
  etcd.setAccess('app', { read: ['/etcd/a/**'] });
  etcd.write({ '/a/x': '1', '/b/x': '1' });
  expect(take()).toEqual(['0 /a/x=1@2', `1 ${denied}`]);
  etcd.setAccess('app', { read: ['/etcd/c/**'] });
  etcd.clock.pass(limits.accessCheckMs);
  expect(take()).toEqual([`0 ${denied}`]);
});

test.each([1, 2, 3, 4, 5, 6, 7, 8].slice(0, scale(8)))(
  'delivers every event once and before any later revision, with random delays (seed %i)',
  (seed) => {
    const prng = createPrng(seed);
    const etcd = new FakeEtcd({ limits: { scanSliceSteps: 12 } });
    const keys = ['a', 'b', 'c', 'd'];
    const pick = <T>(items: readonly T[]) => items[prng.below(items.length)];
    const streams = [0, 1, 2].map(() => ({
      ...openStream(etcd),
      watches: [] as { key: string; rangeEnd: string; next: number }[],
    }));
    const history: { key: string; modRevision: number }[] = [];
    for (let step = 0; step < 1500; step++) {
      const stream = pick(streams);
      const action = prng.below(100);
      if (action < 25) {
        etcd.write({ [pick(keys)]: `${step}`, [pick(keys)]: `${step}` });
        history.push(...etcdChangesAt(etcd.state, etcd.state.revision).map(({ kv }) => kv));
      } else if (action < 27) {
        const next = Math.max(1, etcd.state.revision + 3 - prng.below(20));
        const range = { key: pick(keys), rangeEnd: pick(['', 'e']) };
        stream.watches.push({ ...range, next });
        stream.create({ ...range, startRevision: next, progressNotify: true });
      } else if (action < 28) {
        etcd.apply({
          kind: 'compact',
          revision: Math.max(1, etcd.state.revision - prng.below(30)),
        });
      } else if (action < 30) etcd.clock.pass(limits.etcdWatchProgressMs);
      else if (action < 35) stream.requestProgress();
      else if (action < 45) stream.call.setCapacity(pick([0, 2, 100, 100]));
      else etcd.clock.turn();
    }
    for (const { call, watches, requestProgress } of streams) {
      for (let i = 0; i < 3; i++) etcd.write({ z: '' });
      call.setCapacity(Number.POSITIVE_INFINITY);
      requestProgress();
      etcd.clock.runAll();
      const open = new Map<bigint, (typeof watches)[number]>();
      for (const { watchId, created, canceled, header, events } of call.responses) {
        if (created) open.set(watchId, watches[Number(watchId)]);
        if (canceled) open.delete(watchId);
        if (created || canceled) continue;
        const through = header?.revision ?? 0;
        for (const watch of watchId === -1n ? open.values() : [open.get(watchId) as never]) {
          const { key, rangeEnd, next } = watch;
          const expected = history
            .filter((kv) => kv.modRevision >= next && kv.modRevision <= through)
            .filter((kv) => (rangeEnd === '' ? kv.key === key : kv.key >= key));
          const describe = (kv: (typeof history)[number] | null) => `${kv?.key}@${kv?.modRevision}`;
          expect(events.map(({ kv }) => describe(kv))).toEqual(expected.map(describe));
          expect(through).toBeGreaterThanOrEqual(next - 1);
          watch.next = through + 1;
        }
      }
      for (const { next } of open.values()) expect(next).toBe(etcd.state.revision + 1);
    }
  },
);

test('delays large events while the node has too many unsent bytes', () => {
  const { etcd, call, create, take } = openStream();
  const revisions = () => {
    etcd.clock.pass(100);
    etcd.clock.runAll();
    return call.responses.flatMap(({ events }) => events.map(({ kv }) => kv?.modRevision));
  };
  create(all);
  take();
  const other = etcd.server.memory.open(null);
  other.responses.charge(etcd.server.memory.pools.responses.bytesMax);
  etcd.write({ a: 'small' });
  expect(revisions()).toEqual([2]);
  etcd.write({ a: 'x'.repeat(2 ** 20) });
  etcd.write({ a: 'small' });
  expect(revisions()).toEqual([2]);
  other.close();
  expect(revisions()).toEqual([2, 3, 4]);
});

test('keeps a watch behind while there is no memory for its events, and then delivers all', () => {
  const { etcd, call, create } = openStream();
  const countEvents = () => {
    etcd.clock.runAll();
    return call.responses.flatMap(({ events }) => events).length;
  };
  create(all);
  const { memory } = etcd.server;
  const other = memory.open(null);
  other.results.charge(memory.pools.results.bytesMax);
  const own = call.input.client.memory.results;
  own.charge(limits.lightClientBytes);
  for (let i = 0; i < 600; i++) etcd.write({ a: `${i}` });
  expect(countEvents()).toBe(0);
  other.close();
  expect([countEvents(), own.usedBytes]).toEqual([600, limits.lightClientBytes]);
});

test('holds the values of a large past revision while it waits for the memory to read it', () => {
  const { etcd, call, create, take } = openStream();
  for (let i = 0; i < 6; i++)
    etcd.write(Object.fromEntries(Array.from({ length: 100 }, (_, j) => [`a${i}.${j}`, ''])));
  const deleteAll = { kind: 'deleteRange', ...all, prevKv: false } as const;
  etcd.apply({ kind: 'txn', compares: [], success: [deleteAll], failure: [] });
  take();
  const release = vi.fn();
  const hold = vi.spyOn(etcd.node.values, 'hold').mockReturnValue(release);
  onTestFinished(() => hold.mockRestore());
  const other = etcd.server.memory.open(null);
  other.results.charge(etcd.server.memory.pools.results.bytesMax);
  call.input.client.memory.results.charge(limits.lightClientBytes);
  create({ ...all, startRevision: 8 });
  expect(take()).toEqual(['0 created at 8']);
  expect([hold.mock.calls.length, release.mock.calls.length]).toEqual([1, 0]);
  other.close();
  etcd.clock.runAll();
  expect(call.responses.map(({ events }) => events.length)).toEqual([600]);
  expect(release.mock.calls.length).toBe(hold.mock.calls.length);
});

test('does not make a small event wait for all copies of a large one', () => {
  const etcd = new FakeEtcd();
  const value = 'x'.repeat(1_000_000);
  const watchCount = 3 * Math.ceil(limits.etcdWatchRoundBytes / value.length);
  const receivers: string[] = [];
  for (const key of [...new Array<string>(watchCount).fill('large'), 'small']) {
    const send = (message: unknown): void => {
      if ((message as Partial<WatchResponse>).events !== undefined) receivers.push(key);
    };
    etcd.call('watch', { createRequest: { key } }, { connection: etcd.connect(), send });
  }
  etcd.write({ large: value });
  etcd.write({ small: '1' });
  etcd.clock.runAll();
  expect(receivers.indexOf('small')).toBeLessThan(watchCount / 2);
  expect(receivers.toSorted()).toEqual([...new Array<string>(watchCount).fill('large'), 'small']);
});
