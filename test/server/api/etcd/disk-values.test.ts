// @slow
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { until } from '../../../support/until.ts';
import {
  blockingReads,
  readMetric,
  tinyValueCache,
  valueFileBytes,
  valueFiles,
} from '../../daemon/support/disk-values.ts';
import { bytes, EtcdNode, type GrpcClient, text } from './support.ts';

const directory = mkdtempSync(join(tmpdir(), 'doozer-etcd-values-'));
const all = { key: 'k/', rangeEnd: 'k0' };
// The values tie at several depths, and some are equal or a prefix of another.
const values = Array.from({ length: 80 }, (_, i) =>
  [i % 3, i % 5, i % 2]
    .map((digit) => `${digit}`.repeat(2000))
    .join('')
    .slice(0, i % 7 === 0 ? 5000 : 6000),
);
const toKey = (i: number) => `k/${100 + i}`;
const texts = (kvs) => kvs.map(({ value }) => text(value));
let node: EtcdNode;
let client: GrpcClient;

beforeAll(async () => {
  node = await EtcdNode.start({ data: directory }, tinyValueCache);
  client = node.grpc();
  await client.put('first', 'x'.repeat(10_000));
  await client.put('damaged', 'd'.repeat(1000));
  await Promise.all(values.map((value, i) => client.put(toKey(i), value)));
  await client.put('last', 'x'.repeat(2 ** 20));
  await until(() => valueFileBytes(directory) > 2 ** 20 + values.join('').length);
});

afterAll(async () => {
  await node.stop();
  rmSync(directory, { recursive: true });
});

test('a list leaves the cache as it was', async () => {
  const reads = () => readMetric(node.daemon, 'doozer_value_reads_total');
  const isCached = async () => {
    const before = await reads();
    expect(await client.get(toKey(3))).toBe(values[3]);
    return (await reads()) === before;
  };
  await until(async () => !(await isCached()));
  expect(texts((await client.call('range', all)).kvs)).toEqual(values);
  const stream = client.stream('rangeStream').send(all).halfClose();
  await stream.ended;
  expect(texts(stream.responses.flatMap(({ rangeResponse }) => rangeResponse.kvs))).toEqual(values);
  expect(await isCached()).toBe(true);
});

function lowerLoadLimit(): void {
  const spy = vi.spyOn(limits, 'applyValueBytesMax', 'get').mockReturnValue(1);
  onTestFinished(() => spy.mockRestore());
}

test('a write that compares more values than are loaded at once does not block', async () => {
  lowerLoadLimit();
  const success = [{ requestPut: { key: 'first', ignoreValue: true } }];
  for (const limit of ['3', '2']) {
    const compare = [{ ...all, target: 'VALUE', result: 'LESS', value: bytes(limit) }] as const;
    expect((await client.call('txn', { compare, success })).succeeded).toBe(limit === '3');
  }
  expect(await blockingReads(node.daemon)).toBe(0);
});

test('no read blocks on the disk', async () => {
  const sorted = await client.call('range', { ...all, sortTarget: 'VALUE', sortOrder: 'DESCEND' });
  const order = [...values.keys()].sort(
    (a, b) => Number(values[a] < values[b]) - Number(values[a] > values[b]),
  );
  expect(sorted.kvs.map(({ key }) => key)).toEqual(order.map(toKey));
  for (const [limit, succeeded] of [
    ['3', true],
    ['2', false],
  ] as const) {
    const compare = [{ ...all, target: 'VALUE', result: 'LESS', value: bytes(limit) }] as const;
    expect(await client.call('txn', { compare, success: [{ requestRange: all }] })).toMatchObject({
      succeeded,
    });
  }
  expect(text((await client.call('leader', { name: 'k' })).kv?.value)).toBe(values[0]);
  expect(
    text((await client.call('put', { key: 'last', prevKv: true })).prevKv?.value),
  ).toHaveLength(2 ** 20);
  expect(text((await client.call('observe', { name: 'k' })).kv?.value)).toBe(values[0]);
  const watch = client
    .stream('watch')
    .send({ createRequest: { ...all, startRevision: 1, prevKv: true } });
  expect(texts((await client.call('deleteRange', { ...all, prevKv: true })).prevKvs)).toEqual(
    values,
  );
  const events = [];
  while (events.length < 2 * values.length) events.push(...(await watch.next()).events);
  expect(texts(events.map(({ kv, prevKv }) => prevKv ?? kv))).toEqual([...values, ...values]);
  expect(await blockingReads(node.daemon)).toBe(0);
});

test('a damaged value fails only the calls that read it', async () => {
  const wait = vi.spyOn(limits, 'valueRepairWaitMs', 'get').mockReturnValue(10);
  onTestFinished(() => wait.mockRestore());
  const segments = readdirSync(join(directory, 'log')).filter((name) => /^\d+\.seg$/.test(name));
  for (const file of [...valueFiles(directory), join(directory, 'log', segments[0])]) {
    writeFileSync(file, readFileSync(file, 'latin1').replace('dddd', 'oops'), {
      encoding: 'latin1',
      flag: 'r+',
    });
  }
  await expect(client.get('damaged')).rejects.toMatchObject({
    code: 14,
    message: expect.stringContaining('damaged'),
  });
  await expect(client.call('snapshot', {})).rejects.toMatchObject({ code: 15 });
  lowerLoadLimit();
  const putIf = (result) =>
    client.call('txn', {
      compare: ['first', 'damaged'].map((key) => ({
        key,
        target: 'VALUE',
        result,
        value: bytes('z'),
      })),
      success: [{ requestPut: { key: 'other' } }],
    });
  await expect(putIf('LESS')).rejects.toThrow('damaged');
  // The lengths decide this comparison.
  expect((await putIf('NOT_EQUAL')).succeeded).toBe(true);
  expect(await client.get('first')).toHaveLength(10_000);
});
