// @slow
// The settings that turn safe defaults off survive an upgrade. test/server/daemon/security has the
// case of an address other than loopback.
import { existsSync, statSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { freeAddresses } from '../../firedrills/support/processes.ts';
import { RollingUpgrade } from './rolling-upgrade.ts';
import { Sandbox } from './support.ts';

const setUps = [
  ['without a secret', '', { DOOZERD_INSECURE: 'true' }],
  ['with anonymous readers', 'secret', { DOOZERD_ANONYMOUS_READ: 'true' }],
];

it.each(setUps)(
  'a cluster %s is upgraded and rolled back without a failed request',
  async (_, secret, step) => {
    const sandbox = new Sandbox();
    onTestFinished(() => sandbox.remove());
    const addresses = await freeAddresses(3);
    sandbox.env = { ...step, ...(secret && { DOOZER_RWSECRET: secret }) };
    const line = (i) =>
      `doozerd -l ${addresses[i]} -w false -timeout 600 --data-dir data-${i} --seed ${addresses}`;
    const upgrade = new RollingUpgrade(sandbox, addresses, line);
    for (const i of [0, 1, 2]) upgrade.start(i, 'released');
    await upgrade.run();
    for (const [i, address] of addresses.entries()) {
      const anonymous = await sandbox.client(address, '');
      expect((await anonymous.get('/upgrade/files/0')).text()).toBe('x');
      expect(statSync(sandbox.path(`data-${i}`)).mode & 0o777).toBe(0o700);
      expect(existsSync(sandbox.path(`data-${i}/needs-secret`))).toBe(secret !== '');
    }
  },
);
