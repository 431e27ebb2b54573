// The guarantees for retried requests and leases: S1, S2 and T4.
import { describe, expect, test } from 'vitest';
import { fileLeaseWindow, leaseId, must, term, utf8 } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import {
  authorsVersion,
  type Command,
  createSnapshotDecoder,
  encodeSnapshot,
  fileAt,
  formatStateDigest,
} from '../../../src/core/tree/index.ts';
import { Driver } from './driver.ts';

const set = (at: string, body = 'x', lease = 0): Command => ({
  kind: 'set',
  path: path(at),
  body: utf8(body),
  guard: -1,
  ...(lease > 0 && { lease: leaseId(lease) }),
});

function bootstrapped(): Driver {
  const driver = new Driver();
  driver.found({ '/ctl/name': 'local' }, {}, 2);
  return driver;
}

/** @returns the lease's id. */
function grant(driver: Driver, window = 0, lengthMs = 5000): number {
  const { reply } = driver.command({ kind: 'grant', lengthMs, window });
  if (reply?.kind !== 'granted') throw new TypeError(`not granted: ${reply?.kind}`);
  return reply.lease;
}

const reloadFromSnapshot = (driver: Driver): Driver => {
  const decoder = createSnapshotDecoder();
  for (const chunk of encodeSnapshot(driver.state)) decoder.push(chunk);
  return new Driver(decoder.finish());
};

describe('a session', () => {
  test('takes no revision when it is granted', () => {
    const driver = bootstrapped();
    const before = driver.state.revision;
    grant(driver, 4);
    expect(driver.state.revision).toBe(before);
  });

  test('runs a retried request once and returns the same reply each time', () => {
    const driver = bootstrapped();
    const session = grant(driver, 4);
    const count: Command = { kind: 'count', path: path('/n'), delta: 5, guard: -1 };
    const first = driver.ask(count, session, 1);
    expect(first).toMatchObject({ kind: 'counted', value: 5 });
    expect(driver.ask(count, session, 1)).toEqual(first);
    expect(driver.ask(count, session, 2)).toMatchObject({ value: 10 });
    // The same holds on a node that started from a snapshot.
    const other = reloadFromSnapshot(driver);
    expect(other.ask(count, session, 1)).toEqual(first);
    expect(formatStateDigest(other.state)).toBe(formatStateDigest(reloadFromSnapshot(other).state));
  });

  test('returns the cached refusal even if the retry would succeed', () => {
    const driver = bootstrapped();
    const session = grant(driver, 4);
    driver.set('/a', 'there');
    const absent: Command = { kind: 'set', path: path('/a'), body: utf8('y'), guard: 0 };
    const refused = driver.ask(absent, session, 1);
    expect(refused).toMatchObject({ kind: 'refused', code: 'ERR_REV_MISMATCH' });
    driver.delete('/a');
    expect(driver.ask(absent, session, 1)).toEqual(refused);
    expect(fileAt(driver.state, path('/a'))).toBeNull();
  });

  test('never runs a request that is acknowledged or beyond the window', () => {
    const driver = bootstrapped();
    const session = grant(driver, 2);
    driver.ask(set('/a', '1'), session, 1);
    driver.ask(set('/a', '2'), session, 2, 2);
    const late = driver.ask(set('/a', '1'), session, 1);
    expect(late).toMatchObject({ kind: 'refused', code: 'ERR_REQUEST_NUMBER' });
    expect(driver.ask(set('/a', '4'), session, 4, 2)).toMatchObject({ code: 'ERR_REQUEST_NUMBER' });
    expect(driver.ask(set('/a', '3'), session, 3, 4)).toMatchObject({ code: 'ERR_REQUEST_NUMBER' });
    expect(fileAt(driver.state, path('/a'))?.body).toEqual(utf8('2'));
    expect(driver.ask(set('/a', '3'), session, 3, 2)).toMatchObject({ kind: 'applied' });
  });

  test('accepts requests in any order', () => {
    const driver = bootstrapped();
    const session = grant(driver, 4);
    const third = driver.ask(set('/c'), session, 3);
    const first = driver.ask(set('/a'), session, 1);
    expect(driver.ask(set('/c'), session, 3)).toEqual(third);
    expect(driver.ask(set('/a'), session, 1)).toEqual(first);
  });

  test('runs no requests if it has ended or never existed', () => {
    const driver = bootstrapped();
    const session = grant(driver, 4);
    driver.command({ kind: 'revoke', lease: leaseId(session) });
    const { revision } = driver.state;
    const lost = { kind: 'refused', code: 'ERR_SESSION_LOST', revision };
    expect(driver.ask(set('/a'), session, 1)).toMatchObject(lost);
    expect(driver.ask(set('/a'), 99, 1)).toMatchObject(lost);
    // A plain lease cannot be used as a session.
    expect(driver.ask(set('/a'), grant(driver), 1)).toMatchObject(lost);
  });

  test('can revoke itself', () => {
    const driver = bootstrapped();
    const session = grant(driver, 4);
    driver.ask(set('/mine', 'x', session), session, 1);
    const end: Command = { kind: 'revoke', lease: leaseId(session) };
    expect(driver.ask(end, session, 2)).toMatchObject({ kind: 'applied' });
    expect(fileAt(driver.state, path('/mine'))).toBeNull();
    expect(driver.ask(end, session, 2)).toMatchObject({ code: 'ERR_SESSION_LOST' });
  });

  test('is rejected under behaviour version 1', () => {
    const driver = new Driver();
    driver.found({}, {}, 1);
    const { reply } = driver.command({ kind: 'grant', lengthMs: 5000, window: 4 });
    expect(reply).toMatchObject({ kind: 'refused', code: 'ERR_UNKNOWN_VERB' });
    expect(driver.ask(set('/a'), 1, 1)).toMatchObject({ code: 'ERR_UNKNOWN_VERB' });
  });

  test('rejects a whole transaction whose reads would exceed the reply cache limit', () => {
    const driver = new Driver();
    driver.found({}, { sessionReplyBytesMax: 10 }, 2);
    const session = grant(driver, 4);
    driver.set('/six', '123456');
    const read: Command = {
      kind: 'transaction',
      compares: [],
      ifTrue: [
        { kind: 'get', path: path('/six') },
        { kind: 'set', path: path('/done'), body: utf8(''), guard: -1 },
      ],
      ifFalse: [],
    };
    expect(driver.ask(read, session, 1)).toMatchObject({ kind: 'decided' });
    driver.delete('/done');
    expect(driver.ask(read, session, 2)).toMatchObject({ code: 'ERR_OVERLOADED' });
    expect(fileAt(driver.state, path('/done'))).toBeNull();
    expect(driver.ask(read, session, 3, 3)).toMatchObject({ kind: 'decided' });
  });
});

describe('a lease', () => {
  test('deletes its files when revoked, in walk order, one revision each', () => {
    const driver = bootstrapped();
    const lease = grant(driver);
    for (const at of ['/b', '/a/2', '/a/1']) driver.command(set(at, 'x', lease));
    driver.set('/stays');
    const { events } = driver.command({ kind: 'revoke', lease: leaseId(lease) });
    expect(events.map(({ kind, path: at }) => `${kind} ${at}`)).toEqual([
      'delete /a/1',
      'delete /a/2',
      'delete /b',
    ]);
    expect(fileAt(driver.state, path('/stays'))).not.toBeNull();
  });

  test('releases a file that is rewritten without it or with another lease', () => {
    const driver = bootstrapped();
    const [one, other] = [grant(driver), grant(driver)];
    driver.command(set('/a', 'x', one));
    driver.command(set('/b', 'x', one));
    driver.set('/a');
    driver.command(set('/b', 'x', other));
    expect(driver.command({ kind: 'revoke', lease: leaseId(one) }).events).toEqual([]);
    expect(
      reloadFromSnapshot(driver).command({ kind: 'revoke', lease: leaseId(other) }).events,
    ).toHaveLength(1);
  });

  test('that was granted for just one file ends when the file is deleted, moved to another lease or rewritten without a lease', () => {
    const driver = new Driver();
    driver.found({}, {}, authorsVersion);
    const mine = () => grant(driver, fileLeaseWindow);
    driver.command(set('/a', 'x', mine()));
    driver.command(set('/b', 'x', mine()));
    driver.command(set('/c', 'x', mine()));
    driver.delete('/a');
    driver.set('/b');
    expect(driver.state.leases.size).toBe(1);
    const next = mine();
    driver.command(set('/c', 'y', next));
    expect([...driver.state.leases.entries()].map(([, { id }]) => id)).toEqual([next]);
    // A rename within a transaction keeps the lease.
    const [compares, ifFalse] = [[], []];
    const moved = driver.command({
      kind: 'transaction',
      compares,
      ifTrue: [
        { kind: 'delete', path: path('/c'), guard: -1 },
        { kind: 'set', path: path('/d'), body: utf8('y'), guard: -1, lease: leaseId(next) },
      ],
      ifFalse,
    });
    expect(moved.reply).toMatchObject({ succeeded: true });
    expect(driver.command({ kind: 'revoke', lease: leaseId(next) }).events).toHaveLength(1);
    expect(driver.state.leases.size).toBe(0);
  });

  test('outlives its files, unless it was granted for just one file under behaviour version 3 or later', () => {
    const driver = new Driver();
    driver.found({}, {}, authorsVersion);
    const used = grant(driver, fileLeaseWindow);
    driver.ask(set('/a', 'x', used), used, 1);
    driver.command(set('/b', 'x', grant(driver)));
    driver.delete('/a');
    driver.delete('/b');
    expect(driver.state.leases.size).toBe(2);
    const old = bootstrapped();
    old.command(set('/a', 'x', grant(old, fileLeaseWindow)));
    old.delete('/a');
    expect(old.state.leases.size).toBe(1);
  });

  test('must exist when a file is attached to it', () => {
    const driver = bootstrapped();
    const { reply } = driver.command(set('/a', 'x', 77));
    expect(reply).toMatchObject({ kind: 'refused', code: 'ERR_NO_LEASE' });
    expect(fileAt(driver.state, path('/a'))).toBeNull();
  });

  test('can be expired only by the leader of the current term', () => {
    const driver = bootstrapped();
    const lease = grant(driver);
    driver.command(set('/a', 'x', lease));
    const leases = [leaseId(lease), leaseId(98)];
    const deposed = driver.command({ kind: 'expire', leases, term: term(2) });
    expect(deposed.reply).toMatchObject({ kind: 'refused' });
    expect(fileAt(driver.state, path('/a'))).not.toBeNull();
    const { events } = driver.command({ kind: 'expire', leases, term: term(1) });
    expect(events.map(({ path: at }) => at)).toEqual(['/a']);
  });

  test('is not expired by an entry that a deposed leader proposed and a later leader appended', () => {
    const driver = bootstrapped();
    const lease = grant(driver);
    driver.command(set('/a', 'x', lease));
    driver.term = term(2);
    const { reply } = driver.command({ kind: 'expire', leases: [leaseId(lease)], term: term(1) });
    expect(reply).toMatchObject({ kind: 'refused' });
    expect(fileAt(driver.state, path('/a'))).not.toBeNull();
  });

  test('is subject to the limits on length, lease count and file count', () => {
    const driver = new Driver();
    driver.found({}, { leaseFilesMax: 1, leasesMax: 1 }, 2);
    for (const lengthMs of [0, 999, 86_400_001]) {
      const { reply } = driver.command({ kind: 'grant', lengthMs, window: 0 });
      expect(reply).toMatchObject({ kind: 'refused', code: 'ERR_BAD_ARGUMENT' });
    }
    const lease = grant(driver, 0, 1000);
    expect(driver.command({ kind: 'grant', lengthMs: 1000, window: 0 }).reply).toMatchObject({
      code: 'ERR_OVERLOADED',
    });
    driver.command(set('/a', '1', lease));
    driver.command(set('/a', '2', lease));
    expect(driver.command(set('/b', '1', lease)).reply).toMatchObject({ code: 'ERR_TOO_LARGE' });
    expect(must(fileAt(driver.state, path('/a')), 'the file must exist').lease).toBe(lease);
  });
});
