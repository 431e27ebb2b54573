// Fuzzes the protobuf and JSON decoders of the etcd API, and the reader of etcd's snapshots.
import { ensure, ensureEqual, unlessRejected } from '../check.mjs';
import { load } from '../load.mjs';
import { concat, encodeText, mutateBytes } from '../mutate.mjs';

const etcd = await load('protocol/etcd/index');

const types = Object.values(etcd.methods).flatMap(({ request, response }) => [request, response]);
const scalars = {
  bool: true,
  bytes: encodeText('value'),
  key: '/key\xff',
  string: 'té<xt',
  int64: -300,
  uint32: 2 ** 31,
  uint64: 2 ** 40,
  id: -(2n ** 62n),
  unsignedId: 2n ** 63n,
};

function generateMessage(type, random, depth = 0) {
  const value = (field) => {
    if (field.kind === 'enum') return random.pick(field.enumNames);
    return scalars[field.kind] ?? generateMessage(field.type(), random, depth + 1);
  };
  const fields = type.fields.filter(() => depth < 5 && !random.oneIn(3));
  return Object.fromEntries(
    fields.map((field) => [field.name, field.isRepeated ? [value(field)] : value(field)]),
  );
}

const encodeJson = (type, message) => encodeText(etcd.encodeJson(type, message));
const words = [...'{}[]",:\\', '\\"', 'null', '{"success":[{"request_txn":', '1e5'].map(encodeText);

const codec = (name, encode, decode, material) => ({
  name,
  generate(random) {
    const type = random.oneIn(3) ? etcd.methods.txn.request : random.pick(types);
    const bytes = mutateBytes(encode(type, generateMessage(type, random)), random, material);
    return { type, bytes, size: bytes.length };
  },
  run({ type, bytes }) {
    const message = unlessRejected([etcd.grpcCodes.invalidArgument], () => decode(type, bytes));
    if (message === null) return false;
    const encoded = encode(type, message);
    ensureEqual(encode(type, decode(type, encoded)), encoded, 'round trip');
    return true;
  },
});

function createSnapshot() {
  const keys = Array.from({ length: 12 }, (_, i) => ({
    key: `/key/${i}`,
    value: new Uint8Array(i === 5 ? 33_000 : i),
    createRevision: 2,
    modRevision: 2 + i,
    version: 1,
    lease: BigInt(i % 2),
  }));
  const plan = etcd.planSnapshot({ revision: 20, keys, leases: [{ id: 1n, ttl: 60 }] });
  let step = plan.next();
  while (!step.done) step = plan.next();
  return concat([...step.value.chunks]);
}
const snapshot = createSnapshot();
const pageBytes = 4096;

export const parsers = [
  {
    name: 'snapshot',
    // Pages are mostly padding and must stay aligned, so overwrite the start of a few.
    generate(random) {
      const bytes = snapshot.slice();
      for (let left = random.size(3); left >= 0; left--) {
        const at = pageBytes * random.below(bytes.length / pageBytes);
        bytes.set(mutateBytes(bytes.slice(at, at + 400), random).subarray(0, 400), at);
      }
      return random.oneIn(20) ? bytes.subarray(0, random.size(bytes.length)) : bytes;
    },
    run(bytes) {
      const read = (at, length) => {
        ensure(at + length <= bytes.length, 'reads must stay within the file');
        return bytes.subarray(at, at + length);
      };
      const readAll = () => [
        ...new etcd.EtcdSnapshotReader({ size: bytes.length, read }).readSummary().keys(),
      ];
      return unlessRejected(['SnapshotFileError'], readAll) !== null;
    },
  },
  codec('protobuf', etcd.encodeProtobuf, etcd.decodeProtobuf),
  codec('json', encodeJson, etcd.decodeJson, { words }),
  {
    name: 'json stream',
    generate: (random) => mutateBytes(encodeText('{"a":{"b":"}\\""}}\n{} {}'), random, { words }),
    run(bytes, random) {
      const split = (...chunks) => {
        const splitter = new etcd.JsonSplitter();
        return unlessRejected([etcd.grpcCodes.invalidArgument], () =>
          chunks.flatMap((c) => splitter.pushAndTakeObjects(c)),
        );
      };
      const at = random.size(bytes.length);
      const whole = split(bytes);
      ensureEqual(split(bytes.subarray(0, at), bytes.subarray(at)), whole, 'chunking');
      return whole !== null;
    },
  },
];
