// @slow
// Runs every conformance case against real nodes over TCP and compares the raw bytes. Only the nightly
// tier runs each file against every kind of node.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { DaemonOptions } from '../../src/server/daemon/index.ts';
import { pickColumns } from '../support/scale.ts';
import { type Case, caseFiles, readCases, type Setting } from './support/cases.ts';
import { ConformanceCluster, kinds } from './support/cluster.ts';
import { runCase } from './support/run.ts';

/** The extra daemon options for each setting. */
const optionsBySetting: Readonly<Record<Setting, Partial<DaemonOptions>>> = {
  plain: {},
  rw: { secrets: { rw: 'change', ro: '', allowsAnonymousReads: true } },
  both: { secrets: { rw: 'change', ro: 'look' } },
  forgetful: { historyRevisions: 20 },
};
const files = new Map(caseFiles.map((file) => [file, readCases(file)]));
const cases = [...files.values()].flat();
const settings = Object.keys(optionsBySetting) as Setting[];
const clusters = new Map<Setting, ConformanceCluster>();

const countConnections = (setting: Setting): number =>
  cases
    .filter((item) => item.setting === setting)
    .reduce((sum, { steps }) => sum + new Set(steps.map((step) => step.connection)).size, 0);

function getCluster(item: Case): ConformanceCluster {
  const cluster = clusters.get(item.setting);
  if (cluster === undefined)
    throw new Error(`no cluster was started for the setting "${item.setting}"`);
  return cluster;
}

describe(`the conformance suite, ${cases.length} cases`, () => {
  beforeAll(async () => {
    await Promise.all(
      settings.map(async (setting) => {
        const cluster = await ConformanceCluster.start(
          countConnections(setting),
          optionsBySetting[setting],
        );
        clusters.set(setting, cluster);
        if (setting === 'forgetful') await cluster.pass(30);
      }),
    );
  });
  afterAll(async () => {
    await Promise.all([...clusters.values()].map((cluster) => cluster.end()));
  });

  for (const [row, [file, items]] of [...files].entries()) {
    test.each(pickColumns(kinds, row))(
      `${file}: ${items.length} cases pass on a node of kind %s`,
      async (kind) => {
        const faults: string[] = [];
        for (const item of items) {
          const cluster = getCluster(item);
          await cluster.clear();
          const fault = await runCase(item, () => cluster.dial(kind));
          if (fault !== null) faults.push(fault);
        }
        expect(faults).toEqual([]);
      },
    );
  }

  test('every case has a unique name and at least two steps', () => {
    const names = cases.map(({ file, name }) => `${file}: ${name}`);
    expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
    const lacking = cases.filter(({ steps }) => steps.length < 2);
    expect(lacking.map(({ file, name }) => `${file}: ${name}`)).toEqual([]);
  });
});
