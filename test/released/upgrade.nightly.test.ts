import { it, vi } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { releases } from '../../firedrills/support/released.ts';
import { describeUpgrades } from './rolling-upgrade.ts';
import { Sandbox } from './support.ts';

// More clusters at once make the requests of the released libraries time out on two cores.
vi.setConfig({ maxConcurrency: 2 });
describeUpgrades(releases.slice(0, -1));

it('a replica that is upgraded before the members deletes a subtree', { timeout: 120_000 }, async ({
  expect,
  onTestFinished,
}) => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const [member, replica] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  sandbox.start('0.2.0', `doozerd -l ${member} -w false -data member`);
  await (await sandbox.client(member)).set('/dir/file', '');
  sandbox.start('current', `doozerd -replica -a ${member} -l ${replica} -w false -data replica`);
  expect(await (await sandbox.client(replica)).deleteTree('/dir')).toBe(1);
});
