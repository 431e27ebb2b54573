// Generates the bodies of snapshots.
import { applyAll, entriesOf, snapshotOf } from './history.mjs';
import { load } from './load.mjs';
import { concat, mutateBytes, valueMutator } from './mutate.mjs';

const { DigestSum, zeroDigest } = await load('core/tree/snapshot/digest');
const { emptyTree, newestVersion } = await load('core/tree/index');
const { leaseDigest, createSavedReply } = await load('core/tree/lease');

const states = [emptyTree()];
for (let version = 1; version <= newestVersion; version++) {
  const entries = entriesOf(version);
  states.push(
    ...[5, entries.length - 1, entries.length].map((end) => applyAll(entries.slice(0, end))),
  );
}
const seeds = states.map(snapshotOf);

/** Returns a state as plain objects and arrays, which can be mutated. */
const describe = ({
  directories: _,
  filesDigest: __,
  leasesDigest: ___,
  leaseCounts: ____,
  ...state
}) => ({
  ...state,
  files: [...state.files.entries()].map(
    ([path, { body, by, changed, created, lease, wallSeconds }]) => {
      return { path, body, by, changed, created, lease, wallSeconds };
    },
  ),
  leases: [...state.leases.entries()].map(([, { files: _, session, ...lease }]) => {
    const replies = [...(session?.replies ?? [])].map(({ seq, reply }) => ({ seq, reply }));
    return { ...lease, session: session && { ...session, replies } };
  }),
});
const descriptions = states.map(describe);
const mutateValue = valueMutator(descriptions);

/**
 * Encodes a state from `describe` as a snapshot with a matching digest, even if the state is
 * invalid.
 */
function encode({ files, leases, ...header }) {
  const [filesDigest, leasesDigest] = [new DigestSum(zeroDigest), new DigestSum(zeroDigest)];
  for (const file of files) filesDigest.addFile(file.path, file);
  for (const lease of leases) {
    leasesDigest.addDigest(leaseDigest(lease));
    for (const { seq, reply } of lease.session?.replies ?? []) {
      leasesDigest.addDigest(createSavedReply(lease.id, seq, reply).digest);
    }
  }
  const asMap = (items) => ({
    size: items.length,
    entries: () => items.map((it) => [it.path, it]),
  });
  return snapshotOf({
    ...header,
    filesDigest,
    leasesDigest,
    files: asMap(files),
    leases: asMap(leases),
  });
}

/** Mutates one record and corrects its length. */
function mutateRecord(bytes, random) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const starts = [];
  for (let at = 1; at < bytes.length; at += 4 + view.getUint32(at, true)) starts.push(at);
  const at = random.pick(starts);
  const end = at + 4 + view.getUint32(at, true);
  const record = mutateBytes(bytes.subarray(at + 4, end), random, { seeds });
  const length = Buffer.alloc(4);
  length.writeUInt32LE(record.length);
  return concat([bytes.subarray(0, at), length, record, bytes.subarray(end)]);
}

export function generateSnapshot(random) {
  const at = random.below(seeds.length);
  if (random.oneIn(6)) return mutateBytes(seeds[at], random, { seeds });
  if (random.oneIn(3)) return mutateRecord(seeds[at], random);
  try {
    return encode(mutateValue(descriptions[at], random));
  } catch {
    // The encoder asserts that its argument is valid.
    return seeds[at];
  }
}
