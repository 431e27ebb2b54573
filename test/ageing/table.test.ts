// No operation leaves anything behind. README.md describes the table.
import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { steadyHeap } from '../../firedrills/support/usage.ts';
import { catalogRoutes } from '../../src/core/catalog/query.ts';
import { methods } from '../../src/protocol/etcd/index.ts';
import { doozerVerbs } from '../../src/protocol/legacy/index.ts';
import { routes } from '../../src/server/api/http/http-api.ts';
import { pickShare } from '../support/scale.ts';
import { etcdRows } from './rows/etcd.ts';
import { httpRows } from './rows/http.ts';
import { nativeRows } from './rows/native.ts';
import { programRows } from './rows/programs.ts';
import { operatorSecret, Rig } from './support/rig.ts';
import { createVisitor, modes, runRow } from './support/run-row.ts';
import { Visitor } from './support/visitor.ts';

steadyHeap();

const rowsByGroup = { native: nativeRows, etcd: etcdRows, http: httpRows };
const rows = { ...nativeRows, ...etcdRows, ...httpRows, ...programRows };
const isWhole = process.env.AGEING === 'all';
const mainRows = pickShare(['create and delete a file', 'grant and revoke a lease'], 2);
vi.setConfig({ testTimeout: 900_000 });

const listCovered = (row, protocol) => row.covers?.[protocol]?.match(/\S+/g) ?? [];

/** The library chooses its requests, so the nodes' counters must confirm those that a row names. */
async function listReceivedVerbs(rig) {
  const verbs = [];
  for (const node of [rig.nodes.leader, rig.nodes.follower]) {
    const visitor = new Visitor(node, operatorSecret, 'metrics');
    const metrics = await visitor.http('listen', 'GET /metrics').finally(() => visitor.close());
    verbs.push(...metrics.match(/(?<=protocol="native",verb=")\w+(?=".* [1-9])/g));
  }
  return verbs;
}

async function checkRow(rig, name, row) {
  onTestFinished(({ task }) => {
    if (task.result.state === 'fail') process.stderr.write(rig.readLogs());
  });
  const prepared = await row.prepare?.(rig);
  for (const mode of row.modes ?? modes.slice(0, isWhole ? 2 : 1)) {
    const { growing, perOperation } = await runRow(rig, row, mode, prepared);
    const format = (figure) => `${figure} ${Number(perOperation[figure].toPrecision(3))}`;
    const memory = Object.keys(perOperation).filter((figure) => figure.endsWith(': bytes'));
    if (isWhole)
      process.stdout.write(
        `${name} (${mode}) retains per operation: ${memory.map(format).join(', ')}\n`,
      );
    expect.soft(growing.map(format), `the growth per operation, with ${mode}`).toEqual([]);
  }
  expect(await listReceivedVerbs(rig)).toEqual(expect.arrayContaining(listCovered(row, 'native')));
}

/** A restart takes long, so all operations of a group run between two of them. */
const combineRows = (group) => ({
  modes: ['restarts'],
  lanes: 1,
  count: 25,
  run: async (_, name, rig) => {
    for (const row of group) {
      const visitor = createVisitor(rig, row);
      await row.run(visitor, name, rig).finally(() => visitor.close());
    }
  },
  settle: async (rig) => {
    for (const settle of new Set(group.map((row) => row.settle))) await settle?.(rig);
  },
});

describe.for(isWhole ? Object.keys(rowsByGroup) : ['native'])(
  '%s requests leave nothing behind',
  (group) => {
    let rig;
    beforeAll(() => {
      rig = new Rig();
      return rig.open();
    });
    afterAll(() => rig.close());

    test.for(isWhole ? Object.keys(rowsByGroup[group]) : mainRows)('%s', (name) =>
      checkRow(rig, name, rows[name]),
    );
    if (isWhole)
      test('across restarts', () =>
        checkRow(rig, `all ${group} rows`, combineRows(Object.values(rowsByGroup[group]))));
  },
);

async function openRig(row) {
  const rig = new Rig();
  onTestFinished(() => rig.close());
  await rig.open(await row.leaderOptions?.(rig));
  return rig;
}

test.for(isWhole ? Object.entries(programRows) : [])(
  'programs leave nothing behind: %s',
  async ([name, row]) => checkRow(await openRig(row), name, row),
);

test.runIf(isWhole)('an operation that leaves a file behind fails the table', async () => {
  const row = { count: 100, run: (_, name, rig) => rig.operator.set(`/${name.repeat(15)}`, '') };
  const { growing } = await runRow(await openRig(row), row, modes[0]);
  expect(growing).toEqual(expect.arrayContaining(['tree: files', 'follower node: bytes']));
});

const source = new URL('../../src/', import.meta.url);
const find = (file, pattern) => readFileSync(new URL(file, source), 'utf8').match(pattern) ?? [];
const webListener = 'server/api/web/listener/';

test.for(
  Object.entries({
    native: find('protocol/native/requests.ts', /\w+(?=: kind\()/g),
    legacy: Object.keys(doozerVerbs),
    etcd: Object.keys(methods),
    http: routes.flatMap((route) =>
      Object.keys(route.methods).map((method) => `${method}:${route.name}`),
    ),
    catalog: [...catalogRoutes.keys()],
    probes: find('server/api/listeners/http-server.ts', /(?<=path === ')[^']+/g),
    etcdProbes: ['probes', 'etcd-port'].flatMap((file) =>
      find(`server/api/etcd/listener/${file}.ts`, /(?<=')\/\w[^']*/g),
    ),
    web: readdirSync(new URL(webListener, source)).flatMap((file) =>
      find(webListener + file, /(?<=')\/\$[^']+/g),
    ),
    gateway: find('agent/gateway/admin.ts', /(?<=case ')\/[^']+/g),
  }),
)('every kind of request has a row: %s', ([protocol, kinds]) => {
  expect(new Set(Object.values(rows).flatMap((row) => listCovered(row, protocol)))).toEqual(
    new Set(kinds),
  );
});
