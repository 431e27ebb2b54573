// Every public call of the client library in every state, on simulated time.
import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import * as library from '../../src/client/connect/index.ts';
import { isNightly, isQuick, pickColumns } from '../support/scale.ts';
import { lockRows } from './library/locks.ts';
import { longLivedRows } from './library/long-lived.ts';
import { requestRows } from './library/requests.ts';
import { SimulatedCluster } from './library/simulated-cluster.ts';
import { stored } from './library/tools.ts';
import { type Column, columns } from './states.ts';
import { runColumn } from './table.ts';

const rows = { ...requestRows, ...lockRows, ...longLivedRows };

/** These send nothing, and do not depend on the cluster. */
const offlineCalls = [
  ...[
    'ClusterError',
    'InvalidValueError',
    'RejectedConfigError',
    'RetryLaterError',
    'UnrecoverableError',
    'errorCodes',
    'parseUri',
    'findScheduleError',
    'encodeName',
    'decodeName',
    'isTemporary',
    'oldestRevision',
  ],
  ...[
    'ClusterError.toJSON',
    'Admin.beginChange',
    'Admin.getChangeId',
    'Admin.recordsPurposes',
    'Namespace.job',
    'Namespace.queue',
    'Queue.adding',
    'Configs.getRevision',
    'Lease.leftMs',
    'NamedShard.progress',
  ],
];

/** Returns the exports, and the methods that the API reference declares, as `Type.method`. */
function listPublicCalls(): string[] {
  const directory = new URL('../../docs/reference/api/', import.meta.url);
  const withoutCalls = /^(BodyReader|WithBody|Releasable|Event|.*File(Content)?)$/;
  const methods = readdirSync(directory)
    .filter((name) => name !== 'node.md' && name !== 'stores.md')
    .map((name) => readFileSync(new URL(name, directory), 'utf8'))
    .flatMap((page) => [...page.matchAll(/<!-- call: (\w+)\.(\w+) -->/g)])
    .filter(([, type]) => !withoutCalls.test(type))
    .map(([, type, name]) => `${type}.${name}`);
  return [...Object.keys(library), ...methods];
}

test('every public call has a row', () => {
  const covered = new Set([
    ...Object.keys(rows).flatMap((name) => name.split(' ')),
    ...offlineCalls,
  ]);
  const calls = listPublicCalls();
  expect(calls).toEqual(expect.arrayContaining(['connect', 'Namespace.lead', 'Lock.release']));
  expect(calls.filter((name) => !covered.has(name))).toEqual([]);
});

async function storeFixtures(cluster: SimulatedCluster) {
  await cluster.bootstrap();
  const { client } = cluster.createClient();
  await client.set(stored.file, '1');
  await client.set(stored.document, '{}');
  const lease = await client.grant(3_600_000, { keep: false });
  await client.createNumbered(`${stored.election}/`, 'leader', { lease });
  await client.setJson(`/service/${stored.service}/one`, { address: '10.0.0.9:80', static: true });
  await client.close();
  await cluster.sleep(1000);
  cluster.saveEarlierState();
}

/** CI runs all rows in one state, and a quarter of them in the others. */
const selectRows = ({ name }: Column) =>
  Object.fromEntries(
    Object.entries(rows).filter(
      (_, i) => (name === 'one node back' && !isQuick) || pickColumns([0, 1, 2, 3], i).includes(0),
    ),
  );

function runRows(column: Column, seed: number, clientOptions: object): Promise<string[]> {
  const cluster = new SimulatedCluster(seed);
  const clients = [];
  const createClient = (options = {}) => {
    clients.push(cluster.createClient({ ...clientOptions, ...options }));
    return clients.at(-1).client;
  };
  const sleep = (ms) => cluster.sleep(ms);
  return cluster.run(async () => {
    await storeFixtures(cluster);
    const { client: observer } = cluster.createClient();
    const rig = {
      cluster,
      createTools: (directory) => ({
        client: createClient(),
        observer,
        createClient,
        directory,
        sleep,
      }),
      letCallsStart: () => sleep(5 + cluster.prng.below(100) / 10),
    };
    const failures = await runColumn(rig, column, selectRows(column));
    await Promise.all(clients.map(({ client }) => client.close()));
    await sleep(0);
    const handleCount = clients.reduce((sum, { countHandles }) => sum + countHandles(), 0);
    return handleCount === 0
      ? failures
      : [...failures, `rule 3: close left ${handleCount} sockets`];
  });
}

const seed = Number(process.env['RANDOM_SEED'] ?? 1);

const findColumn = (name, moment) =>
  columns.find((column) => column.name === name && column.moment === moment);
/** A column takes seconds, so CI runs the given ones and `extraCount` that the seed selects. */
const select = (given: Column[], extraCount: number) => [
  ...new Set([
    ...(isNightly ? columns : given),
    ...Array.from({ length: extraCount }, (_, i) => pickColumns(columns, 12 + 3 * i)).flat(),
  ]),
];

test.each(select([findColumn('one node back', 'before')], isQuick ? 0 : 1))(
  '$name, entered $moment the call',
  async (column) => expect(await runRows(column, seed, {})).toEqual([]),
);

test.each(select([findColumn('a silent network', 'during')], 0))(
  '$name, entered $moment a call with failFast @slow',
  async (column) => expect(await runRows(column, seed, { failFast: true })).toEqual([]),
);
