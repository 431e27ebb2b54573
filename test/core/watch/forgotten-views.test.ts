import { expect, test } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import { countFullCollections } from '../../../src/io/system/index.ts';
import { ForgottenViews } from '../../../src/server/node/reads/forgotten-views.ts';
import { componentsWith } from '../../server/node/support.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { measureMemory } from '../../support/heap.ts';
import { until } from '../../support/until.ts';
import { Driver } from '../tree/driver.ts';

const fileCount = 4000;

/** A tree whose every state is handed out, and whose files belong to one lease. */
function createTree() {
  const [driver, clock] = [new Driver(undefined, false), new FakeClock()];
  const views = new ForgottenViews(componentsWith({ clock }), countFullCollections);
  driver.found();
  const { lease } = driver.command({ kind: 'grant', lengthMs: 60_000, window: 0 }).reply;
  const set = (at, body = '') => {
    expect(
      driver.command({ kind: 'set', path: path(at), body: utf8(body), guard: -1, lease }).events,
    ).toHaveLength(1);
    views.trackState(driver.state);
  };
  const churn = () => {
    for (let i = 0; i < fileCount; i++) {
      const at = `/${`${driver.state.revision}`.padStart(200, 'd')}/file`;
      set(at);
      driver.delete(at);
    }
  };
  const collect = async (oldestRevision = driver.state.revision) => {
    const before = countFullCollections();
    await measureMemory();
    await until(() => countFullCollections() > before);
    views.sweep(oldestRevision);
    clock.runAll();
  };
  return { churn, collect, driver, set };
}

test('a forgotten state stays readable, and does not retain the later writes', async () => {
  const { churn, collect, driver, set } = createTree();
  for (const at of ['/changed', '/deleted/file']) set(at, 'old');
  const forgotten = driver.state;
  const read = () => ({
    files: [...forgotten.files.entries()],
    directories: [...forgotten.directories.shallowChildCounts.entries()],
    leased: [...forgotten.leases.entries()].map(([, lease]) => [...lease.files.entries()]),
  });
  const expected = read();
  set('/changed', 'new');
  driver.delete('/deleted/file');
  const sizes = [];
  for (let round = 0; round < 6; round++) {
    churn();
    await collect();
    sizes.push(await measureMemory());
  }
  expect((sizes[5] - sizes[2]) / (3 * fileCount), 'bytes per file').toBeLessThan(80);
  expect(read()).toEqual(expected);
});

test('leaves a view alone until it has been out of the history for a whole collection', async () => {
  const { churn, collect, driver, set } = createTree();
  set('/a');
  const { files, revision } = driver.state;
  churn();
  for (const oldest of [revision, revision, revision + 1]) await collect(oldest);
  expect(files.native.laterWriteCount).toBe(2 * fileCount);
  await collect(revision + 1);
  expect(files.native.laterWriteCount).toBe(0);
});

test('detaches every view in turn when there are too many for one scan', async () => {
  const { collect, driver, set } = createTree();
  const maps = Array.from({ length: 100 }, () => {
    set('/a');
    return driver.state.files.native;
  });
  for (let round = 0; round < 5; round++) {
    for (let i = 0; i < 1100; i++) driver.set('/b');
    await collect();
  }
  expect(Math.max(...maps.map((map) => map.laterWriteCount))).toBeLessThanOrEqual(1100);
});
