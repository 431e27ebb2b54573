// Compares doozer with the `etcd` on PATH. For a long run, use for example
// `ETCD_OPERATIONS=100000 RANDOM_SEED=2`. Comments that start with "Exception" list what may differ.

import { expect, it, onTestFinished } from 'vitest';
import { createPrng } from '../../../../../src/base/index.ts';
import { etcdVersion, startEtcd } from '../../../../support/etcd-process.ts';
import { hasPrograms } from '../../../../support/programs.ts';
import { scale } from '../../../../support/scale.ts';
import { EtcdNode } from '../support.ts';
import { createGrpcDriver, createJsonDriver, type Driver } from './drivers.ts';
import { Requests } from './requests.ts';
import { DifferentialRun } from './run.ts';

const seed = Number(process.env['RANDOM_SEED'] ?? 1);
const isLongRun = process.env['ETCD_OPERATIONS'] !== undefined;
const operations = Number(process.env['ETCD_OPERATIONS'] ?? scale(1000, 400));

const transports: [string, (address: string) => Driver, number][] = [
  ['gRPC', createGrpcDriver, operations],
  ['the JSON gateway', createJsonDriver, operations / 5],
];

it.runIf(hasPrograms('etcd')).for(transports)(
  'returns the same responses, errors and events as etcd over %s',
  { timeout: 300_000 + 20 * operations },
  async ([name, createDriver, count]) => {
    const node = await EtcdNode.start();
    onTestFinished(() => node.stop());
    const etcd = await startEtcd();
    onTestFinished(etcd.stop);
    const drivers = [createDriver(etcd.address), createDriver(node.address)] as const;
    onTestFinished(() => {
      for (const { close } of drivers) close();
    });
    const run = new DifferentialRun(...drivers, new Requests(createPrng(seed)));
    await run.run(count);
    if (isLongRun)
      process.stdout.write(`etcd ${etcdVersion}, ${name}: ${JSON.stringify(run.tally, null, 1)}\n`);
    for (const what of ['put', 'range', 'txn', 'watch', 'events']) {
      expect(run.tally[what], what).toBeGreaterThan(0);
    }
  },
);
