// @slow
// `configs` with a node and with the commands of the latest release.
import { expect, it, onTestFinished } from 'vitest';
import { z } from 'zod';
import { freePorts } from '../../firedrills/support/processes.ts';
import { Sandbox } from './support.ts';

const schema = z.object({ perSecond: z.number().positive('must be positive') });

async function start(version) {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  sandbox.start(version, `doozerd -l ${address} -w false --data-dir data`);
  sandbox.env.DOOZER_URI = `doozer:?ca=${address}`;
  return { sandbox, client: await sandbox.client(address) };
}

it('checks and follows the documents through a node of the latest release', async () => {
  const { client } = await start('released');
  using tenants = await client.configs('/tenants/*.yaml', schema);
  await client.nop();
  await expect(client.applyConfig('/tenants/a.yaml', 'perSecond: 0')).rejects.toThrow(
    'must be positive',
  );
  const { programs, revision } = await client.applyConfig('/tenants/a.yaml', 'perSecond: 1');
  await tenants.waitForRevision(revision);
  expect([programs.length, tenants.get('a')]).toEqual([1, { perSecond: 1 }]);
});

it('checks the changes that the commands of the latest release make', async () => {
  const { client, sandbox } = await start('current');
  const run = (line, input = '') => sandbox.run('released', `doozer ${line}`, input);
  await client.set('/tenants/bad.yaml', 'perSecond: 0');
  using tenants = await client.configs('/tenants/*.yaml', schema, { onError: () => {} });
  await client.nop();
  const rejection = { code: 1, err: expect.stringContaining('must be positive') };
  expect(await run('config apply /tenants/a.yaml -', 'perSecond: 0')).toMatchObject(rejection);
  expect(await run('put /tenants/a.yaml', 'perSecond: 0')).toMatchObject(rejection);
  expect(await run('config apply /tenants/a.yaml -', 'perSecond: 1')).toMatchObject({ code: 0 });
  expect(tenants.get('a')).toEqual({ perSecond: 1 });
  expect(await run('config status')).toMatchObject({
    code: 1,
    out: expect.stringMatching(/bad\.yaml.*must be positive/),
  });
});
