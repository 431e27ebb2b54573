import { randomBytes } from 'node:crypto';
import { expect, pause } from '../../support/wait.ts';
import {
  bootstrap,
  callGateway,
  expectError,
  nextMachineMs,
  readRevision,
  restart,
  type Scenarios,
} from './procedures.ts';

const quotaBytes = 16 * 2 ** 20;
const valueBytes = 2 ** 20;

export const maintenance: Scenarios = {
  async 'rolling-restart'(cluster) {
    await bootstrap(cluster);
    for (const member of cluster.founders) await restart(cluster, member);
  },

  async 'compact-and-defragment'(cluster) {
    await bootstrap(cluster);
    const old = await readRevision(cluster);
    await cluster.write();
    await cluster.etcdctl(['compact', String(await readRevision(cluster))]);
    await expectError(cluster.etcdctlOnce(['get', 'any', `--rev=${old}`]), /compacted/);
    await cluster.etcdctl(['defrag', '--cluster']);
  },

  async 'auto-compaction'(cluster) {
    await bootstrap(cluster, { 'auto-compaction-retention': '5s' });
    const old = await readRevision(cluster);
    await cluster.write();
    await cluster.waitFor('the compaction', async () => {
      await expectError(cluster.etcdctlOnce(['get', 'any', `--rev=${old}`]), /compacted/);
      return true;
    });
  },

  async nospace(cluster, a) {
    await bootstrap(cluster, { 'quota-backend-bytes': String(quotaBytes) });
    const fill = async (): Promise<void> => {
      for (let i = 0; i < (4 * quotaBytes) / valueBytes; i++)
        await callGateway(a, 'kv/put', {
          key: btoa(`fill/${i}`),
          value: randomBytes(valueBytes).toString('base64'),
        });
    };
    await expectError(fill(), /database space exceeded/);
    await cluster.waitFor('the alarm', async () =>
      /NOSPACE/.test(await cluster.etcdctl(['alarm', 'list'])),
    );
    await cluster.waitFor('/health to fail', async () => !(await a.passesProbe()));
    await cluster.etcdctl(['del', '--prefix', 'fill/']);
    const compact = ['compact', '--physical', String(await readRevision(cluster))];
    await cluster.etcdctlOnce(compact).catch((error: Error) => {
      // At its quota, doozer compacts by itself.
      if (!error.message.includes('has been compacted')) throw error;
    });
    await pause(nextMachineMs);
    await cluster.etcdctl(['defrag', '--cluster']);
    await cluster.etcdctl(['alarm', 'disarm']);
  },

  async monitoring(cluster, a, b, c) {
    await bootstrap(cluster);
    const waitForMetric = (line: string): Promise<void> =>
      cluster.waitFor(line, async () =>
        (await (await fetch(`${a.metricsUrl}/metrics`)).text()).includes(`\n${line}\n`),
      );
    await cluster.etcdctl(['endpoint', 'health', '--cluster']);
    await waitForMetric('etcd_server_has_leader 1');
    await cluster.kill(b, c);
    await waitForMetric('etcd_server_has_leader 0');
    for (const path of ['/health', '/readyz'])
      expect(!(await a.passesProbe(path)), `${path} fails without a quorum`);
    for (const path of ['/livez', '/health?serializable=true', '/readyz?exclude=linearizable_read'])
      await cluster.waitFor(`${path} to pass without a quorum`, () => a.passesProbe(path));
    await cluster.startAndWait(b, c);
  },
};
