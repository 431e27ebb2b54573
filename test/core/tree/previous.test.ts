// Every event carries its file's previous value, identically on all nodes.
import { expect, test } from 'vitest';
import { decodeUtf8, leaseId, utf8 } from '../../../src/base/index.ts';
import { path } from '../../../src/core/paths/index.ts';
import {
  createSnapshotDecoder,
  type Event,
  encodeSnapshot,
  formatStateDigest,
} from '../../../src/core/tree/index.ts';
import { Driver } from './driver.ts';

const describeEvents = (events: readonly Event[]) =>
  events.map(({ kind, path: at, previous }) => {
    const before = previous === null ? 'nothing' : `"${decodeUtf8(previous)}"`;
    return `${kind} ${at} was ${before}`;
  });

function bootstrapped(): Driver {
  const driver = new Driver();
  driver.found({ '/ctl/name': 'local' }, {}, 2);
  return driver;
}

test("an event has the file's previous value, or null if the file did not exist", () => {
  const driver = bootstrapped();
  expect(describeEvents(driver.set('/a', '1').events)).toEqual(['set /a was nothing']);
  expect(describeEvents(driver.set('/a', '').events)).toEqual(['set /a was "1"']);
  // An empty file is distinct from a missing one.
  expect(describeEvents(driver.delete('/a').events)).toEqual(['delete /a was ""']);
  expect(describeEvents(driver.delete('/a').events)).toEqual(['delete /a was nothing']);
  expect(describeEvents(driver.command({ kind: 'nop' }).events)).toEqual(['nop / was nothing']);
  const count = { kind: 'count', path: path('/n'), delta: 5, guard: -1 } as const;
  expect(describeEvents(driver.command(count).events)).toEqual(['set /n was nothing']);
  expect(describeEvents(driver.command(count).events)).toEqual(['set /n was "5"']);
  // A rejected command overwrites the previous reason in /ctl/err.
  driver.set('/n', 'x', 0);
  expect(describeEvents(driver.set('/n', 'x', 0).events)).toEqual([
    'set /ctl/err was "rev mismatch"',
  ]);
});

test('in a transaction, the previous value reflects earlier operations', () => {
  const driver = bootstrapped();
  driver.set('/a', '0');
  const set = (body: string) =>
    ({ kind: 'set', path: path('/a'), body: utf8(body), guard: -1 }) as const;
  const { events } = driver.command({
    kind: 'transaction',
    compares: [],
    ifTrue: [set('1'), { kind: 'delete', path: path('/a'), guard: -1 }, set('2')],
    ifFalse: [],
  });
  expect(describeEvents(events)).toEqual([
    'set /a was "0"',
    'delete /a was "1"',
    'set /a was nothing',
  ]);
});

test('files deleted with a lease report their previous values', () => {
  const driver = bootstrapped();
  const { reply } = driver.command({ kind: 'grant', lengthMs: 5000, window: 0 });
  if (reply?.kind !== 'granted') throw new TypeError('not granted');
  for (const at of ['/a', '/b']) {
    const body = utf8(at);
    driver.command({ kind: 'set', path: path(at), body, guard: -1, lease: reply.lease });
  }
  const { events } = driver.command({ kind: 'revoke', lease: leaseId(reply.lease) });
  expect(describeEvents(events)).toEqual(['delete /a was "/a"', 'delete /b was "/b"']);
});

test("the last event's previous value affects the snapshot but not the state digest", () => {
  const [one, other] = [bootstrapped(), bootstrapped()];
  one.set('/a', 'some');
  other.set('/a', 'else');
  one.set('/a', 'new');
  other.set('/a', 'new');
  // The file has the same value and revisions, so the states are equal.
  expect(formatStateDigest(one.state)).toBe(formatStateDigest(other.state));
  const whole = (driver: Driver) => Buffer.concat([...encodeSnapshot(driver.state)]);
  expect(whole(one).equals(whole(other))).toBe(false);
  const decoder = createSnapshotDecoder();
  decoder.push(whole(one));
  const loaded = new Driver(decoder.finish());
  expect(describeEvents([loaded.state.lastEvent as Event])).toEqual(['set /a was "some"']);
  expect(formatStateDigest(loaded.state)).toBe(formatStateDigest(other.state));
  expect(describeEvents(loaded.set('/a', 'x').events)).toEqual(['set /a was "new"']);
});
