import { describe, expect, test } from 'vitest';
import { ClusterError } from '../../../../src/base/index.ts';
import { recordEpochOutcome } from '../../../../src/server/backup/epochs.ts';
import { findCluster } from '../../../../src/server/backup/index.ts';
import { idOf } from '../../../support/cluster.ts';
import { silentLogger } from '../../api/rpc/support/silent.ts';
import { FakeLogCluster } from '../../backup/fake-log-cluster.ts';
import { createBackupFixture, incrementNames } from '../../backup/fixture.ts';
import { createSearch } from './search-support.ts';

const waitMs = 60_000;
const objected = {
  kind: 'wait',
  needsOperator: true,
  reason: expect.stringContaining('has objected'),
};

/** Attempts a restore as a freshly started empty node, and lets it finish. */
async function attempt(fixture, options = {}) {
  const result = createSearch(fixture, options).restore();
  await fixture.clock.advance(waitMs + 1000);
  return result;
}

const epochStates = async ({ backupStore }) =>
  (await findCluster(backupStore, 'prod')).epochs.map(({ state }) => state);

/** Returns a `connect` function that reaches one node. */
const reaching = (home) => async () => ({
  admin: { home: async () => home },
  close: async () => {},
});

test('if two clusters share its name, an empty node prints the command to restore one by id', async () => {
  const { clock, backupStore, copier } = await createBackupFixture();
  for (const cluster of ['C', 'D']) {
    const { one } = copier(new FakeLogCluster(clock, cluster).node());
    await clock.advance(2000);
    await one.stop();
  }
  expect(await attempt({ clock, backupStore })).toMatchObject({
    ...{ kind: 'wait', needsOperator: true },
    reason: expect.stringMatching(/: doozerd restore DIR --from memory --cluster ID --replace$/),
  });
});

test('if the backup is damaged, an empty node prints the command to restore the intact part', async () => {
  const { clock, store, backupStore, copier, busy } = await createBackupFixture();
  const { one } = copier();
  await busy(5);
  await one.stop();
  store.objects.delete(incrementNames(store)[2]);
  expect(await attempt({ clock, backupStore })).toMatchObject({
    ...{ kind: 'wait', needsOperator: true },
    reason: expect.stringMatching(
      / --at \d+ .*: doozerd restore DIR --from memory --cluster prod --replace$/,
    ),
  });
});

test('an empty node attaches through a voter from the backup that is still a member', async () => {
  const fixture = await createBackupFixture();
  await fixture.copied(1);
  const home = { nodeId: idOf('A'), belongs: true, seeds: [] };
  const options = { address: 'b:1', connect: reaching(home) };
  expect(await attempt(fixture, options)).toEqual({ kind: 'attach', addresses: ['a:1'] });
  home.belongs = false;
  expect(await attempt(fixture, options)).toMatchObject({ lineage: { epoch: 2 } });
});

describe('after a running member has objected', () => {
  /** Lets the node `N` attempt a restore while the cluster runs, and then silences the cluster. */
  async function createObjection(options = {}) {
    const fixture = await createBackupFixture();
    const errors = [];
    const logger = { ...silentLogger, error: (_, message) => errors.push(message) };
    const { one } = fixture.copier(undefined, { logger });
    await fixture.busy(2);
    expect(await attempt(fixture, options)).toMatchObject(objected);
    expect(errors).toEqual([expect.stringContaining('objected to an attempt to restore')]);
    await one.stop();
    return fixture;
  }

  test('the node makes no further claim, however long the cluster is silent', async () => {
    const fixture = await createObjection();
    await fixture.clock.advance(86_400_000);
    expect(await attempt(fixture)).toMatchObject(objected);
    expect(await epochStates(fixture)).toEqual(['begun', 'given up']);
  });

  test('other empty nodes still restore the cluster, and the first stays barred afterwards', async () => {
    const fixture = await createObjection();
    expect(await attempt(fixture, { id: 'P' })).toMatchObject({ lineage: { epoch: 3 } });
    expect(await attempt(fixture)).toMatchObject(objected);
  });

  test('a new claimant is barred by a peer that took part in the attempt', async () => {
    const peer = { nodeId: idOf('Q'), belongs: false, seeds: [] };
    const options = { address: 'b:1', connect: reaching(peer) };
    const fixture = await createObjection(options);
    expect(await attempt(fixture, { ...options, id: 'P' })).toMatchObject(objected);
  });

  test('a node without a data directory is barred under any id', async () => {
    const fixture = await createObjection({ dataDirectory: null });
    expect(await attempt(fixture, { id: 'P', dataDirectory: null })).toMatchObject(objected);
  });
});

describe('while a node waits for an objection', () => {
  async function startWaiting(signal = undefined) {
    const fixture = await createBackupFixture();
    await fixture.copied(2);
    const result = createSearch(fixture, {}, signal).restore();
    result.catch(() => {});
    await fixture.clock.advance(waitMs - 5000);
    expect(await epochStates(fixture)).toEqual(['begun', 'claimed']);
    return { ...fixture, result };
  }

  test('a cluster that was only restarting stops the restore', async () => {
    const fixture = await startWaiting();
    const { one, reports } = fixture.copier();
    await fixture.clock.advance(10_000);
    await one.stop();
    expect(await fixture.result).toMatchObject(objected);
    expect(reports.at(-1).successor).toBe(null);
  });

  test('an objection from an earlier release, which leaves no record, is final too', async () => {
    const fixture = await startWaiting();
    await recordEpochOutcome(
      fixture.backupStore,
      { ...fixture.fakeCluster.lineage, epoch: 2 },
      false,
    );
    await fixture.clock.advance(1000);
    expect(await fixture.result).toMatchObject(objected);
    expect(await attempt(fixture)).toMatchObject(objected);
  });

  test('the time in which the store hangs does not count', async () => {
    const fixture = await startWaiting();
    const { clock, store } = fixture;
    const isBack = new Promise((resolve) => clock.after(2 * waitMs, resolve));
    store.chooseFault = () => isBack.then(() => null);
    await clock.advance(2 * waitMs + 1000);
    expect(await epochStates(fixture)).toEqual(['begun', 'claimed']);
    await clock.advance(5000);
    expect(await fixture.result).toMatchObject({ lineage: { epoch: 2 } });
  });

  test('the node may be restarted without being barred', async () => {
    const stop = new AbortController();
    const fixture = await startWaiting(stop.signal);
    stop.abort();
    await expect(fixture.result).rejects.toMatchObject({ code: 'ERR_CANCELLED' });
    expect(await attempt(fixture)).toMatchObject({ lineage: { epoch: 3 } });
  });

  test('an objection that arrives while the node is down bars it', async () => {
    const stop = new AbortController();
    const fixture = await startWaiting(stop.signal);
    stop.abort();
    const { one } = fixture.copier();
    await fixture.clock.advance(2000);
    await one.stop();
    expect(await attempt(fixture)).toMatchObject(objected);
  });

  test('a seed that cannot reach the node says so, and downloads nothing', async () => {
    const fixture = await startWaiting();
    const reads = [];
    fixture.store.chooseFault = async (call, name) => {
      if (call === 'read' && /\/(log|full)\//.test(name)) reads.push(name);
      return null;
    };
    const connect = reaching({ nodeId: idOf('N'), belongs: false, seeds: [] });
    const seed = createSearch(fixture, { id: 'P', address: 'b:1', connect });
    expect(await seed.diagnoseWait('for a:1', false)).toEqual({
      kind: 'wait',
      needsOperator: false,
      reason: 'for a:1 to restore cluster "prod" from its backup',
    });
    expect(reads).toEqual([]);
  });
});

test('a seed asks for an operator only when a former voter is long overdue', async () => {
  const fixture = await createBackupFixture();
  await fixture.copied(1);
  const connect = async () => {
    throw new ClusterError('ERR_UNREACHABLE', 'refused');
  };
  const seed = createSearch(fixture, { address: 'b:1', connect });
  const reason = expect.stringMatching(/^for a:1.*permanently gone: doozerd restore /);
  expect(await seed.diagnoseWait('for a:1', false)).toEqual({
    kind: 'wait',
    needsOperator: false,
    reason,
  });
  const overdue = seed.diagnoseWait('for a:1', true);
  await fixture.clock.advance(1000);
  expect(await overdue).toEqual({ kind: 'wait', needsOperator: true, reason });
});
