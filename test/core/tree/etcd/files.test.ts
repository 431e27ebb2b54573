// @slow
// The index also serves the files under /etcd. These tests compare them with a sorted list.
import { deepStrictEqual } from 'node:assert';
import { expect, test } from 'vitest';
import { checkTree } from '../../../../sim/checkers/tree/invariants.ts';
import { createPrng } from '../../../../src/base/index.ts';
import { comparePaths, endOfSubtree, etcdKeyToPath } from '../../../../src/core/paths/index.ts';
import {
  createSnapshotDecoder,
  encodeSnapshot,
  formatStateDigest,
} from '../../../../src/core/tree/index.ts';
import { History } from '../../../../src/core/watch/index.ts';
import { scale } from '../../../support/scale.ts';
import { del, EtcdDriver, put, txn } from './support.ts';

/** One byte from each stretch that has its own place in the walk order. */
const bytes = [...'//\0 +-.0:=@Z[_`az~\xff'];
const nativePaths = ['/a', '/etc', '/etc-x/y', '/etcd-x', '/etcd.d/a', '/etcda', '/z/z'];

const toText = (body) => Buffer.from(body).toString('latin1');

function reload(state) {
  const decoder = createSnapshotDecoder();
  for (const chunk of encodeSnapshot(state)) decoder.push(chunk);
  return decoder.finish();
}

function take(items, count) {
  const taken = [];
  for (const item of items) if (item !== null && taken.push(item) === count) break;
  return taken;
}

function* flatten(batches) {
  for (const batch of batches)
    for (const [i, path] of batch?.paths.entries() ?? []) if (batch.values[i]) yield path;
}

function compare({ files, directories }, model: Map<string, string>, drawPosition) {
  const paths = [...model.keys()].sort(comparePaths);
  const entries = [...files.entries()].map(([path, { body }]) => [path, toText(body)]);
  deepStrictEqual(
    entries,
    paths.map((path) => [path, model.get(path)]),
  );
  expect(files.size).toBe(model.size);
  const names = paths.filter((path) => path.startsWith('/etcd/')).map((path) => path.split('/')[2]);
  expect(directories.get('/etcd') ?? 0).toBe(new Set(names).size);
  for (let i = 0; i < 25; i++) {
    const position = drawPosition(paths);
    const from = paths.filter((path) => comparePaths(path, position) >= 0);
    const after = from.filter((path) => path !== position);
    const file = files.get(position);
    const scanned = take(files.scan(position, true), 120).filter((path) => files.has(path));
    deepStrictEqual(
      {
        position,
        value: file && toText(file.body),
        next: files.nextAfter(position),
        last: files.lastBefore(position),
        entries: take(files.entries(position), 3).map(([path]) => path),
        scan: scanned.slice(0, 100),
        batches: take(flatten(files.scanEntries(position, false)), 100),
      },
      {
        position,
        value: model.get(position),
        next: after[0] ?? null,
        last: paths[paths.length - from.length - 1] ?? null,
        entries: from.slice(0, 3),
        scan: after.slice(0, 100),
        batches: from.slice(0, 100),
      },
    );
  }
}

const firstSeed = Number(process.env['RANDOM_SEED'] ?? 1);
const seeds = Array.from({ length: scale(200, 2) }, (_, i) => firstSeed + i);

test.each(seeds)('current, past and reloaded files match a sorted list, with seed %i', (seed) => {
  const { below } = createPrng(seed);
  const pick = (items) => items[below(items.length)];
  const drawBytes = (length) => Array.from({ length }, () => pick(bytes)).join('');
  const stems = ['', '/', '//', 'a', '/a/', drawBytes(3)];
  const drawKey = () => pick(stems) + drawBytes(below(4)) || '/';
  const drawValue = () =>
    Buffer.from(Array.from({ length: pick([0, 3, 20, 255, 256]) }, () => below(256)));
  const drawPosition = (paths) => {
    const path = below(5) === 0 ? pick(['/', '/etcd', '/etcd/', ...nativePaths]) : pick(paths);
    return pick([path, path, path.slice(0, 1 + below(path.length)), endOfSubtree(path)]);
  };

  const driver = new EtcdDriver({ checked: false });
  const history = new History({
    revisionsMax: 1e6,
    bytesMax: 1e9,
    eventRetentionSweeps: 0,
    eventBytesMax: 1e9,
  });
  history.resetTo(driver.state);
  const model = new Map([...driver.state.files.entries()].map(([at, it]) => [at, toText(it.body)]));
  const keys = new Set<string>();
  const record = ({ state, events }) => history.push(state, events);
  const run = (...operations) =>
    record(driver.command({ kind: 'etcd', action: txn(...operations) }));
  const remember = (key, value) => {
    keys.add(key);
    model.set(etcdKeyToPath(key), toText(value));
    return put(key, '', { value });
  };
  const forget = (isDeleted) => {
    for (const key of keys)
      if (isDeleted(key) && keys.delete(key)) model.delete(etcdKeyToPath(key));
  };

  const past = [];
  for (let step = 1; step <= 600; step++) {
    const [choice, key, value] = [below(100), drawKey(), drawValue()];
    if (choice < 55) run(remember(key, value));
    else if (choice < 65) {
      const batch = new Set(Array.from({ length: 30 }, drawKey));
      run(...[...batch].map((each) => remember(each, drawValue())));
    } else if (choice < 75) {
      remember(key, value);
      record(driver.set(etcdKeyToPath(key), value));
    } else if (choice < 85) {
      const path = pick(nativePaths);
      model.set(path, toText(value));
      record(driver.set(path, value));
    } else if (choice < 90) {
      forget((each) => each === key);
      record(driver.delete(etcdKeyToPath(key)));
    } else if (choice < 93) {
      forget((each) => each >= key && each < `${key}0`);
      run(del(key, `${key}0`));
    } else if (choice < 98) run(put(key), put('k'.repeat(5000)));
    else driver.act({ kind: 'compact', revision: driver.etcd.revision - below(20) });
    if (below(75) === 0 || step === 600) past.push([driver.state.revision, new Map(model)]);
  }
  expect(keys.size).toBeGreaterThan(500);
  for (const [revision, files] of past) compare(history.viewAt(revision), files, drawPosition);
  const reloaded = reload(driver.state);
  checkTree(reloaded);
  expect(formatStateDigest(reloaded)).toBe(formatStateDigest(driver.state));
  compare(reloaded, model, drawPosition);
});
