// Backups. Objects are mutated before they are compressed, checksummed and encrypted, and the store is then restored.
import { createHash } from 'node:crypto';
import { ensureEqual, unlessRejected } from '../check.mjs';
import { codec, codecGenerator } from '../codec.mjs';
import { applyAll, entriesOf, lineage, metaOf, snapshotOf } from '../history.mjs';
import { load } from '../load.mjs';
import { concat, encodeText, mutateBytes, textGenerator } from '../mutate.mjs';
import { generateSnapshot } from '../snapshots.mjs';

const backup = await load('server/backup/index');
const { hashEntry } = await load('server/backup/entries');
const names = await load('server/backup/names');
const { formatWallTime } = await load('base/wall-time');
const protocol = await load('protocol/index');
const { createMemoryObjectStore } = await import('../../../sim/memory-store.ts');
const { formatStateDigest } = await load('core/tree/index');

const key = backup.parseBackupKey(encodeText('k'.repeat(32)), 'key');
const wallMs = 1_700_000_000_000;
const entries = entriesOf();
const encoded = entries.map(protocol.encodeEntry);
const stateAt = (index) => applyAll(entries.slice(0, index));

const codecOf = (Name) => ({
  decode: protocol[`decode${Name}`],
  encode: protocol[`encode${Name}`],
});

function objectOf(name, Name, value) {
  const format = codecOf(Name);
  const body = concat([format.encode(value)]);
  return { name, Name, body, generate: codecGenerator({ ...format, seeds: [body] }) };
}

function increment(first, last) {
  const { behaviourVersion: version } = stateAt(last);
  const name = names.formatIncrementName(
    lineage,
    { firstIndex: first, lastIndex: last, wallMs: wallMs + last * 10, isFinal: false },
    key.bytes,
  );
  return objectOf(name, 'Increment', {
    before: { index: first - 1, term: first > 1 ? 1 : 0 },
    beforeHash: first > 1 ? hashEntry(encoded[first - 2]) : new Uint8Array(0),
    clocks: [{ clusterMs: 0, wallMs }],
    digests: [{ index: last, version, digest: formatStateDigest(stateAt(last)) }],
    entries: encoded.slice(first - 1, last),
  });
}

const state = stateAt(6);
const digest = formatStateDigest(state);
const full = names.formatFullCopyName(lineage, { index: 6, wallMs: wallMs + 60 }, digest);
const claim = {
  clusterName: 'test',
  lineage,
  index: 0,
  revision: 0,
  address: 'a:1',
  isForced: false,
};
const objects = [
  objectOf(names.claimName(lineage.clusterId, 1), 'EpochClaim', claim),
  objectOf(names.outcomeName(lineage.clusterId, 1), 'EpochOutcome', true),
  increment(1, 4),
  increment(5, 9),
  increment(10, entries.length),
  { name: names.chunkName(full, 0), body: snapshotOf(state), generate: generateSnapshot },
  objectOf(names.fullCopyEndName(full), 'FullCopy', {
    ...{ meta: metaOf(state), entryHash: hashEntry(encoded[5]), revision: state.revision },
    ...{ wallMs: wallMs + 60, digest, pieces: 1, isRestored: false },
  }),
];
const sealed = new Map(
  [null, key].map((it) => [
    it,
    objects.map(({ body, name }) => [name, backup.seal(name, body, it)]),
  ]),
);

function generateStore(random) {
  const vaultKey = random.oneIn(4) ? key : null;
  const stored = new Map(sealed.get(vaultKey));
  const changed = [];
  for (let left = random.size(2); left > 0; left--) {
    const object = random.pick(objects);
    stored.delete(object.name);
    const changeDigit = (digit) => (random.oneIn(30) ? random.below(10) : digit);
    const isRenamed = random.oneIn(6);
    const name = isRenamed ? object.name.replaceAll(/[0-9]/g, changeDigit) : object.name;
    const body = isRenamed ? object.body : object.generate(random);
    if (!random.oneIn(12)) stored.set(name, backup.seal(name, body, vaultKey));
    changed.push({ name, body: stored.has(name) ? Buffer.from(body).toString('hex') : null });
  }
  const size = changed.reduce((sum, { body }) => sum + (body?.length ?? 0), 0);
  return { changed, stored, vaultKey, size };
}

async function restore({ stored, vaultKey }, random) {
  const store = createMemoryObjectStore(() => wallMs);
  for (const [name, bytes] of stored) store.objects.set(name, { bytes, storedMs: wallMs });
  const parts = { store, key: vaultKey, clock: { soon: queueMicrotask } };
  const wanted = random.pick([
    { kind: 'newest' },
    { kind: 'revision', revision: 1 + random.below(16) },
    { kind: 'time', wallMs: wallMs + random.below(200) },
  ]);
  const errors = ['ERR_BACKUP_CORRUPT', 'ERR_BAD_ARGUMENT'];
  await unlessRejected(errors, () => backup.listClusters(parts));
  await unlessRejected(errors, () => backup.readStoredEnd(parts, lineage));
  const restored = await unlessRejected(errors, () => backup.restore(parts, lineage, wanted));
  // The backup commands print this timestamp, so formatting it must not throw.
  if (restored !== null) formatWallTime(restored.wallMs);
  return restored !== null;
}

export const parsers = [
  ...['Increment', 'FullCopy', 'EpochClaim'].map((Name) =>
    codec({
      name: Name,
      ...codecOf(Name),
      seeds: objects.filter((it) => it.Name === Name).map(({ body }) => body),
    }),
  ),
  {
    name: 'sealed object',
    generate(random) {
      const vaultKey = random.pick([null, key]);
      const at = random.below(objects.length);
      const [name, original] = sealed.get(vaultKey)[at];
      const bytes = mutateBytes(original, random);
      // With a correct SHA-256, the mutation reaches the decompressor.
      const isResealed = vaultKey === null && bytes.length >= 48 && random.oneIn(2);
      if (isResealed) {
        const sum = createHash('sha256').update(bytes.subarray(0, 16)).update(`${name}\0`);
        bytes.set(sum.update(bytes.subarray(48)).digest(), 16);
      }
      return { at, bytes, isResealed, vaultKey, size: bytes.length };
    },
    run({ at, bytes, isResealed, vaultKey }) {
      const { body, name } = objects[at];
      const opened = unlessRejected(['ERR_BACKUP_CORRUPT'], () =>
        backup.unseal(name, bytes, vaultKey),
      );
      if (opened !== null && !isResealed)
        ensureEqual(concat([opened]), body, 'a damaged object must be rejected');
      return opened !== null;
    },
  },
  {
    name: 'marker',
    generate: textGenerator(
      [
        '{"format":1,"keyFingerprint":null,"holdsClaims":true}',
        '{"format":1,"keyFingerprint":"k"}',
      ],
      ['null', '2', '"k"', '[]', '{"toString":1}'],
    ),
    async run(text) {
      const store = { name: 'memory', read: async () => encodeText(text) };
      return unlessRejected(['ERR_STORE_REFUSED'], () => backup.checkStore({ store, key: null }));
    },
  },
  { name: 'restore', weight: 3, generate: generateStore, run: restore },
];
