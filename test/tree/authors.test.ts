import { expect, test } from 'vitest';
import { leaseId, must, utf8 } from '../../src/base/index.ts';
import { path } from '../../src/paths/index.ts';
import {
  authorOf,
  type Command,
  digestText,
  fileAt,
  newestVersion,
  type Reply,
} from '../../src/tree/index.ts';
import { Driver } from './driver.ts';

const founded = (behaviourVersion = newestVersion): Driver => {
  const driver = new Driver();
  driver.found({}, {}, behaviourVersion);
  return driver;
};

/** What `name` is answered; `null`: the cluster asks itself. */
function ask(driver: Driver, name: string | null, command: Command, inSession?: number[]): Reply {
  const by = name === null ? null : authorOf(name, '10.0.0.7');
  driver.authorship = { by, wallSeconds: by === null ? 0 : 1_798_034_707 };
  const [session, seq] = inSession ?? [];
  if (session === undefined || seq === undefined) {
    return must(driver.command(command).reply, 'a command has a reply');
  }
  return driver.ask(command, session, seq);
}

const set = (at: string, lease = 0): Command => ({
  ...{ kind: 'set', path: path(at), body: utf8('x'), guard: -1, lease: leaseId(lease) },
});
const grant: Command = { kind: 'grant', lengthMs: 5000, window: 4 };
const revoke = (lease: number): Command => ({ kind: 'revoke', lease: leaseId(lease) });

function granted(driver: Driver, name: string): number {
  const reply = ask(driver, name, grant);
  if (reply.kind !== 'granted') throw new Error(`it was ${reply.kind}`);
  return reply.lease;
}

test('a file and each event say who it was, and when', () => {
  const driver = founded();
  ask(driver, 'deploy', set('/a'));
  const deploy = { by: { name: 'deploy', address: '10.0.0.7' }, wallSeconds: 1_798_034_707 };
  expect(fileAt(driver.state, path('/a'))).toMatchObject(deploy);
  expect(driver.state.lastEvent).toMatchObject({ kind: 'set', ...deploy });
  ask(driver, 'web', { kind: 'delete', path: path('/a'), guard: -1 });
  expect(driver.state.lastEvent).toMatchObject({ kind: 'delete', by: { name: 'web' } });
  ask(driver, null, set('/a'));
  expect(fileAt(driver.state, path('/a'))).toMatchObject({ by: null, wallSeconds: 0 });
});

test.each(['web', 'Deploy'])('a lease of another name is not there for %s', (other) => {
  const driver = founded();
  const lease = granted(driver, 'deploy');
  ask(driver, 'deploy', set('/of-deploy', lease), [lease, 1]);
  /** Answers to the same about `id`, which was never granted if it is 999. */
  const answersAbout = (id: number) =>
    [
      ask(driver, other, set('/a', id)),
      ask(driver, other, set('/of-deploy', id)),
      ask(driver, other, revoke(id)),
      // The answer that is kept there is for its owner alone.
      ask(driver, other, set('/a'), [id, 1]),
      ask(driver, other, set('/a'), [id, 2]),
    ].map((reply) => JSON.stringify({ ...reply, revision: 0 }).replaceAll(`${id}`, 'ID'));
  expect(answersAbout(lease)).toEqual(answersAbout(999));
  expect(answersAbout(999).join()).toMatch(/NO_LEASE.*NO_LEASE.*NO_LEASE.*SESSION_LOST.*SESSION/);
  expect(fileAt(driver.state, path('/a'))).toBeNull();
  expect(ask(driver, 'deploy', set('/a', lease), [lease, 2])).toMatchObject({ kind: 'applied' });
});

test.each(['deploy', 'operator', '', null])(
  'its owner, an operator or %s may use a lease',
  (name) => {
    const driver = founded();
    const lease = granted(driver, 'deploy');
    expect(ask(driver, name, set('/a', lease), [lease, 1])).toMatchObject({ kind: 'applied' });
    expect(ask(driver, name, revoke(lease))).toMatchObject({ kind: 'applied' });
    expect(fileAt(driver.state, path('/a'))).toBeNull();
  },
);

test('who counts in a file of another name leaves its lease alone', () => {
  const driver = founded();
  const lease = granted(driver, 'deploy');
  ask(driver, 'deploy', { ...set('/n', lease), body: utf8('1') } as Command);
  const count: Command = { kind: 'count', path: path('/n'), delta: 1, guard: -1 };
  expect(ask(driver, 'web', count)).toMatchObject({ kind: 'counted', value: 2 });
  expect(fileAt(driver.state, path('/n'))).toMatchObject({ lease });
});

test('by the rules of version 2 an author is unreadable, until the version is raised', () => {
  const driver = founded(2);
  ask(driver, null, set('/a'));
  expect(ask(driver, 'deploy', set('/a'))).toMatchObject({ code: 'ERR_BAD_ARGUMENT' });
  expect(driver.state.lastEvent).toMatchObject({ path: '/ctl/err', by: null });
  const { revision } = driver.state;
  const raise: Command = { kind: 'raiseVersion', behaviourVersion: 3 };
  expect(ask(driver, null, raise)).toEqual({ kind: 'applied', revision });
  expect(ask(driver, null, raise)).toEqual({ kind: 'applied', revision });
  expect(ask(driver, null, { ...raise, behaviourVersion: 2 })).toMatchObject({ kind: 'applied' });
  expect(driver.state.behaviourVersion).toBe(3);
  expect(ask(driver, 'deploy', set('/a'))).toMatchObject({ kind: 'applied' });
  expect(ask(driver, null, { ...raise, behaviourVersion: newestVersion + 1 })).toMatchObject({
    kind: 'refused',
  });
  const other = new Driver(driver.state);
  expect(digestText(other.state)).toBe(digestText(driver.state));
});
