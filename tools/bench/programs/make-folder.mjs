// Builds a single-node data directory with many files, either as a snapshot plus a log tail or in
// the log alone: `node make-folder.mjs PLAN`, where PLAN is JSON as described in folder.mjs. It
// calls the storage code of the build under test (BENCH_CHECKOUT) directly, without running a node.

import { benchFileBody, benchFilePath } from '../folder.mjs';
import { loadModule } from '../load-module.mjs';
import { entryOf, node } from './entries.mjs';

const { openDisk } = await loadModule('io/system');
const { apply, emptyTree, encodeSnapshot, newestVersion, defaultTreeLimits } =
  await loadModule('core/tree');
const { openWal } = await loadModule('server/wal');

const quiet = { error: console.error, info: () => {}, debug: () => {}, child: () => quiet };
const lineage = { clusterId: 'C'.repeat(16), epoch: 1, epochId: '' };
const perSave = 1000;

const membershipOf = (address) => ({
  voters: [node],
  outgoing: null,
  learners: [],
  learnersNext: [],
  parked: [],
  addresses: new Map([[node, address]]),
});

const foundCommand = (address) => ({
  kind: 'found',
  lineage,
  name: 'local',
  behaviourVersion: newestVersion,
  limits: defaultTreeLimits,
  files: [
    ['/ctl/name', 'local'],
    [`/ctl/node/${node}/addr`, address],
    ['/ctl/cal/0', node],
  ].map(([path, text]) => ({ path, body: Buffer.from(text) })),
});

function* entriesOf({ address, files, valueBytes, tail }) {
  let index = 1;
  yield entryOf(index++, { kind: 'membership', membership: membershipOf(address) });
  yield entryOf(index++, foundCommand(address));
  for (let n = 0; n < files + tail; n++) {
    // The tail overwrites files scattered across the tree.
    const file = n < files ? n : ((n - files) * 7919) % Math.max(1, files);
    const body = benchFileBody(n, valueBytes);
    yield entryOf(index++, { kind: 'set', path: benchFilePath(file), body, guard: -1 });
  }
}

async function makeFolder(plan) {
  const disk = await openDisk(plan.folder);
  const wal = await openWal({ disk, logger: quiet });
  await wal.initialiseDirectory({ nodeId: node, lineage, clusterName: 'local' });
  await wal.recover();
  const log = wal.log;
  let state = emptyTree();
  let waiting = [];
  const save = async (snapshot) => {
    const last = waiting.at(-1) ?? snapshot;
    await log.save({
      snapshot,
      hardState: { term: 1, votedFor: node },
      truncateFrom: null,
      entries: waiting,
      lastPosition: { index: last.index, term: 1 },
    });
    waiting = [];
  };
  for (const { entry, body } of entriesOf(plan)) {
    const { index, term, time } = entry;
    const inSnapshot = plan.snapshot && index <= plan.files + 2;
    if (inSnapshot) state = apply(state, { index, term, time, body }).state;
    else waiting.push(entry);
    if (inSnapshot && index === plan.files + 2) await save(await writeSnapshot(wal, state));
    if (waiting.length === perSave) await save(null);
  }
  if (waiting.length > 0) await save(null);
  await wal.stop();
}

async function writeSnapshot(wal, state) {
  const meta = {
    index: state.appliedIndex,
    term: state.appliedTerm,
    time: state.clusterTime,
    membership: state.membership,
    membershipAt: { index: 1, term: 1 },
  };
  const sink = await wal.snapshots.begin(meta);
  for (const chunk of encodeSnapshot(state)) await sink.write(chunk);
  await sink.finish();
  return meta;
}

await makeFolder(JSON.parse(process.argv[2]));
