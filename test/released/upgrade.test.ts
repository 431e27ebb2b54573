// @slow
import { it, onTestFinished } from 'vitest';
import { freeAddresses } from '../../firedrills/support/processes.ts';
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
    await client.set(`/ctl/cal/${i}`, '', 0);
  }
  await client.close();
  await upgrade.run();
});
