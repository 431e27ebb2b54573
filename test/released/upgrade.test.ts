// @slow
import { expect, it, onTestFinished } from 'vitest';
import { freeAddresses } from '../../firedrills/support/processes.ts';
import { latestRelease } from '../../firedrills/support/released.ts';
import { newestVersion } from '../../src/core/tree/index.ts';
import { eventually } from '../support/until.ts';
import { RollingUpgrade } from './rolling-upgrade.ts';
import { Sandbox } from './support.ts';

it('a cluster of the latest release is upgraded node by node without a failed request', async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const addresses = await freeAddresses(3);
  const line = (i) => `doozerd -l ${addresses[i]} -w false -timeout 600 --data-dir data-${i}`;
  const upgrade = new RollingUpgrade(sandbox, addresses, line);
  upgrade.start(0, 'released');
  const client = await sandbox.client(addresses[0]);
  for (const i of [1, 2]) {
    upgrade.start(i, 'released', ` -a ${addresses[0]}`);
    await client.set(`/ctl/cal/${i}`, '', { ifAbsent: true });
  }
  await client.close();
  await upgrade.run();
});

it.runIf(latestRelease.behaviourVersion < newestVersion)(
  'finish-upgrade waits for a replica of the latest release, unless it is forced',
  async () => {
    const sandbox = new Sandbox();
    onTestFinished(() => sandbox.remove());
    const [voter, replica] = await freeAddresses(2);
    const line = `doozerd -l ${voter} -w false --data-dir voter`;
    const first = sandbox.start('released', line);
    await sandbox.client(voter);
    await first.stop();
    sandbox.start('current', line);
    const { admin } = await sandbox.client(voter);
    const replicaLine = `doozerd -l ${replica} -w false --data-dir replica --replica --join ${voter}`;
    sandbox.start('released', replicaLine);
    await sandbox.client(replica);
    await eventually(async () =>
      expect(await admin.health()).toMatchObject({
        upgradeWaits: true,
        replicas: [{ address: replica }],
      }),
    );

    const command = `doozer -a doozer:?ca=${voter} finish-upgrade`;
    const reason = `the replica at ${replica} runs the older release ${latestRelease.version}`;
    expect(await sandbox.run('current', command)).toMatchObject({
      code: 2,
      err: expect.stringContaining(reason),
    });
    expect((await admin.health()).upgradeWaits).toBe(true);
    expect(await sandbox.run('current', `${command} --force`)).toMatchObject({ code: 0 });
    expect((await admin.health()).upgradeWaits).toBeFalsy();
  },
);
