// The cost of the store requests that three copiers send, and the guarantees that hold despite
// minimising them.
import { expect, test } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import {
  findCluster,
  initStore,
  restoreClusterWhenStored,
} from '../../../src/server/backup/index.ts';
import { memoryStore } from '../../io/object-store/support/memory-store.ts';
import { idOf } from '../../support/cluster.ts';
import { createBackupFixture, incrementNames } from './fixture.ts';

/** S3 Standard in us-east-1. */
const dollarsPerRequest = { read: 0.4e-6, create: 5e-6, createIfAbsent: 5e-6, list: 5e-6 };
const monthMs = 30 * 86_400_000;

/** Three copiers that receive each other's reports. The first one runs beside the leader. */
async function threeCopiers({ everyMs = 1000, storeOf = (_i, shared) => shared } = {}) {
  const staged = await createBackupFixture();
  const { clock, fakeCluster, store, copier } = staged;
  let dollars = 0;
  const members = [0, 1, 2].map((i) => {
    const own = storeOf(i, store);
    const member = { hangs: [], leads: i === 0, one: null };
    const metered = { ...own };
    for (const [call, price] of Object.entries(dollarsPerRequest)) {
      metered[call] = (...args) => {
        dollars += price;
        return member.hangs.includes(call) ? new Promise(() => {}) : own[call](...args);
      };
    }
    const node = fakeCluster.node();
    const entries = async (...args) => ({ ...(await node.entries(...args)), leads: member.leads });
    const onReport = ({ progress }) => {
      for (const other of members) {
        if (other !== member && progress !== null) other.one.onPeerProgress(progress);
      }
    };
    const parts = { store: metered, uploadIntervalMs: everyMs, address: `n${i}:1`, onReport };
    member.one = copier({ ...node, entries }, parts).one;
    return member;
  });
  await clock.advance(15_000);
  const dollarsPerMonth = async (every5s = () => {}) => {
    const [fromDollars, forMs] = [dollars, 120_000];
    for (let ms = 0; ms < forMs; ms += 5000) {
      every5s();
      await clock.advance(5000);
    }
    return ((dollars - fromDollars) * monthMs) / forMs;
  };
  const states = () => members.map(({ one }) => one.report().state);
  return { ...staged, members, dollarsPerMonth, states };
}

const checkpoint = (fakeCluster) => fakeCluster.write({ kind: 'checkpoint', term: 1, leases: [] });

test('the S3 requests of three idle members cost less than $2 a month, also after a change of leader', async () => {
  const { clock, members, dollarsPerMonth, states } = await threeCopiers();
  expect(await dollarsPerMonth()).toBeLessThan(1.6);
  members[0].leads = false;
  members[1].leads = true;
  await clock.advance(30_000);
  expect(states()).toEqual(['standby', 'copying', 'standby']);
  expect(await dollarsPerMonth()).toBeLessThan(2);
});

test('continuous writes cost what the manual says', async () => {
  const { clock, fakeCluster, dollarsPerMonth } = await threeCopiers();
  const write = () => {
    fakeCluster.set('/a');
    clock.after(250, write);
  };
  write();
  expect(Math.round(await dollarsPerMonth())).toBe(57);
});

test('the periodic checkpoints of a long lease add little to the S3 cost, and do not delay the upload of a write', async () => {
  const { clock, fakeCluster, members, dollarsPerMonth, restored, states } = await threeCopiers();
  expect(await dollarsPerMonth(() => checkpoint(fakeCluster))).toBeLessThan(2);
  expect(states()).toEqual(['copying', 'standby', 'standby']);
  for (const { one } of members) expect(one.report()).toMatchObject({ behindMs: 0, trouble: null });
  expect(fakeCluster.index - (await restored()).lastEntry.index).toBeLessThanOrEqual(13);
  checkpoint(fakeCluster);
  await clock.advance(100);
  fakeCluster.set('/a');
  await clock.advance(600);
  expect((await restored()).lastEntry.index).toBe(fakeCluster.index);
});

test("the nodes' `applied` files are uploaded with the next write", async () => {
  const { clock, fakeCluster, members, store } = await threeCopiers();
  const countBefore = incrementNames(store).length;
  for (let i = 0; i < 8; i++) {
    fakeCluster.set('/a');
    for (const delayMs of [600, 600, 600]) {
      await clock.advance(delayMs);
      fakeCluster.write({
        kind: 'publish',
        node: idOf('A'),
        files: [{ name: 'applied', body: utf8('1') }],
      });
    }
    await clock.advance(8200);
  }
  expect(incrementNames(store).length - countBefore).toBe(8);
  for (const { one } of members) expect(one.report()).toMatchObject({ behindMs: 0, trouble: null });
});

test('a restore waits for a revision only if its upload may be deferred', async () => {
  const { backupStore, clock, fakeCluster } = await threeCopiers();
  const read = async (revision, withinMs) => {
    const target = { kind: 'revision', revision };
    const result = restoreClusterWhenStored({ ...backupStore, clock }, null, target).then(
      ({ restored }) => restored.state.revision,
      ({ code }) => code,
    );
    await clock.advance(withinMs);
    return Promise.race([result, 'still waiting']);
  };
  const before = fakeCluster.state.revision;
  fakeCluster.write({
    kind: 'publish',
    node: idOf('A'),
    files: [{ name: 'applied', body: utf8('1') }],
  });
  expect(await read(before + 100, 500)).toBe('ERR_BAD_ARGUMENT');
  expect(await read(before + 1, 60_000)).toBe(before + 1);
  expect(await read(before + 2, 120_000)).toBe('ERR_BAD_ARGUMENT');
  expect(await read(before + 2, 500)).toBe('ERR_BAD_ARGUMENT');
});

test('with a long interval, followers stay on standby and an expedited upload happens at once', async () => {
  const { clock, fakeCluster, members, restored, states, busy } = await threeCopiers({
    everyMs: 60_000,
  });
  await busy(100);
  expect(states()).toEqual(['copying', 'standby', 'standby']);
  expect(members[0].one.report().trouble).toBe(null);
  fakeCluster.set('/a');
  for (const { one } of members) one.requestUpload();
  await clock.advance(100);
  expect((await restored()).lastEntry.index).toBe(fakeCluster.index);
  expect(members[0].one.report().progress.storedIndex).toBe(fakeCluster.index);
  expect(states()).toEqual(['copying', 'standby', 'standby']);
});

test.each([0, 50, 500, 950])(
  "a follower objects in time to another node's restore if the leader's store requests hang (phase %i ms)",
  async (phaseMs) => {
    const { clock, backupStore, members, beginEpoch } = await threeCopiers();
    const cluster = await findCluster(backupStore, 'prod');
    await clock.advance(phaseMs);
    members[0].hangs = ['read', 'create', 'createIfAbsent'];
    const takeover = beginEpoch(cluster, { epochId: 'E' });
    await clock.advance(1500);
    expect((await findCluster(backupStore, 'prod')).epochs.at(-1).state).toBe('given up');
    await clock.advance(2000);
    await expect(takeover).rejects.toThrow('it is still running');
  },
);

test('every member finds out when a forced restore has replaced the cluster', async () => {
  const { clock, backupStore, beginEpoch, states } = await threeCopiers();
  beginEpoch(await findCluster(backupStore, 'prod'), { epochId: 'E', isForced: true });
  await clock.advance(2500);
  expect(states()).toEqual(['stopped', 'stopped', 'stopped']);
});

test("a follower's copier does not rely on the leader's if they write to different stores", async () => {
  const own = memoryStore(() => 0);
  await initStore({ store: own, key: null }, true);
  const { busy, clock, members } = await threeCopiers({
    storeOf: (i, shared) => (i === 2 ? own : shared),
  });
  await busy(5);
  expect(incrementNames(own).length).toBeGreaterThan(0);
  expect(members.map(({ one }) => one.report().warning)).toEqual([
    undefined,
    undefined,
    expect.stringContaining('lost with that server'),
  ]);
  members[2].leads = true;
  for (const { one } of members.slice(0, 2)) await one.stop();
  await clock.advance(35_000);
  expect(members[2].one.report().warning).toBeUndefined();
});

test.each([[['create']], [['read', 'create']]])(
  'a write is reported as not yet backed up while the store hangs on %j',
  async (calls) => {
    const { clock, fakeCluster, members } = await threeCopiers();
    for (const member of members) member.hangs = calls;
    await clock.advance(5000);
    fakeCluster.set('/a');
    await clock.advance(20_000);
    for (const { one } of members) {
      expect(one.report().behindMs).toBeGreaterThanOrEqual(19_000);
      expect(one.report().trouble).toContain('has not confirmed');
    }
  },
);

test('a copier keeps reporting its status while an upload hangs', async () => {
  const { clock, fakeCluster, store, copier, busy } = await createBackupFixture();
  const { reports } = copier();
  await busy(2);
  store.chooseFault = () => new Promise(() => {});
  fakeCluster.set('/a');
  await clock.advance(20_000);
  expect(reports.at(-1).behindMs).toBeGreaterThanOrEqual(19_000);
});

test('an idle cluster uploads its last entries again if they were deleted from the store', async () => {
  const { clock, fakeCluster, store, restored } = await threeCopiers();
  for (const name of incrementNames(store)) store.objects.delete(name);
  await clock.advance(32_000);
  expect((await restored()).lastEntry.index).toBe(fakeCluster.index);
});

test.each([
  [1000, undefined],
  [60_000, true],
])('a store that needs %i ms per request at the start is away: %s', async (delayMs, isAway) => {
  const { clock, copier, store } = await createBackupFixture();
  store.chooseFault = () => new Promise((resolve) => clock.after(delayMs, resolve));
  const { one } = copier();
  await clock.advance(4000);
  expect(one.report().isStoreAway).toBe(isAway);
});
