// @slow
// Damages every kind of file in a data directory, on simulated machines.

import { describe, expect, test } from 'vitest';
import type { Machine } from '../../../sim/machine.ts';
import { utf8 } from '../../../src/base/index.ts';
import { emptyRevertRecord } from '../../../src/protocol/index.ts';
import { encodeClock } from '../../../src/server/wal/clock-file.ts';
import { encodeConflict } from '../../../src/server/wal/conflict.ts';
import { dataDirNames } from '../../../src/server/wal/format/layout.ts';
import { IntentFile } from '../../../src/server/wal/intent.ts';
import { wrapRevertRecord } from '../../../src/server/wal/starts.ts';
import { pickColumns, pickShare } from '../../support/scale.ts';
import { expectKnownKinds, type FileKind, faults, fileKinds } from './file-kinds.ts';
import { addressAt, reserveBytes, Site, scrubIntervalMs } from './site.ts';

/** A machine to damage, and a function that lets its cluster continue afterwards. */
type Setting = { readonly victim: Machine; readonly resume?: () => void };

/** Leaves a snapshot with value files, old segments before it, and several segments after it. */
async function fill(site: Site): Promise<void> {
  await site.write(21);
  await site.pass(2200);
  await site.write(11);
  await site.pass(200);
}

const scenes: Record<string, (site: Site, size: number, kind?: FileKind) => Promise<Setting>> = {
  async member(site, size, kind) {
    await site.createCluster(size, size === 1 && kind?.name.includes('snapshot'));
    await fill(site);
    const [victim] = site.machines;
    if (kind?.directory === undefined || kind.isExpendable) {
      for (const path of [
        'node.part',
        'snapshots/next.part',
        'staging/history.part',
        'damaged/00000001.seg',
        'values/damaged',
        'unmerged',
      ])
        if (kind?.pattern.test(path)) site.putFile(victim, path, utf8('dzr-leftover'));
    }
    return { victim };
  },
  async copyOnWrite(site, size) {
    site.isCopyOnWrite = true;
    const { victim } = await scenes.member(site, size);
    await site.until(() => victim.disk.directoryTree.find('headroom/19') !== null);
    return { victim };
  },
  async replica(site, size) {
    await site.createCluster(size);
    const victim = site.addMachine({ isReplica: true });
    await site.start(victim);
    await fill(site);
    return { victim };
  },
  async rejoining(site, size) {
    const { victim } = await scenes.member(site, size);
    await site.stop(victim);
    site.remove(victim, 'state');
    site.launch(victim);
    await site.until(() => victim.disk.directoryTree.find('rejoin') !== null);
    const others = site.machines.slice(1);
    for (const other of others) other.pause(true);
    await site.until(() => victim.node !== null);
    return { victim, resume: () => others.map((other) => other.resume()) };
  },
  async conflict(site, size) {
    const { victim } = await scenes.member(site, size);
    const { clusterName, lineage } = victim.node.status();
    await site.stop(victim);
    const record = {
      clusterName,
      lineage,
      fork: { index: 9, term: 2, hash: '0a1b' },
      successor: null,
    };
    site.putFile(victim, 'conflict', encodeConflict(record));
    await site.start(victim);
    await site.untilHealthy();
    return { victim };
  },
  async smallFiles(site, size) {
    const { victim } = await scenes.member(site, size);
    await site.stop(victim);
    site.putFile(victim, 'reverts', wrapRevertRecord(emptyRevertRecord));
    site.putFile(victim, 'clock', encodeClock(0));
    await site.start(victim);
    await site.untilHealthy();
    return { victim };
  },
  async seed(site, size) {
    const seeds = Array.from({ length: size }, (_, i) => addressAt(i));
    const seedUrls = new Map(seeds.map((seed) => [seed, `http://${seed}`]));
    const machines = seeds.map(() => site.addMachine({ seeds, seedUrls }));
    const [late, ...early] = machines.toReversed();
    for (const machine of early) site.launch(machine);
    const findVoter = () => early.find(({ disk }) => disk.directoryTree.find('seed-vote') !== null);
    await site.until(() => findVoter() !== undefined);
    return { victim: findVoter(), resume: () => site.launch(late) };
  },
};

/** Verifies the data, also after more writes and a power cut on all machines. */
async function expectRecovered(site: Site, victim: Machine): Promise<void> {
  await site.untilHealthy();
  await site.write(4);
  for (const machine of site.machines) machine.cutPower();
  const { nodeId } = await site.check(victim);
  for (const machine of site.machines) site.launch(machine);
  await site.untilHealthy();
  expect(victim.nodeId).toBe(nodeId);
  expect(await site.listLost(victim)).toEqual([]);
  expectKnownKinds([...site.readFiles(victim).keys()]);
}

const listValueFiles = (site: Site, machine: Machine): string[] =>
  [...site.readFiles(machine).keys()].filter((path) => path.startsWith('values/'));

async function damageStopped(kind: FileKind, fault: string, size: number): Promise<void> {
  const site = new Site();
  const { victim, resume } = await scenes[kind.scene](site, size, kind);
  await site.stop(victim);
  const id = victim.dataDirectoryOwner;
  site.damage(victim, kind, fault);
  const valueFiles = listValueFiles(site, victim);
  const { verdict } = await site.check(victim);
  resume?.();
  await site.start(victim);
  // Without the marker the directory is a member's, and `check` cannot know the next start's flags.
  if (kind.name !== 'replica' || fault !== 'deleted')
    expect(verdict !== 'unusable', site.refusals.get(victim)).toBe(victim.nodeId === id);
  if (site.refusals.has(victim)) {
    expect(listValueFiles(site, victim)).toEqual(valueFiles);
    const isLossReported = await site.followAdvice(victim);
    // The snapshot has the earlier writes.
    if (isLossReported && kind.hasData) site.acknowledged.length = 18;
  }
  if (kind.hasValues) {
    if (fault === 'corrupted') await site.pass(scrubIntervalMs + 2000);
    if (size === 1) await site.dropLostKeys(victim);
  }
  await expectRecovered(site, victim);
}

async function damageRunning(kind: FileKind, fault: string, size: number): Promise<void> {
  const site = new Site();
  const { victim, resume } = await scenes[kind.scene](site, size, kind);
  const id = victim.nodeId;
  site.damage(victim, kind, fault);
  if (resume === undefined) await site.write(1);
  await site.pass(
    fault === 'corrupted' || kind.name === 'an old segment' ? scrubIntervalMs + 2000 : 4000,
  );
  expect(site.refusals.get(victim)).toBeUndefined();
  // A removed file is still open.
  if (kind.hasValues && size === 1 && !['deleted', 'replaced'].includes(fault))
    await site.dropLostKeys(victim);
  victim.cutPower();
  const { problems } = await site.check(victim);
  // Stray bytes in unused space look like a torn write, which a start clears.
  const mayHaveStrayBytes = fault === 'corrupted' && kind.pattern.test('log/prepared');
  expect(
    problems.filter(({ expected }) => !(mayHaveStrayBytes && expected.startsWith('zeros'))),
  ).toEqual([]);
  for (const name of ['reserve', 'reserve.start'])
    expect(site.readFiles(victim).get(name)?.length).toBe(reserveBytes);
  if (!kind.isExpendable)
    expect([...site.readFiles(victim).keys()]).toContainEqual(expect.stringMatching(kind.pattern));
  resume?.();
  await site.start(victim);
  expect(victim.nodeId, site.refusals.get(victim)).toBe(id);
  await expectRecovered(site, victim);
}

function listFaults({ directory, isExpendable, isOpen }: FileKind): string[] {
  // Their files have rows of their own.
  if (directory !== undefined && !isExpendable) return ['deleted'];
  return Object.keys(faults).filter((fault) => isOpen || fault !== 'cut short');
}

const clusterSizes = {
  member: [1, 3],
  copyOnWrite: [1],
  replica: [1],
  rejoining: [3],
  smallFiles: [1],
  seed: [3],
  conflict: [1],
  interrupted: [],
  daemon: [],
};

for (const [row, kind] of fileKinds.entries()) {
  const names = listFaults(kind);
  const states = [
    ['stopped', damageStopped, names],
    ['running', damageRunning, kind.isOpen ? [...names, 'replaced'] : names],
  ] as const;
  for (const [state, run, faultNames] of pickColumns(states, row)) {
    const columns = faultNames.flatMap((fault) =>
      clusterSizes[kind.scene].map((size) => ({ fault, size })),
    );
    // Halving the row gives each state both cluster sizes.
    for (const { fault, size } of pickColumns(columns, Math.floor(row / 2)))
      test(`${kind.name} with ${size === 1 ? 'one voter' : 'three voters'}: ${fault} while ${state}`, () =>
        run(kind, fault, size));
  }
}

async function createStopped(size: number): Promise<{ site: Site; victim: Machine }> {
  const site = new Site();
  const { victim } = await scenes.member(site, size);
  await site.stop(victim);
  return { site, victim };
}

// No node runs beside this file, and to delete it is to abandon the command.
test.each(['truncated', 'corrupted'])('unfinished %s while stopped', async (fault) => {
  const { site, victim } = await createStopped(1);
  const intent = { isRepeatedByStart: false, operation: 'a test', remedy: 'repeat it' };
  await site.runOffline(victim, (disk) => new IntentFile(disk).record(intent));
  site.damage(
    victim,
    fileKinds.find(({ name }) => name === 'unfinished'),
    fault,
  );
  await site.start(victim);
  await expect(site.check(victim)).rejects.toThrow(site.refusals.get(victim));
  site.remove(victim, /`rm A\/(\w+)`/.exec(site.refusals.get(victim))[1]);
  await site.start(victim);
  await expectRecovered(site, victim);
});

describe('a sole node', () => {
  test.each(['node', 'state', 'starts', 'log', 'snapshots', 'values', 'history'])(
    'does not start empty, or remove data, if only %s remains',
    async (name) => {
      const { site, victim } = await createStopped(1);
      for (const path of site.readFiles(victim).keys())
        if (!path.startsWith(name)) site.remove(victim, path);
      const before = [...site.readFiles(victim).keys()];
      expect((await site.check(victim)).verdict).toBe('unusable');
      await site.start(victim);
      expect(site.refusals.get(victim)).toContain('restore a backup');
      expect([...site.readFiles(victim).keys()]).toEqual(before);
    },
  );

  test.each(fileKinds.filter(({ hasData, name }) => hasData || name === 'the snapshot'))(
    'loses nothing if $name is put back after a refused start',
    async (kind) => {
      const { site, victim } = await createStopped(1);
      const before = site.readFiles(victim);
      site.damage(victim, kind, 'deleted');
      const left = site.readFiles(victim);
      await site.start(victim);
      expect(victim.isUp).toBe(false);
      for (const [path, bytes] of before) if (!left.has(path)) site.putFile(victim, path, bytes);
      await site.start(victim);
      await expectRecovered(site, victim);
    },
  );

  test('retains its value files if the snapshot and a segment that it covered are missing', async () => {
    const site = new Site();
    const victim = site.addMachine({ wal: { readableBytes: 1_000_000 } });
    await site.start(victim);
    await fill(site);
    await site.stop(victim);
    for (const path of ['snapshots', 'log/00000003.seg']) site.remove(victim, path);
    const before = listValueFiles(site, victim);
    await expect(site.startEpoch(victim, false)).rejects.toThrow('no snapshot covers it');
    await site.start(victim);
    expect(site.refusals.get(victim)).toContain('no snapshot covers it');
    expect(listValueFiles(site, victim)).toEqual(before);
  });

  test('loses nothing if all its files are removed while it runs', async () => {
    const site = new Site();
    const { victim } = await scenes.member(site, 1);
    site.remove(victim, '');
    await site.pass(5000);
    await site.stop(victim);
    await site.start(victim);
    await expectRecovered(site, victim);
  });

  test('rewrites its files if it is stopped just after their removal', async () => {
    const site = new Site();
    const { victim } = await scenes.member(site, 1);
    for (const name of ['node', 'state', 'log', 'snapshots', 'values']) site.remove(victim, name);
    await site.stop(victim);
    await site.start(victim);
    await expectRecovered(site, victim);
  });

  test.each(
    pickShare(
      ['log/prepared', 'log/prepared.part', 'snapshots/next.part', 'reserve.part', 'node.part'],
      2,
    ),
  )('keeps running if %s is removed just before it is renamed', async (path) => {
    const site = new Site();
    const { victim } = await scenes.member(site, 1);
    for (const name of ['node', 'log', 'reserve']) site.remove(victim, name);
    const { directoryTree } = victim.disk;
    await site.until(() => directoryTree.find(path)?.isDirty === true);
    site.remove(victim, path);
    await site.pass(10_000);
    await expectRecovered(site, victim);
  });

  test('keeps running on a full disk, and rewrites its files once there is space', async () => {
    const site = new Site();
    const { victim } = await scenes.member(site, 1);
    for (const name of ['node', 'state', 'log', 'snapshots', 'reserve']) site.remove(victim, name);
    victim.disk.capacityBytes = 0;
    await site.pass(8000);
    victim.disk.heal();
    await site.pass(10_000);
    await expectRecovered(site, victim);
  });
});

test('a member whose files were rebuilt without a new epoch does not return under its id', async () => {
  const { site, victim } = await createStopped(3);
  const id = victim.dataDirectoryOwner;
  site.remove(victim, 'state');
  await site.startEpoch(victim, false);
  expect((await site.check(victim)).verdict).toBe('unusable');
  await site.start(victim);
  await expectRecovered(site, victim);
  expect(victim.nodeId).not.toBe(id);
});

test('the table has a row for every name in the layout', () => {
  const hasRow = (name: string) =>
    fileKinds.some(
      ({ pattern, directory }) =>
        directory === name || (directory === undefined && pattern.test(name)),
    );
  expect(Object.values(dataDirNames).filter((name) => !hasRow(name))).toEqual([]);
});
