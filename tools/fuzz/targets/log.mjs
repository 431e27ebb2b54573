// Fuzzes the files of a data directory (identity, term and vote, log segments, snapshots and small
// metadata files), as `doozerd check` and a starting node read them.
import { ensure, ensureEqual, unlessRejected } from '../check.mjs';
import { regionsOf, reseal } from '../data-directory.mjs';
import { createDisk } from '../disk.mjs';
import {
  applyAll,
  entriesOf,
  lineage,
  metaOf,
  nodeId,
  silentLogger,
  snapshotOf,
} from '../history.mjs';
import { load } from '../load.mjs';
import { mutateBytes } from '../mutate.mjs';

const { checkDataDir, openWal } = await load('server/wal/index');
const { writeRejoinNote } = await load('server/wal/rejoin');

const segmentBytes = 16 * 1024;
const options = {
  segmentBytes,
  firstSegmentBytes: segmentBytes,
  reserveBytes: 0,
  readableBytes: 1e6,
};
const open = (disk) => openWal({ disk, logger: silentLogger, options });

/** Writes a directory with the real log, and returns its contents at several moments. */
async function writeSeeds() {
  const disk = createDisk();
  const seeds = [];
  const wal = await open(disk);
  await wal.initialiseDirectory({ nodeId, lineage, clusterName: 'test', behaviourVersion: 3 });
  await wal.recordBoot((await wal.recover()).bootNumber, 'AAAAAAAAAAAAAAAA');
  const save = (entries, more) => {
    const { index, term } = entries.at(-1) ?? more.snapshot;
    const nothing = { snapshot: null, hardState: null, truncateFrom: null };
    return wal.log.save({ ...nothing, entries, lastPosition: { index, term }, ...more });
  };
  const entries = entriesOf();
  const writeSnapshot = async (meta) => {
    const sink = await wal.snapshots.begin(meta);
    await sink.write(snapshotOf(applyAll(entries.slice(0, 5))));
    await sink.finish();
  };
  const filler = (index, term) => ({
    index,
    term,
    time: index,
    kind: 'command',
    bytes: new Uint8Array(900),
  });

  await save(entries.slice(0, 4), { hardState: { term: 1, votedFor: nodeId } });
  await save(entries.slice(4, 8));
  seeds.push(disk.contents());
  await save([{ index: 7, term: 2, time: 70, kind: 'noop' }], {
    hardState: { term: 2, votedFor: null },
    truncateFrom: 7,
  });
  for (let index = 8; index < 16; index++) await save([filler(index, 2)]);
  seeds.push(disk.contents());
  const meta = metaOf(applyAll(entries.slice(0, 5)));
  await writeSnapshot({ ...meta, index: 13, term: 2 });
  await writeRejoinNote(disk, { lineage, clusterName: 'test', addresses: ['a:1', 'b:1'], nodeId });
  seeds.push(disk.contents());
  // A snapshot from the leader restarts the log.
  const snapshot = { ...meta, index: 30, term: 2 };
  await writeSnapshot(snapshot);
  await save([], { snapshot });
  await save([filler(31, 2)]);
  await wal.stop();
  seeds.push(disk.contents());
  // Simulate an interrupted startup, which leaves a copy of the end of the log in `log/again`.
  const remove = async (path) => (path === 'log/again' ? undefined : disk.remove(path));
  const restarted = await open({ ...disk, remove });
  await restarted.recover();
  await restarted.stop();
  return [...seeds, disk.contents()];
}

const seeds = (await writeSeeds()).map((contents) => {
  const paths = [...contents.keys()].filter((path) => !path.includes('prepared')).sort();
  const regions = new Map(paths.map((path) => [path, regionsOf(path, contents.get(path))]));
  return { contents: new Map(paths.map((path) => [path, contents.get(path)])), regions };
});

function generate(random) {
  const { contents, regions } = random.pick(seeds);
  const files = new Map([...contents].map(([path, bytes]) => [path, bytes.slice()]));
  const paths = [...files.keys()].flatMap((path) =>
    Array(path.endsWith('.seg') ? 4 : 1).fill(path),
  );
  const changed = [];
  for (let left = random.size(3); left > 0; left--) {
    const path = random.pick(paths);
    const { at, kind, length } = random.pick(regions.get(path));
    // Mutate near the start of the region, where its header fields are. The rest is opaque payload.
    const from = random.below(Math.min(length, 160));
    const window = files.get(path).subarray(at + from, at + Math.min(length, from + 8));
    window.set(mutateBytes(window, random).subarray(0, window.length));
    changed.push(`${path}: ${kind} at ${at}, byte ${from}: ${Buffer.from(window).toString('hex')}`);
  }
  if (random.oneIn(6)) changed.push('old checksums');
  else reseal(files, regions);
  if (random.oneIn(10)) {
    const path = random.pick(paths);
    if (random.oneIn(2)) files.delete(path);
    else files.set(path, files.get(path).slice(0, random.below(files.get(path).length)));
    changed.push(`${path}: ${files.get(path)?.length ?? 'no'} bytes`);
  }
  const size = [...files.values()].reduce((sum, { length }) => sum + length, 0);
  return { changed, files, size };
}

/** Reads everything that a starting node reads. */
async function start(disk) {
  const wal = await open(disk);
  try {
    await wal.readRejoinNote();
    if (wal.identity === null) return null;
    const { bootNumber, entries, snapshot } = await wal.recover();
    await wal.recordBoot(bootNumber, 'BBBBBBBBBBBBBBBB');
    const source = await wal.snapshots.openLatest();
    await source?.read(0, source.sizeBytes);
    await wal.log.read({ index: 0, term: 0 }, (entries.at(-1) ?? snapshot).index, 1e6);
    return { entries, snapshot };
  } finally {
    await wal.stop();
  }
}

export const parsers = [
  {
    name: 'data directory',
    generate,
    async run({ files }) {
      const disk = createDisk(files);
      // This error reports an interrupted restore.
      await unlessRejected(['ERR_BAD_ARGUMENT'], () => checkDataDir(disk));
      const errors = ['ERR_DISK_CORRUPT', 'ERR_DISK_FAILED', 'ERR_BAD_ARGUMENT'];
      const log = await unlessRejected(errors, () => start(disk));
      if (log === null) return false;
      let previous = log.snapshot;
      for (const entry of log.entries) {
        ensure(entry.index === previous.index + 1, 'recovered entries must have no gap');
        ensure(entry.term >= previous.term, 'the terms of recovered entries must not decrease');
        previous = entry;
      }
      const again = await unlessRejected(errors, () => start(disk));
      if (again !== null) ensureEqual(again, log, 'a second startup must recover the same log');
      return true;
    },
  },
];
