import { afterAll, beforeAll, expect, it, type TestContext } from 'vitest';
import { releases } from '../../../firedrills/support/released.ts';
import { rejectUnknownOptions } from '../../support/options.ts';
import { hasPrograms } from '../../support/programs.ts';
import { connectTimeout } from '../support.ts';
import { checkAgainst, checkOutcome, findDifferences, formatOutcomes } from './compare.ts';
import { type Row, rowFields } from './row.ts';
import { clusterRows } from './rows/cluster.ts';
import { configRows } from './rows/config.ts';
import { coordinationRows } from './rows/coordination.ts';
import { doozerEtcdRows } from './rows/doozer-etcd.ts';
import { fileRows } from './rows/files.ts';
import { httpRows } from './rows/http.ts';
import { importRows } from './rows/import-export.ts';
import { libraryRows } from './rows/library.ts';
import { nodeRows } from './rows/nodes.ts';
import { outputRows } from './rows/output.ts';
import { serviceRows } from './rows/services.ts';
import { supervisionRows } from './rows/supervision.ts';
import { undoRows } from './rows/undo.ts';
import { Stage } from './stage.ts';

export const rows: readonly Row[] = [
  ...fileRows,
  ...importRows,
  ...configRows,
  ...undoRows,
  ...outputRows,
  ...coordinationRows,
  ...serviceRows,
  ...supervisionRows,
  ...clusterRows,
  ...nodeRows,
  ...doozerEtcdRows,
  ...httpRows,
  ...libraryRows,
];
for (const row of rows) rejectUnknownOptions(row, rowFields);

export const versions = releases.map(({ version }) => version);

/** Returns the releases that have everything that `row` uses. */
export const findReleases = (row: Row): string[] =>
  versions.includes(row.since) ? versions.slice(versions.indexOf(row.since)) : [];

/** Another release can take the place of this build, to see what the table reports about it. */
const build = process.env.SCRIPTS_BUILD ?? 'current';

/** Declares the test of a row, which is skipped if its script needs a program that is missing. */
function testRow(row: Row, test: (context: TestContext) => Promise<void>): void {
  const script = (row.sh ?? '').replaceAll('try_node', 'curl');
  const programs = script.match(/\b(curl|openssl|ps)(?= )/g) ?? [];
  it.runIf(hasPrograms('bash', ...programs))(row.name, test);
}

/** A row runs again if one of its commands was too slow to connect. */
const attemptsMax = 3;

/** Starts a node for each `[client, node]`, and returns a function that runs a row on some of them. */
function useStages(pairs: Record<string, string[]>) {
  const stages = new Map(Object.keys(pairs).map((name) => [name, new Stage()]));
  beforeAll(async () => {
    await Promise.all([...stages].map(([name, stage]) => stage.start(...pairs[name])));
  });
  afterAll(() => Promise.all([...stages.values()].map((stage) => stage.stop())));
  return async (row: Row, signal: AbortSignal, names: string[]) => {
    for (let attempt = 1; ; attempt++) {
      const outcomes = await Promise.all(names.map((name) => stages.get(name).run(row, signal)));
      const wasSlow = outcomes.some(({ errors, output }) => connectTimeout.test(errors + output));
      if (!wasSlow || attempt === attemptsMax)
        return Object.fromEntries(names.map((name, i) => [name, outcomes[i]]));
    }
  };
}

/** Declares a test for each of `selected`, which compares this build with the releases that `pick` returns. */
export function testAgainst(selected: readonly Row[], pick: (row: Row) => string[]): void {
  const run = useStages({
    build: [build],
    ...Object.fromEntries(selected.flatMap(pick).map((version) => [version, [version]])),
  });
  for (const row of selected) {
    const oracles = pick(row);
    testRow(row, async ({ signal }) => {
      const outcomes = await run(row, signal, ['build', ...oracles]);
      const problems = [
        ...checkOutcome(row, outcomes.build),
        ...oracles.flatMap((name) => checkAgainst(row, name, outcomes[name], outcomes.build)),
      ];
      expect(problems, `${problems.join('\n')}\n${formatOutcomes(outcomes)}\n`).toEqual([]);
    });
  }
}

/**
 * Declares a test for each of `selected`, which also runs the client of `version` with a node of this build, and the reverse.
 * Each must behave like the release or like this build, because an allowed difference may come from either side.
 */
export function testMixed(selected: readonly Row[], version: string): void {
  const run = useStages({
    build: [build],
    release: [version],
    'old client': [version, build],
    'old node': [build, version],
  });
  for (const row of selected) {
    testRow(row, async ({ signal }) => {
      const oldClient = row.omitsClients?.versions.includes(version) ? [] : ['old client'];
      const outcomes = await run(row, signal, ['build', 'release', 'old node', ...oldClient]);
      const problems = [
        ...checkOutcome(row, outcomes.build),
        ...checkAgainst(row, version, outcomes.release, outcomes.build),
      ];
      const oracles = row.differs?.[version] ? ['release', 'build'] : ['release'];
      const refusesNode = row.refusesNodes?.versions.includes(version);
      if (refusesNode && outcomes['old node'].status === 0)
        problems.push(`this build is said to refuse a node of ${version}, but works`);
      for (const name of refusesNode ? oldClient : [...oldClient, 'old node']) {
        const differs = (oracle) => findDifferences(row, outcomes[oracle], outcomes[name]).length;
        if (oracles.every(differs)) problems.push(`the result differs with an ${name}`);
      }
      expect(problems, `${problems.join('\n')}\n${formatOutcomes(outcomes)}\n`).toEqual([]);
    });
  }
}
