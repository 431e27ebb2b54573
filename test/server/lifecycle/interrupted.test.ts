// @slow
// Kills each operation that writes a data directory or a backup store before each of its disk writes
// and store requests, with and without a power failure.
import { expect, test } from 'vitest';
import {
  ClusterError,
  createPrng,
  decodeUtf8,
  limits,
  soleMembership,
  utf8,
} from '../../../src/base/index.ts';
import { systemRandom } from '../../../src/io/system/index.ts';
import {
  encryptObject,
  initStore,
  parseBackupKey,
  readKnownEpochs,
  restoreCluster,
  startNextEpoch,
  unencryptedObjects,
} from '../../../src/server/backup/index.ts';
import { bootstrapAlone } from '../../../src/server/lifecycle/bootstrap/bootstrap.ts';
import {
  nextEpoch,
  restoreDataDirectory,
  startEpoch,
  successorState,
} from '../../../src/server/lifecycle/index.ts';
import { isLogEmpty, openStore } from '../../../src/server/lifecycle/node-store.ts';
import { loadState } from '../../../src/server/lifecycle/recovery.ts';
import { checkDataDir, openWal } from '../../../src/server/wal/index.ts';
import { memoryStore } from '../../io/object-store/support/memory-store.ts';
import { allKept, allLost, memoryDisk, randomSurvival } from '../../support/memory-disk.ts';
import { pickColumns } from '../../support/scale.ts';
import { silentLogger as logger } from '../api/rpc/support/silent.ts';
import { createBackupFixture } from '../backup/fixture.ts';
import { small } from '../wal/support.ts';

const random = systemRandom();
/** Large values go to value files. */
const options = { ...small, valueCacheBytes: 1 };
const toValue = (text) => utf8(text.padEnd(400));
/** Only the wait for objections ends. */
const after = (ms, callback) => {
  if (ms === limits.backupObjectionWaitMs) queueMicrotask(callback);
  return { cancel: () => {} };
};
const clock = { now: () => 0, soon: queueMicrotask, after };

const original = await createBackupFixture();
const act = (action) => original.fakeCluster.write({ kind: 'etcd', action });
act({ kind: 'enable', historyBytesMax: 1e6 });
for (const text of ['earlier', 'latest'])
  act({
    kind: 'txn',
    compares: [],
    success: [{ kind: 'put', key: 'k', value: toValue(text), lease: 0n }],
    failure: [],
  });
await original.copied(1);

function createSite() {
  const store = memoryStore();
  for (const [name, object] of original.store.objects) store.objects.set(name, object);
  return { disk: memoryDisk(), store, key: null, clock, random, logger, options };
}

/** Starts a sole node up to the point where it would serve, and describes its data. */
async function start(site, { hasBackup = false, ...more } = {}) {
  const backup = hasBackup ? { openStore: async () => site } : undefined;
  const deps = {
    address: 'a:1',
    logger,
    shutdownSignal: new AbortController().signal,
    env: { clock, random, backup, hostname: 'a', openDisk: async () => site.disk },
    options: {
      clusterName: 'prod',
      dataDirectory: 'data',
      version: '1',
      restoreWaitMs: 0,
      wal: options,
      ...more,
    },
  };
  const store = await openStore(deps);
  try {
    const filled = isLogEmpty(store.recovered) ? (await bootstrapAlone(deps, store)).store : store;
    const { etcd, lineage } = await loadState(filled);
    if (lineage === null) return 'empty';
    expect(store.values.files.list().filter(({ isIncomplete }) => isIncomplete)).toEqual([]);
    const { file } = etcd.keys.get('k');
    const text = await new Promise((resolve, reject) =>
      store.values.load([file], (error) =>
        error ? reject(error) : resolve(decodeUtf8(file.body)),
      ),
    );
    return `${text.trim()} in epoch ${lineage.epoch}`;
  } finally {
    await store.stop();
  }
}

const restoreEarlier = (site, replaces) =>
  restoreDataDirectory({ ...site, command: 'restore it' }, async (nodeId) => {
    const { cluster, restored } = await restoreCluster(site, 'prod', {
      kind: 'etcdRevision',
      revision: 2,
    });
    const { state } = restored;
    const membership = soleMembership(nodeId, 'a:1');
    if (!replaces)
      return {
        state: nextEpoch(state, { term: 1, membership, lineage: state.lineage, keySpaces: null }),
      };
    const claimant = { epochId: nodeId, address: 'a:1', isForced: true };
    return {
      state: await startNextEpoch(site, cluster, restored, claimant, (next) =>
        successorState(state, nodeId, 'a:1', next),
      ),
    };
  });

const newEpoch = (site, decide = async () => true) =>
  startEpoch(
    {
      ...site,
      remedy: 'force it',
      readKnownEpochs: (from, last) => readKnownEpochs(site, from, last, { isForced: true }),
    },
    decide,
  );

const makeCopy = (site) =>
  startEpoch({ ...site, remedy: 'copy it', isCopy: true }, async () => true);

const initialEtcdData = {
  ...{ path: 'db', description: '', digest: '', revision: 9, leases: [] },
  totalBytes: Number.POSITIVE_INFINITY,
  readChunks: () => [
    [
      {
        key: 'k',
        value: toValue('imported'),
        createRevision: 2,
        modRevision: 2,
        version: 1,
        lease: 0n,
      },
    ],
  ],
};

/** Runs `operation` until it has made `count` steps. Returns them, or `null` if it ends first. */
async function killAfter({ disk, store }, count, operation) {
  const steps = [];
  let isKilled = false;
  const step = (description) => {
    isKilled ||= steps.length === count;
    if (isKilled) throw new Error('killed');
    steps.push(description);
    return null;
  };
  disk.watch = step;
  store.chooseFault = (call, name) => step(`store ${call} ${name}`);
  await operation().catch((error) => {
    if (!isKilled) throw error;
  });
  disk.watch = () => {};
  store.chooseFault = () => null;
  return isKilled ? steps : null;
}

/** Until its first `slowStep`, an operation may leave the directory as it was `before`. */
const operations = {
  restore: {
    run: (site) => restoreEarlier(site, false),
    slowStep: /^store/,
    after: /^earlier/,
    remedy: 'run `restore it`',
  },
  'restore --replace': {
    run: (site) => restoreEarlier(site, true),
    slowStep: /^store/,
    after: /^earlier in epoch [23]/,
    remedy: 'run `restore it`',
  },
  'new-epoch': {
    prepare: (site) => restoreEarlier(site, false),
    run: newEpoch,
    slowStep: /node|^store/,
    before: 'earlier in epoch 1',
    after: /^earlier in epoch [23]/,
    remedy: 'force it',
  },
  'an automatic restore': {
    run: (site) => start(site, { hasBackup: true }),
    slowStep: /^store read .*\/log\//,
    after: /^latest in epoch [23]/,
    remedy: 'start the node with --backup',
  },
  'the import of an etcd snapshot': {
    run: (site) => start(site, { initialEtcdData }),
    slowStep: /^create (values|snapshots)/,
    hasFewSteps: true,
    after: /^imported/,
    remedy: 'start doozer-etcd',
  },
};

test.each(Object.entries(operations))('%s can be killed at every step', async (_, operation) => {
  const { after, before = 'empty', hasFewSteps, prepare, remedy, run, slowStep } = operation;
  let refusals = 0;
  for (let count = 0, steps = []; steps !== null; count++) {
    const survivals = [allKept, allLost, randomSurvival(createPrng(count))];
    for (const survival of hasFewSteps ? survivals : pickColumns(survivals, count)) {
      const site = createSite();
      await prepare?.(site);
      steps = await killAfter(site, count, () => run(site));
      site.disk.crash(survival);
      let found = await start(site).catch((error) => error.message);
      if (found === before && steps?.every((step) => !slowStep.test(step))) continue;
      if (steps !== null && found.includes(`To finish it, ${remedy}`)) {
        refusals++;
        await run(site);
        found = await start(site);
      }
      expect(found, `after ${steps?.at(-1)}`).toMatch(after);
      expect(await site.disk.exists('unfinished')).toBe(false);
      expect(await site.disk.list('values')).toHaveLength(1);
    }
  }
  expect(refusals).toBeGreaterThan(20);
});

test('a new epoch can be abandoned at every step, and check agrees with a start', async () => {
  for (let count = 0; ; count++) {
    const site = createSite();
    await restoreEarlier(site, false);
    if ((await killAfter(site, count, () => newEpoch(site))) === null) break;
    site.disk.crash(allLost);
    if (!(await site.disk.exists('unfinished'))) continue;
    for (const use of [() => start(site), () => checkDataDir(site.disk)])
      await expect(use()).rejects.toThrow('run `rm memory/unfinished`');
    await site.disk.remove('unfinished');
    expect(await start(site)).toMatch(/^earlier/);
  }
});

test.each(['repeated', 'abandoned'])(
  'new-epoch --copy can be killed at every step, and %s',
  async (then) => {
    for (let count = 0, steps = []; steps !== null; count++) {
      const site = createSite();
      await restoreEarlier(site, false);
      steps = await killAfter(site, count, () => makeCopy(site));
      site.disk.crash(pickColumns([allKept, allLost, randomSurvival(createPrng(count))], count)[0]);
      if (then === 'repeated') await makeCopy(site);
      else await site.disk.remove('unfinished');
      // As a node does, record the cluster of the state. The next start compares it with the log's.
      const wal = await openWal(site);
      const { lineage } = await loadState({
        recovered: await wal.recover(),
        snapshots: wal.snapshots,
        values: wal.values,
      });
      await wal.updateIdentity({ lineage });
      await wal.stop();
      expect(await start(site), `after ${steps?.at(-1)}`).toBe('earlier in epoch 1');
      if (then === 'repeated')
        expect(lineage.clusterId).not.toBe(original.fakeCluster.lineage.clusterId);
    }
  },
);

test('a rejected command neither adds nor removes a mark', async () => {
  const site = createSite();
  const reject = () => Promise.reject(new ClusterError('ERR_BAD_ARGUMENT', 'typo'));
  const rejectRestore = () =>
    expect(restoreDataDirectory({ ...site, isRejection: () => true }, reject)).rejects.toThrow(
      'typo',
    );
  await rejectRestore();
  expect(site.disk.paths()).toEqual([]);
  await killAfter(site, 10, () => restoreEarlier(site, false));
  await rejectRestore();
  await expect(start(site)).rejects.toThrow('run `restore it`');

  await restoreEarlier(site, false);
  await expect(newEpoch(site, reject)).rejects.toThrow('typo');
  expect(await start(site)).toBe('earlier in epoch 1');
  await killAfter(site, 10, () => newEpoch(site));
  await expect(newEpoch(site, reject)).rejects.toThrow('typo');
  await expect(start(site)).rejects.toThrow('force it');
});

test('backup init and backup encrypt can be killed at every step', async () => {
  for (let count = 0, steps = []; steps !== null; count++) {
    const site = { ...createSite(), key: parseBackupKey(utf8('k'.repeat(32)), 'key') };
    const { key, store } = site;
    store.objects.delete('doozer-backup');
    const run = async () => {
      await initStore(site, true);
      for await (const name of unencryptedObjects(store, ['']))
        await encryptObject(store, name, key);
    };
    const read = async () =>
      (await restoreCluster(site, 'prod', { kind: 'newest' })).restored.lastEntry.index;
    steps = await killAfter(site, count, run);
    const { index } = original.fakeCluster;
    expect([index, 'ERR_BACKUP_CORRUPT', 'ERR_STORE_REFUSED']).toContain(
      await read().catch(({ code }) => code),
    );
    await run();
    expect(await read()).toBe(index);
  }
});
