import { expect, test } from 'vitest';
import {
  decodeProtobuf,
  encodeJson,
  encodeProtobuf,
  methods,
  splitJson,
  splitProtobuf,
} from '../../../src/protocol/etcd/index.ts';

function run(scan) {
  for (;;) {
    const { done, value } = scan.next();
    if (done) return value;
  }
}

const join = (parts) => Buffer.concat(parts.map((part) => part.encode()));
const leases = [0n, -1n, 2n ** 28n - 1n, 2n ** 28n, 2n ** 56n - 1n, 2n ** 56n, 2n ** 63n - 1n];
const header = { clusterId: 1n, memberId: 2n, revision: 9, raftTerm: 3 };
const kvs = Array.from({ length: 20 }, (_, i) => ({
  ...{ key: `k${i}`, value: new Uint8Array(60_000).fill(i) },
  ...{ createRevision: 2 ** (2 * i), modRevision: 2 ** i - 1, version: 1, lease: leases[i % 7] },
}));
const events = kvs.map((kv) => ({
  type: 'DELETE',
  kv: { key: kv.key, modRevision: 9 },
  prevKv: kv,
}));

test.each([
  ['range', { header, kvs, more: true, count: 30 }],
  ['watch', { header, watchId: 7n, events }],
  ['deleteRange', { deleted: 20, prevKvs: [...kvs, {}] }],
  [
    'txn',
    {
      header,
      responses: [
        { responseRange: {} },
        {
          responseTxn: {
            header: {},
            responses: kvs.map((prevKv) => ({ responsePut: { header, prevKv } })),
          },
        },
      ],
    },
  ],
  ['leaseTimeToLive', { header, ttl: 5, keys: Array(400).fill('k'.repeat(3000)) }],
  ['leaseLeases', { header, leases: Array(9000).fill({ id: 5n }) }],
])('a large %s response has the same content when encoded in parts', (name, message) => {
  const type = methods[name].response;
  const { length, parts } = run(splitProtobuf(type, message));
  const [protobuf, json] = [[...parts], [...run(splitJson(type, message))]];
  const expected = encodeJson(type, decodeProtobuf(type, encodeProtobuf(type, message)));
  expect(join(protobuf).length).toBe(length);
  expect(encodeJson(type, decodeProtobuf(type, join(protobuf)))).toBe(expected);
  expect(JSON.parse(join(json).toString())).toEqual(JSON.parse(expected));
  expect(Math.min(protobuf.length, json.length)).toBeGreaterThan(1);
});
