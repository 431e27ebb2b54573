import { findCluster, restoreCluster } from '../../../src/server/backup/index.ts';
import { createBackupFixture, dayMs, firstFrom, hourMs } from './fixture.ts';

/** Writes once a second, and records the correct time shortly after each write. */
export async function createClockFixture(options) {
  const staged = await createBackupFixture(options);
  const { clock, fakeCluster, copier } = staged;
  const trueFromMs = fakeCluster.wallFrom;
  const { one } = copier();
  const write = async (count) => {
    const moments = [];
    for (let i = 0; i < count; i++) {
      fakeCluster.set('/a', String(fakeCluster.index));
      moments.push({
        wallMs: trueFromMs + clock.now() + 500,
        revision: fakeCluster.state.revision,
      });
      await clock.advance(1000);
    }
    return moments;
  };
  const stepClock = async (ms) => {
    fakeCluster.wallFrom += ms;
    // The copier reads the clock with its next response.
    await clock.advance(1100);
  };
  /** Returns the revision that a time selects, or the error. */
  const at = ({ wallMs }) =>
    staged.restored({ kind: 'time', wallMs }).then(
      ({ state }) => state.revision,
      (error) => error,
    );
  return { ...staged, one, write, stepClock, at };
}

/** Writes every 8 hours for `days`. The retention is 7 days for all states, and 30 for daily ones. */
export async function withHistory(days = 2, options = {}) {
  const fixture = await createClockFixture(options);
  const { backupStore, clock, copier, fakeCluster, stepClock, upkeep, write } = fixture;
  const trueFromMs = fakeCluster.wallFrom;
  let { one } = fixture;
  const whileStopped = async (work) => {
    await one.stop();
    const result = await work();
    ({ one } = copier());
    return result;
  };
  const maintain = (hours) =>
    whileStopped(async () => {
      const scheduler = upkeep();
      await clock.advance(hours * hourMs);
      scheduler.stop();
      return scheduler.verificationReport;
    });
  const moments = [];
  const work = async (hours) => {
    for (let left = hours; left > 0; left -= 8) {
      moments.push(...(await write(2)));
      await maintain(Math.min(left, 8));
    }
  };
  const withClock = async (errorDays, during) => {
    await stepClock(errorDays * dayMs);
    await during();
    await stepClock(-errorDays * dayMs);
  };
  /** The next leader continues from the cluster time of the last entry. */
  const restart = (downMs = 0) =>
    whileStopped(async () => {
      await clock.advance(downMs);
      fakeCluster.pausedMs = Math.floor(clock.now()) - fakeCluster.state.clusterTime;
      fakeCluster.term++;
      fakeCluster.set('/started');
    }).then(() => clock.advance(2000));
  const replaceCluster = (skippedMs = 0) =>
    whileStopped(async () => {
      const found = await fixture.restored();
      const claimant = { epochId: 'E', isForced: true, wallMs: fakeCluster.wallFrom + clock.now() };
      const cluster = await findCluster(backupStore, 'prod');
      const state = { ...found.state, clusterTime: found.state.clusterTime + skippedMs };
      fakeCluster.pausedMs -= skippedMs;
      const begun = fixture.beginEpoch(cluster, claimant, found, firstFrom(state));
      await clock.quiet();
      fakeCluster.continueFrom(await begun);
    });
  /** Returns the revisions of the last `withinMs` that cannot be restored. */
  const findLost = async (withinMs = 7 * dayMs) => {
    const lost = [];
    for (const { revision, wallMs } of moments) {
      if (wallMs < trueFromMs + clock.now() - withinMs) continue;
      const target = { kind: 'revision', revision };
      const read = restoreCluster({ ...backupStore, clock }, 'prod', target).catch(() => null);
      await clock.quiet();
      if ((await read)?.restored.state.revision !== revision) lost.push(revision);
    }
    return lost;
  };
  await work(days * 24);
  return { ...fixture, findLost, maintain, moments, replaceCluster, restart, withClock, work };
}
