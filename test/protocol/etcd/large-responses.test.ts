import { expect, test } from 'vitest';
import {
  decodeProtobuf,
  encodeJson,
  encodeProtobuf,
  methods,
  scanJsonParts,
  scanProtobufParts,
} from '../../../src/protocol/etcd/index.ts';

function run(scan) {
  for (let steps = 0; ; steps++) {
    const { done, value } = scan.next();
    if (done) return { steps, bytes: Buffer.concat(value) };
  }
}

const header = { clusterId: 1n, memberId: 2n, revision: 9, raftTerm: 3 };
const kvs = Array.from({ length: 20 }, (_, i) => ({
  ...{ key: `k${i}`, value: new Uint8Array(50_000).fill(i) },
  ...{ createRevision: 2, modRevision: 3, version: 1, lease: 0n },
}));
const events = kvs.map((kv) => ({
  type: 'DELETE',
  kv: { key: kv.key, modRevision: 9 },
  prevKv: kv,
}));

test.each([
  ['range', { header, kvs, more: true, count: 30 }],
  ['watch', { header, watchId: 7n, events }],
])('a large %s response has the same content when encoded in steps', (name, message) => {
  const type = methods[name].response;
  const protobuf = run(scanProtobufParts(type, message));
  const expected = encodeJson(type, decodeProtobuf(type, encodeProtobuf(type, message)));
  expect(encodeJson(type, decodeProtobuf(type, protobuf.bytes))).toBe(expected);
  const json = run(scanJsonParts(type, message));
  expect(JSON.parse(json.bytes.toString())).toEqual(JSON.parse(expected));
  expect(Math.min(protobuf.steps, json.steps)).toBeGreaterThan(5);
});
