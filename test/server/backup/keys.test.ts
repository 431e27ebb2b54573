// The unique keys that an epoch issues after it starts from a restored state.
import { expect, test } from 'vitest';
import { decodeUtf8 } from '../../../src/base/index.ts';
import { listKeySpacesOnHold } from '../../../src/core/tree/index.ts';
import { listIncrements } from '../../../src/server/backup/catalogue.ts';
import { findCluster } from '../../../src/server/backup/index.ts';
import { mergeIncrements } from '../../../src/server/backup/merge.ts';
import { pathOf } from '../../support/cluster.ts';
import { createBackupFixture, firstFrom, incrementNames } from './fixture.ts';

const take = (space, form, overrides = {}) => ({
  ...{ kind: 'takeKeys', space, form, count: 10, random: 5 },
  ...{ start: null, skip: null, begin: null, ...overrides },
});

/**
 * Sets up a lost cluster that issued unique keys. `early` is its state after it issued the first
 * few.
 */
async function createKeyFixture() {
  const { clock, fakeCluster, store, backupStore, copier, beginEpoch, busy } =
    await createBackupFixture();
  const { one } = copier();
  const takeAll = () => {
    fakeCluster.write(take('tickets', 'number'));
    fakeCluster.write(take('invoices', 'short', { skip: 100 }));
  };
  takeAll();
  await busy(1);
  const early = fakeCluster.state;
  takeAll();
  fakeCluster.write(take('late', 'short', { skip: 7 }));
  await busy(2);
  await one.stop();
  let epoch = 1;
  /** Starts the next epoch from `state`. */
  const begin = async (state) => {
    const claimant = { epochId: `E${++epoch}`, isForced: true };
    const done = beginEpoch(
      await findCluster(backupStore, 'prod'),
      claimant,
      { state },
      firstFrom(state),
    );
    await clock.quiet();
    return done;
  };
  return { begin, early, fakeCluster, store, backupStore };
}

const spaces = ({ files }) =>
  ['tickets', 'invoices', 'late'].map((name) => {
    const { epoch, next } = JSON.parse(decodeUtf8(files.get(pathOf(`/ctl/keys/${name}`)).body));
    return epoch ?? next;
  });

test('each key space continues after all keys in the store, even when an older state is restored', async () => {
  const { begin, early, fakeCluster } = await createKeyFixture();
  const second = await begin(early);
  expect(spaces(second)).toEqual([2, 121, 18]);
  expect(listKeySpacesOnHold(second)).toEqual([]);
  // Only the first state of the second epoch was stored.
  expect(spaces(await begin(fakeCluster.state))).toEqual([3, 221, 25]);
  expect(spaces(await begin(early))).toEqual([4, 321, 32]);
});

test('a new epoch does not reissue keys from after the restored state, even if one merged increment contains the whole log', async () => {
  const { begin, early, fakeCluster, store, backupStore } = await createKeyFixture();
  const small = await listIncrements(store, fakeCluster.lineage);
  await mergeIncrements(backupStore, fakeCluster.lineage, small);
  await store.remove(small.map(({ name }) => name));
  expect(spaces(await begin(early))).toEqual([2, 121, 18]);
});

test('a new epoch suspends issuing keys if the backup is too damaged to tell which keys were issued', async () => {
  const { begin, early, store } = await createKeyFixture();
  const { bytes } = store.objects.get(incrementNames(store).at(-1));
  bytes[40] ^= 1;
  expect(listKeySpacesOnHold(await begin(early))).toEqual(['invoices', 'tickets']);
});

test('a new epoch uses the latest `skip` setting of a key space, even if it was raised after the restored state', async () => {
  const { clock, fakeCluster, backupStore, copier, beginEpoch, busy } = await createBackupFixture();
  fakeCluster.write(take('invoices', 'short', { skip: 100 }));
  const state = fakeCluster.state;
  fakeCluster.write(take('invoices', 'short', { count: 0, begin: 11, skip: 5000 }));
  copier();
  await busy(2);
  const claimant = { epochId: 'E', isForced: true };
  const begun = beginEpoch(
    await findCluster(backupStore, 'prod'),
    claimant,
    { state },
    firstFrom(state),
  );
  await clock.quiet();
  const { body } = (await begun).files.get(pathOf('/ctl/keys/invoices'));
  expect(JSON.parse(decodeUtf8(body)).next).toBe(5011);
});
