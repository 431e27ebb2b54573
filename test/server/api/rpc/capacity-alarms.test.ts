// @slow
import { expect, test } from 'vitest';
import { limits, nodeId } from '../../../../src/base/index.ts';
import { Alarms } from '../../../../src/core/health/index.ts';
import type { Host } from '../../../../src/io/interfaces/index.ts';
import { AlarmMonitor } from '../../../../src/server/api/rpc/index.ts';
import { Driver } from '../../../core/tree/driver.ts';
import { NativeConversation } from './support/native.ts';
import { quietHost } from './support/quiet-host.ts';

const mib = 1024 * 1024;

function setUp(hostFields: Partial<Host> = {}) {
  const driver = new Driver(undefined, false);
  driver.found({}, { leasesMax: 100 });
  const host = { ...quietHost(), alarms: new Alarms(), ...hostFields };
  const { node, clock } = new NativeConversation();
  const monitor = new AlarmMonitor({ node, clock, host });
  const check = (): string[] => {
    node.state = driver.state;
    monitor.updateAlarms();
    return host.alarms.active.map(({ name }) => name);
  };
  return { driver, host, check };
}

const grant = (driver: Driver, window: number) =>
  driver.command({ kind: 'grant', lengthMs: 5000, window });

function addMember(driver: Driver, n: number): void {
  const id = nodeId(`N${String.fromCharCode(65 + (n % 26), 65 + n / 26)}`.padEnd(16, 'A'));
  const { membership } = driver.state;
  driver.state = {
    ...driver.state,
    membership: {
      ...membership,
      learners: [...membership.learners, id],
      addresses: new Map([...membership.addresses, [id, `n${n}:1`]]),
    },
  };
}

const takeKey = (driver: Driver, n: number) =>
  driver.command({
    ...{ kind: 'takeKeys', space: `s${n}`, form: null, count: 1, random: 0 },
    ...{ start: null, skip: null, begin: null },
  });

test.each<[string, number, (driver: Driver, n: number) => unknown]>([
  ['leases', 100, (driver) => grant(driver, 0)],
  ['sessions', 100, (driver) => grant(driver, 256)],
  ['key-spaces', limits.keySpacesMax, takeKey],
  ['members', limits.membersMax, addMember],
  ['slots', limits.slotsMax, (driver, n) => driver.set(`/ctl/cal/${n}`, '')],
])('raises an alarm before and at the limit of %s', (name, max, add) => {
  const { driver, check } = setUp();
  const empty = driver.state;
  let count = 0;
  const fillTo = (target: number): string[] => {
    while (count < target) add(driver, count++);
    return check();
  };
  expect(fillTo(Math.ceil(0.8 * max) - 1)).toEqual([]);
  expect(fillTo(Math.ceil(0.8 * max))).toEqual([`${name}-low`]);
  expect(fillTo(max)).toEqual([`${name}-full`]);
  driver.state = empty;
  expect(check()).toEqual([]);
});

test('warns about routes only if services exist', () => {
  const { driver, check } = setUp();
  for (let n = 0; n < 0.8 * limits.routeHostsMax; n++) driver.set(`/route/h${n}`);
  expect(check()).toEqual([]);
  driver.set('/service/web/a');
  expect(check()).toEqual(['routes-low']);
});

test('counts the instances of many services over several checks', () => {
  const { driver, check } = setUp();
  const services = 800;
  for (let n = 0; n < services; n++) driver.set(`/service/s${n}/a`);
  // Writing this many files would take seconds.
  let { directories } = driver.state;
  for (const [path] of driver.state.directories.entries()) {
    if (!path.startsWith('/service/')) continue;
    directories = directories.withChildCount(path, (0.8 * limits.serviceFilesMax) / services);
  }
  driver.state = { ...driver.state, directories };
  expect([check(), check(), check(), check()]).toEqual([[], ...Array(3).fill(['instances-low'])]);
});

test.each([
  [79, 79, []],
  [80, 0, ['connections-low']],
  [0, 80, ['watches-low']],
  [0, 100, ['watches-full']],
])('with %i connections and %i watches of 100, raises %j', (connections, watches, names) => {
  const clientLoad = () => ({
    connections: { used: connections, max: 100 },
    watches: { used: watches, max: 100 },
  });
  expect(setUp({ clientLoad }).check()).toEqual(names);
});

test.each([
  [128, 1, []],
  [127, 1, ['disk-low']],
  [1001, 4000, []],
  [1000, 4000, ['disk-low']],
])('with %i MiB free and %i MiB of data, raises %j', (free, data, names) => {
  const diskUsage = () => ({ freeBytes: free * mib, dataBytes: data * mib });
  expect(setUp({ diskUsage }).check()).toEqual(names);
});
