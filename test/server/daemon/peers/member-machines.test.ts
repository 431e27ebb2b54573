import { expect, test } from 'vitest';
import { MemberMachines } from '../../../../src/server/daemon/peers/member-machines.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { until } from '../../../support/until.ts';

test('contains this machine and those of the current members', async () => {
  const clock = new FakeClock();
  const machines = new MemberMachines(clock);
  const members = ['203.0.113.1:2380', '[2001:db8::1]:2380'];
  machines.start(() => members);
  await until(() => ['::ffff:203.0.113.1', '2001:db8::1', '::1', '127.0.0.2'].every(machines.has));
  members.shift();
  clock.pass(1000);
  expect(['203.0.113.1', '203.0.113.2', '', '2001:db8::1'].filter(machines.has)).toEqual([
    '2001:db8::1',
  ]);
});
