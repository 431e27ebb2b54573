import { it } from 'vitest';
import { freePorts } from '../../firedrills/support/processes.ts';
import { Sandbox } from './support.ts';

it('a replica that is upgraded before the members deletes a subtree', async ({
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
