// @slow
import { expect, it } from 'vitest';
import { checkTree } from '../../../../sim/checkers/tree/invariants.ts';
import { createPrng, limits } from '../../../../src/base/index.ts';
import {
  EtcdBulkImport,
  type EtcdImportedKey,
  encodeSnapshot,
  newestVersion,
  residentUsage,
  stateUsage,
  type TreeState,
} from '../../../../src/core/tree/index.ts';
import { del, EtcdDriver, put, txn } from './support.ts';

const firstSeed = Number(process.env['RANDOM_SEED'] ?? 1);
const leaseIds = [7n, -1n, 2n ** 62n];

function beginImport() {
  const tree = new EtcdDriver({ version: newestVersion, checked: false });
  const { importId } = tree.act({ kind: 'importBegin' });
  for (const id of leaseIds) tree.act({ kind: 'importLease', importId, id, ttlSeconds: 60 });
  return { tree, importId };
}

/** The names make key order and walk order differ, and reach the depth of directories without an entry. */
function createChunks(seed: number): EtcdImportedKey[][] {
  const { below } = createPrng(seed);
  const pick = <T>(items: readonly T[]): T => items[below(items.length)] as T;
  const parts = ['/', '/', '/', '/a', '/a', 'b', '-', '=', '~', '\0', '\xff', '/c/d/e/f/g/h/i'];
  const keys = new Set<string>();
  for (let left = pick([0, 1, 20, 400]); left > 0; left--)
    keys.add(
      Array.from({ length: 1 + below(6) }, () => pick(parts)).join('') +
        pick(['', '', 'x'.repeat(150)]),
    );
  const chunks: EtcdImportedKey[][] = [];
  for (const key of keys) {
    if (chunks.length === 0 || below(50) === 0) chunks.push([]);
    const createRevision = 1 + below(1000);
    chunks.at(-1)?.push({
      key,
      value: new Uint8Array(pick([0, 3, 255, 256, 700])).fill(below(256)),
      createRevision,
      modRevision: createRevision + below(1000),
      version: 1 + below(9),
      lease: pick([0n, 0n, 0n, 99n, ...leaseIds]),
    });
  }
  return chunks;
}

/** A snapshot contains the digests, but not what a decoder derives. */
const describeState = (state: TreeState) => ({
  snapshot: Buffer.concat([...encodeSnapshot(state)]).toString('latin1'),
  directories: [...state.directories.entries()].join(),
  leasedFiles: [...state.leases.entries()].map(([, { files }]) => [...files.entries()].join()),
  usage: [stateUsage(state), residentUsage(state), state.fileBytes, state.leaseBytes],
});

it('builds the same state as one entry for each chunk, which then changes in the same way', () => {
  for (let seed = firstSeed; seed < firstSeed + 16; seed++) {
    const [{ tree, importId }, { tree: built }] = [beginImport(), beginImport()];
    const bulk = new EtcdBulkImport(built.state);
    for (const keys of createChunks(seed)) {
      tree.act({ kind: 'importKeys', importId, keys });
      expect(bulk.add(keys)).toBeNull();
      expect(bulk.measure(residentUsage)).toBe(residentUsage(tree.state));
    }
    built.state = bulk.finish();
    checkTree(built.state);
    expect(describeState(built.state), `seed ${seed}`).toEqual(describeState(tree.state));
    for (const each of [tree, built]) {
      each.act({ kind: 'importFinish', importId, revision: 5000 });
      each.act(txn(put('/a/a', 'new', { lease: -1n }), del('/b', 'c')));
      each.act({ kind: 'revoke', id: 7n });
    }
    expect(describeState(built.state), `seed ${seed}`).toEqual(describeState(tree.state));
  }
});

const valid: EtcdImportedKey = {
  ...{ key: 'k', value: new Uint8Array(1), lease: 0n },
  ...{ createRevision: 2, modRevision: 2, version: 1 },
};

it.each([
  ['keyTooLong', [{ ...valid, key: 'k'.repeat(limits.pathBytesMax) }]],
  ['invalidImport', [{ ...valid, createRevision: 3 }]],
  ['requestTooLarge', new Array(limits.etcdImportKeysMax + 1).fill(valid)],
])('rejects keys with %s', (reason, keys) => {
  expect(new EtcdBulkImport(beginImport().tree.state).add(keys)).toBe(reason);
});

it('does not build a state in which a key occurs twice', () => {
  const bulk = new EtcdBulkImport(beginImport().tree.state);
  bulk.add([valid, { ...valid, key: 'l' }, valid]);
  expect(() => bulk.finish()).toThrow('must be distinct');
});
