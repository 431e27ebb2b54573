import { expect, test } from 'vitest';
import { noBytes, utf8 } from '../../../src/base/index.ts';
import { encodeSnapshot } from '../../../src/core/tree/index.ts';
import { encodeEnvelope } from '../../../src/protocol/index.ts';
import { listIncrements } from '../../../src/server/backup/catalogue.ts';
import { storeFullCopy } from '../../../src/server/backup/full-copy.ts';
import { storeIncrement } from '../../../src/server/backup/increment.ts';
import { readStoredEnd } from '../../../src/server/backup/index.ts';
import { mergeIncrements } from '../../../src/server/backup/merge.ts';
import { envelopeOf } from '../../support/envelope.ts';
import { createBackupFixture, hourMs, incrementNames } from './fixture.ts';

/** A node that took a snapshot after 3 of its 6 writes, and was then down for an hour. */
async function createRestartedNode({ stampErrorMs = 0 } = {}) {
  const fixture = await createBackupFixture();
  const { clock, fakeCluster, restored } = fixture;
  const now = () => fakeCluster.wallFrom + clock.now();
  const writes = [];
  const write = async (count) => {
    for (let i = 0; i < count; i++) {
      await clock.advance(10_100);
      const command = { kind: 'set', path: '/a', body: utf8('x'), guard: -1 };
      const author = {
        by: { name: 'app', address: 'c:1' },
        wallSeconds: Math.floor((now() + stampErrorMs) / 1000),
      };
      fakeCluster.append({
        kind: 'command',
        bytes: encodeEnvelope({ ...envelopeOf(command), ...author }),
      });
      writes.push({ wallMs: now(), revision: fakeCluster.state.revision });
    }
  };
  await write(3);
  const snapshot = fakeCluster.state;
  fakeCluster.compacted = fakeCluster.index;
  await write(3);
  const lastOldIndex = fakeCluster.index;
  fakeCluster.wallFrom += hourMs;
  fakeCluster.term++;
  fakeCluster.append({ kind: 'noop' });
  const pair = { clusterMs: clock.now(), wallMs: now() };
  const node = {
    state: async () => ({ pieces: encodeSnapshot(snapshot) }),
    entries: async (after, options) => {
      const response = await fakeCluster.node().entries(after, options);
      const { entries } = response;
      return after.index < lastOldIndex
        ? { ...response, clock: null, entries: entries.slice(0, lastOldIndex - after.index) }
        : { ...response, clock: entries.length > 0 ? pair : null };
    },
  };
  const expectTrueTime = async (target, { revision, wallMs }) => {
    const result = await restored(target);
    expect(result.state.revision).toBe(revision);
    expect(Math.abs(result.wallMs - wallMs)).toBeLessThan(1000);
  };
  const expectRestorable = async (moments) => {
    for (const moment of moments)
      await expectTrueTime({ kind: 'time', wallMs: moment.wallMs + 1000 }, moment);
  };
  return { ...fixture, node, now, pair, snapshot, write, writes, expectRestorable, expectTrueTime };
}

test("a full copy has the time of the node's snapshot, and the copier reports the gap", async () => {
  const { clock, copier, expectTrueTime, node, store, writes } = await createRestartedNode();
  const { create } = store;
  store.create = (name, bytes) =>
    name.includes('/log/') ? new Promise(() => {}) : create(name, bytes);
  const { one } = copier(node);
  await clock.advance(2000);
  await expectTrueTime({ kind: 'newest' }, writes[2]);
  expect(Math.abs(one.report().wallMs - writes[2].wallMs)).toBeLessThan(1000);
  expect(one.report().behindMs).toBeGreaterThan(hourMs);
});

test('every state after the snapshot can be restored by its time, also after a merge', async () => {
  const { backupStore, clock, copier, expectRestorable, fakeCluster, node, store, write, writes } =
    await createRestartedNode();
  const { one } = copier(node);
  await write(3);
  await clock.advance(2000);
  expect(one.report().behindMs).toBe(0);
  await expectRestorable(writes.slice(2));
  const parts = incrementNames(store);
  await mergeIncrements(
    backupStore,
    fakeCluster.lineage,
    await listIncrements(store, fakeCluster.lineage),
  );
  await store.remove(parts);
  await expectRestorable(writes.slice(2));
});

test('a node whose clock is a day ahead does not move the backup into the future', async () => {
  const { clock, copier, expectRestorable, node, write, writes } = await createRestartedNode({
    stampErrorMs: 24 * hourMs,
  });
  copier(node);
  await write(2);
  await clock.advance(2000);
  await expectRestorable(writes.slice(6));
});

test('restores around a full copy that an earlier release dated by its upload', async () => {
  const {
    backupStore,
    expectRestorable,
    expectTrueTime,
    fakeCluster,
    now,
    pair,
    snapshot,
    write,
    writes,
  } = await createRestartedNode();
  const { lineage } = fakeCluster;
  await storeFullCopy(backupStore, lineage, snapshot, {
    wallMs: now(),
    entryHash: noBytes,
    isRestored: false,
  });
  await write(3);
  const entries = fakeCluster.entries.slice(snapshot.appliedIndex);
  await storeIncrement(
    { ...backupStore, wallMs: now },
    await readStoredEnd(backupStore, lineage),
    { lineage, entries, digests: [] },
    [pair],
  );
  await expectRestorable(writes.slice(6));
  for (const moment of writes.slice(3))
    await expectTrueTime({ kind: 'revision', revision: moment.revision }, moment);
});
