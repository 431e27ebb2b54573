// The outage table for everything that reaches real nodes without being the client library.
import { setMaxListeners } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, test, vi } from 'vitest';
import { createProgram } from '../../src/cli/doozer/program.ts';
import { catalogRoutes } from '../../src/core/catalog/query.ts';
import { doozerVerbs } from '../../src/protocol/legacy/index.ts';
import { routes } from '../../src/server/api/http/http-api.ts';
import { pickColumns } from '../support/scale.ts';
import { RealCluster } from './real-cluster.ts';
import { commandRows, commandsWithoutRows } from './rows/commands.ts';
import { httpRows } from './rows/http.ts';
import type { Rows } from './rows/kinds.ts';
import { legacyRows } from './rows/legacy.ts';
import { recipeRows } from './rows/recipes.ts';
import { type Column, columns } from './states.ts';
import { storeData } from './stored.ts';
import { runColumn } from './table.ts';

const withPrefix = (prefix: string, rows: Rows) =>
  Object.entries(rows).map(([name, row]) => [`${prefix} ${name}`, row]);

const rows = [
  ...withPrefix('HTTP', httpRows),
  ...withPrefix('legacy', legacyRows),
  ...withPrefix('doozer', commandRows),
  ...withPrefix('recipe', recipeRows),
];

const always = columns.filter(
  ({ name, moment }) => name === 'one node back' && moment === 'before',
);
const others = columns.filter((column) => !always.includes(column));

/** In CI, the seeded column gets a quarter of the rows. */
const selectRows = (column: Column): Rows =>
  Object.fromEntries(
    rows.filter((_, i) => always.includes(column) || pickColumns([0, 1, 2, 3], i).includes(0)),
  );

// All nodes and commands share this thread, and more columns would make them time out.
vi.setConfig({ maxConcurrency: 2 });

test.concurrent.for([...always, ...pickColumns(others, 1)])(
  'all rows keep the rules with $name, entered $moment the call @slow',
  { timeout: 400_000 },
  async (column, { expect }) => {
    const cluster = await RealCluster.start();
    const end = new AbortController();
    setMaxListeners(0, end.signal);
    try {
      const stored = await storeData(cluster);
      if (column.retains === 'earlier') await cluster.saveState();
      const rig = {
        cluster,
        createTools: (directory: string) => ({ cluster, stored, directory, signal: end.signal }),
        letCallsStart: () => cluster.letCallsStart(),
      };
      expect(await runColumn(rig, column, selectRows(column))).toEqual([]);
    } finally {
      end.abort();
      await cluster.close();
    }
  },
);

describe('the table has a row for', () => {
  const listFirstWords = (table: Rows) => Object.keys(table).map((name) => name.split(' ')[0]);
  const requests = Object.keys(httpRows);
  /** Upper-case segments of a route are placeholders. */
  const findRequests = (method: string, route: string) => {
    const pattern = new RegExp(`^${method} ${route.replace(/[A-Z]+$/, '.+')}(?:$|[?,])`);
    return requests.filter((request) => pattern.test(request));
  };

  test('every method and parameter of every HTTP route', () => {
    for (const { name, methods } of routes) {
      for (const [method, { parameters }] of Object.entries(methods)) {
        const found = findRequests(method, name);
        expect(found, `${method} ${name}`).not.toEqual([]);
        const used = found.flatMap((request) => request.match(/(?<=[?&])\w+/g) ?? []);
        expect(used, `${method} ${name}`).toEqual(expect.arrayContaining([...parameters]));
      }
    }
  });

  test('every route of the catalog, and every probe', () => {
    const server = new URL('../../src/server/api/listeners/http-server.ts', import.meta.url);
    const probes = readFileSync(server, 'utf8').match(/(?<=path === ')[^']+/g) ?? [];
    expect(probes).toContain('/readyz');
    const paths = [...catalogRoutes.keys(), ...probes];
    expect(paths.filter((path) => findRequests('GET', path).length === 0)).toEqual([]);
  });

  test('every verb of the legacy protocol', () => {
    expect(new Set(listFirstWords(legacyRows))).toEqual(new Set(Object.keys(doozerVerbs)));
  });

  test('every command, unless it has a reason to have none', () => {
    const known = [
      ...new Set(listFirstWords(commandRows)),
      ...Object.values(commandsWithoutRows).flat(),
    ];
    expect(known.sort()).toEqual(
      createProgram()
        .commands.map((command) => command.name())
        .sort(),
    );
  });

  test('every recipe', () => {
    const files = readdirSync(new URL('../../docs/guides/recipes', import.meta.url));
    const names = files.map((file) => file.replace(/\.\w+$/, ''));
    expect(new Set(listFirstWords(recipeRows))).toEqual(new Set(names));
  });
});
