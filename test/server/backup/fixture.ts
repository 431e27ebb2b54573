import { soleMembership } from '../../../src/base/index.ts';
import {
  Copier,
  initStore,
  MaintenanceScheduler,
  restore,
  restoreCluster,
  runMaintenance,
  startNextEpoch,
} from '../../../src/server/backup/index.ts';
import { nextEpoch } from '../../../src/server/lifecycle/index.ts';
import { memoryStore } from '../../io/object-store/support/memory-store.ts';
import { idOf } from '../../support/cluster.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { rejectUnknownOptions } from '../../support/options.ts';
import { silentLogger } from '../api/rpc/support/silent.ts';
import { FakeLogCluster } from './fake-log-cluster.ts';

export const hourMs = 3_600_000;
export const dayMs = 24 * hourMs;

/** Creates a fake cluster and a store, with helpers that start copiers and restore. */
export async function createBackupFixture({
  key = null,
  hasOwnStoreClock = false,
  ...unknown
} = {}) {
  rejectUnknownOptions(unknown);
  const clock = new FakeClock();
  const fakeCluster = new FakeLogCluster(clock);
  const { wallFrom } = fakeCluster;
  const store = memoryStore(
    () => (hasOwnStoreClock ? wallFrom : fakeCluster.wallFrom) + clock.now(),
  );
  const backupStore = { store, key };
  await initStore(backupStore, true);
  const copier = (node = fakeCluster.node(), more = {}) => {
    const reports = [];
    const one = new Copier({
      ...backupStore,
      node,
      clock,
      logger: silentLogger,
      wallMs: () => fakeCluster.wallFrom + clock.now(),
      uploadIntervalMs: 1000,
      address: 'a:1',
      onReport: (report) => reports.push(report),
      ...more,
    });
    one.start();
    return { one, reports };
  };
  /**
   * Starts a maintenance scheduler without a copier. `isKilled` selects the runs that end early.
   */
  const upkeep = ({ isKilled = (_asked) => false, ...more } = {}) => {
    const parts = {
      ...backupStore,
      node: fakeCluster.node(),
      clock,
      logger: silentLogger,
      wallMs: () => fakeCluster.wallFrom + clock.now(),
      retentionPolicy: { everyMs: 7 * dayMs, dailyMs: 30 * dayMs },
    };
    const turn = async (request) => (isKilled(request) ? null : runMaintenance(parts, request));
    const one = new MaintenanceScheduler({
      clock,
      address: 'b:1',
      isCopying: () => false,
      runMaintenance: turn,
      ...more,
    });
    one.start();
    return one;
  };
  /** Restores while advancing the fake clock. */
  const restored = async (wanted = { kind: 'newest' }) => {
    const deps = { ...backupStore, clock };
    const done =
      wanted.kind === 'time'
        ? restoreCluster(deps, fakeCluster.lineage.clusterId, wanted).then((it) => it.restored)
        : restore(deps, fakeCluster.lineage, wanted);
    done.catch(() => {});
    await clock.quiet();
    return done;
  };
  /** Starts the next epoch of `cluster` with the state that `stateOf` creates from the claim. */
  const beginEpoch = (
    cluster,
    claimant,
    found = fakeCluster,
    stateOf = () => fakeCluster.state,
  ) => {
    const before = { state: found.state, wallMs: found.wallMs ?? 0 };
    const whole = { address: 'b:1', isForced: false, ...claimant };
    const done = startNextEpoch({ ...backupStore, clock }, cluster, before, whole, stateOf);
    done.catch(() => {});
    return done;
  };
  /** Writes at intervals, so that `count` increments each get some entries. */
  const busy = async (count) => {
    for (let i = 0; i < count; i++) {
      for (let n = 0; n < 3; n++) fakeCluster.set(`/f/${(i * 3 + n) % 40}`, `${i}.${n}`);
      await clock.advance(600);
    }
  };
  /** Writes, copies everything, and stops the copier. */
  const copied = async (count) => {
    const { one } = copier();
    await busy(count);
    await one.stop();
  };
  return {
    clock,
    fakeCluster,
    store,
    backupStore,
    copier,
    copied,
    upkeep,
    restored,
    beginEpoch,
    busy,
  };
}

/** Returns a function that turns `state` into the first state of a new epoch. */
export const firstFrom =
  (state) =>
  ({ claim, keySpaces }) =>
    nextEpoch(state, {
      term: state.appliedTerm,
      membership: soleMembership(idOf('B'), 'b:1'),
      lineage: claim.lineage,
      highestKnown: claim,
      keySpaces,
    });

export const incrementNames = ({ objects }) =>
  [...objects.keys()].filter((name) => name.includes('/log/')).sort();
export const fullCopyNames = ({ objects }) =>
  [...objects.keys()].filter((name) => name.endsWith('/end')).sort();
