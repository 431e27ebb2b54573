// @slow
// `doozer status` and `doozer finish-upgrade` with a replica of a real release.

import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { releases } from '../../../firedrills/support/released.ts';
import { newestVersion } from '../../../src/core/tree/index.ts';
import { Sandbox } from '../../released/support.ts';
import { eventually } from '../../support/until.ts';

const { version } = releases.findLast(({ behaviourVersion }) => behaviourVersion < newestVersion);

test('an upgrade waits for an older replica at the end of a chain', async () => {
  const sandbox = new Sandbox();
  onTestFinished(() => sandbox.remove());
  const [member, near, far] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const start = async (release: string, address: string, options: string) => {
    const node = sandbox.start(release, `doozerd -l ${address} -w false ${options}`);
    await sandbox.client(address);
    return node;
  };
  const doozer = (words: string, at = member) => sandbox.run('current', `doozer -a ${at} ${words}`);
  await (await start(version, member, '-data member')).stop();
  await start('current', member, '-data member');
  await start('current', near, `-data none -replica -a ${member}`);
  await start(version, far, `-data none -replica -a ${near}`);

  const reason = `the replica at ${far} runs the older release ${version}`;
  await eventually(async () => {
    const { out } = await doozer('status');
    expect(out.replace(/\s+/g, ' ')).toContain(reason);
    expect(out).not.toContain('doozer finish-upgrade');
  });
  for (const at of [member, near]) {
    const refused = { code: 2, out: '', err: expect.stringContaining(reason) };
    expect(await doozer('finish-upgrade', at)).toMatchObject(refused);
  }
  expect((await (await sandbox.client(member)).health()).upgradeWaits).toBe(true);

  expect(await doozer('finish-upgrade --force')).toMatchObject({ code: 0 });
  expect((await (await sandbox.client(member)).health()).upgradeWaits).toBe(false);
  expect(await doozer('finish-upgrade', `${member},${near}`)).toMatchObject({ code: 0 });
});
