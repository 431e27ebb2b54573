import { expect, test } from 'vitest';
import { leaseId, must, utf8 } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import {
  type Command,
  fileAt,
  formatStateDigest,
  internAuthor,
  newestVersion,
  type Reply,
} from '../../../src/core/tree/index.ts';
import { Driver } from './driver.ts';

const bootstrapped = (behaviourVersion = newestVersion): Driver => {
  const driver = new Driver();
  driver.found({}, {}, behaviourVersion);
  return driver;
};

/**
 * Applies a command as client `name`, or as the cluster itself if `name` is `null`, and returns the
 * reply.
 */
function sendAs(
  driver: Driver,
  name: string | null,
  command: Command,
  inSession?: number[],
): Reply {
  const by = name === null ? null : internAuthor(name, '10.0.0.7');
  driver.authorship = { by, wallSeconds: by === null ? 0 : 1_798_034_707 };
  const [session, seq] = inSession ?? [];
  if (session === undefined || seq === undefined) {
    return must(driver.command(command).reply, 'a command must have a reply');
  }
  return driver.ask(command, session, seq);
}

const set = (at: string, lease = 0): Command => ({
  ...{ kind: 'set', path: path(at), body: utf8('x'), guard: -1, lease: leaseId(lease) },
});
const grant: Command = { kind: 'grant', lengthMs: 5000, window: 4 };
const revoke = (lease: number): Command => ({ kind: 'revoke', lease: leaseId(lease) });

function granted(driver: Driver, name: string): number {
  const reply = sendAs(driver, name, grant);
  if (reply.kind !== 'granted') throw new Error(`expected a granted reply, got ${reply.kind}`);
  return reply.lease;
}

test('files and events record their author and time', () => {
  const driver = bootstrapped();
  sendAs(driver, 'deploy', set('/a'));
  const deploy = { by: { name: 'deploy', address: '10.0.0.7' }, wallSeconds: 1_798_034_707 };
  expect(fileAt(driver.state, path('/a'))).toMatchObject(deploy);
  expect(driver.state.lastEvent).toMatchObject({ kind: 'set', ...deploy });
  sendAs(driver, 'web', { kind: 'delete', path: path('/a'), guard: -1 });
  expect(driver.state.lastEvent).toMatchObject({ kind: 'delete', by: { name: 'web' } });
  sendAs(driver, null, set('/a'));
  expect(fileAt(driver.state, path('/a'))).toMatchObject({ by: null, wallSeconds: 0 });
});

test.each(['web', 'Deploy'])("another client's lease appears not to exist to %s", (other) => {
  const driver = bootstrapped();
  const lease = granted(driver, 'deploy');
  sendAs(driver, 'deploy', set('/of-deploy', lease), [lease, 1]);
  /** Returns the replies to a fixed set of requests for lease `id`. Lease 999 was never granted. */
  const repliesFor = (id: number) =>
    [
      sendAs(driver, other, set('/a', id)),
      sendAs(driver, other, set('/of-deploy', id)),
      sendAs(driver, other, revoke(id)),
      // Only the owner may receive the reply cached under this number.
      sendAs(driver, other, set('/a'), [id, 1]),
      sendAs(driver, other, set('/a'), [id, 2]),
    ].map((reply) => JSON.stringify({ ...reply, revision: 0 }).replaceAll(`${id}`, 'ID'));
  expect(repliesFor(lease)).toEqual(repliesFor(999));
  expect(repliesFor(999).join()).toMatch(/NO_LEASE.*NO_LEASE.*NO_LEASE.*SESSION_LOST.*SESSION/);
  expect(fileAt(driver.state, path('/a'))).toBeNull();
  expect(sendAs(driver, 'deploy', set('/a', lease), [lease, 2])).toMatchObject({ kind: 'applied' });
});

test.each(['deploy', 'operator', '', null])(
  'allows the owner, operators and unnamed authors to use a lease: %s',
  (name) => {
    const driver = bootstrapped();
    const lease = granted(driver, 'deploy');
    expect(sendAs(driver, name, set('/a', lease), [lease, 1])).toMatchObject({ kind: 'applied' });
    expect(sendAs(driver, name, revoke(lease))).toMatchObject({ kind: 'applied' });
    expect(fileAt(driver.state, path('/a'))).toBeNull();
  },
);

test("incrementing another client's counter keeps its lease", () => {
  const driver = bootstrapped();
  const lease = granted(driver, 'deploy');
  sendAs(driver, 'deploy', { ...set('/n', lease), body: utf8('1') } as Command);
  const count: Command = { kind: 'count', path: path('/n'), delta: 1, guard: -1 };
  expect(sendAs(driver, 'web', count)).toMatchObject({ kind: 'counted', value: 2 });
  expect(fileAt(driver.state, path('/n'))).toMatchObject({ lease });
});

test('behaviour version 2 rejects a command with an author until the version is raised', () => {
  const driver = bootstrapped(2);
  sendAs(driver, null, set('/a'));
  expect(sendAs(driver, 'deploy', set('/a'))).toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
  expect(driver.state.lastEvent).toMatchObject({ path: '/ctl/err', by: null });
  const { revision } = driver.state;
  const raise: Command = { kind: 'raiseVersion', behaviourVersion: 3 };
  expect(sendAs(driver, null, raise)).toEqual({ kind: 'applied', revision });
  expect(sendAs(driver, null, raise)).toEqual({ kind: 'applied', revision });
  expect(sendAs(driver, null, { ...raise, behaviourVersion: 2 })).toMatchObject({
    kind: 'applied',
  });
  expect(driver.state.behaviourVersion).toBe(3);
  expect(sendAs(driver, 'deploy', set('/a'))).toMatchObject({ kind: 'applied' });
  expect(sendAs(driver, null, { ...raise, behaviourVersion: newestVersion + 1 })).toMatchObject({
    kind: 'refused',
  });
  const other = new Driver(driver.state);
  expect(formatStateDigest(other.state)).toBe(formatStateDigest(driver.state));
});
