// Feeds the etcd checkers a fixed log and wrong observations, to show that each rule can fail.
import { expect, test } from 'vitest';
import { EtcdChecker } from '../../sim/etcd/checker.ts';
import { utf8 } from '../../src/base/index.ts';
import { EtcdDriver, put, txn } from '../core/tree/etcd/support.ts';

const request = (beganMs, endedMs, body, answer, outcome = 'answered') => ({
  ...{ client: 'c', beganMs, endedMs, request: body, answer, outcome },
});
const putA = (value) => ({ kind: 'put', key: '/a', value, lease: 0n, prevKv: false });
const getA = { kind: 'range', key: '/a', rangeEnd: '', revision: 0, limit: 0, serializable: false };

/** Puts /a at 100 and 200 ms, grants lease 7 at 300 ms, and expires it at 2400 ms. */
function check(observe) {
  const driver = new EtcdDriver();
  const checker = new EtcdChecker();
  const apply = (atMs, command) => {
    const { reply, events, state } = driver.command(command);
    checker.onApplied(state.appliedIndex, atMs);
    checker.onReplayed({ index: state.appliedIndex, envelope: { command }, reply, events }, state);
    return reply;
  };
  apply(100, { kind: 'etcd', action: txn(put('/a', 'one')) });
  apply(200, { kind: 'etcd', action: txn(put('/a', 'two')) });
  const { outcome } = apply(300, {
    kind: 'etcd',
    action: { kind: 'grant', id: 7n, ttlSeconds: 2 },
  });
  apply(2400, { kind: 'expire', leases: [outcome.lease], term: 1 });
  checker.records.requests.push(
    request(90, 110, putA('one'), 'put@2 was -'),
    request(190, 210, putA('two'), '', 'unknown'),
    request(290, 310, { kind: 'leaseGrant', id: 7n, ttl: 2 }, 'done@3'),
  );
  checker.records.leases.push(lease('grant', 290, 2));
  observe(checker.records);
  try {
    checker.finish({ fastestRate: 1, aheadMs: 0 });
    return 'clean';
  } catch (error) {
    return error.checker ?? error;
  }
}

const lease = (kind, beganMs, ttl) => ({ kind, id: 7n, beganMs, endedMs: beganMs + 20, ttl });

test('a read must reflect every write that was applied before it began, unless it is serializable', () => {
  const read = (beganMs, body) =>
    check(({ requests }) =>
      requests.push(request(beganMs, 260, body, 'range@2 [/a=one(c2 m2 v1 l0)] of 1')),
    );
  expect(read(150, getA)).toBe('clean');
  expect(read(250, getA)).toBe('etcdLinearizable');
  expect(read(250, { ...getA, serializable: true })).toBe('clean');
});

test('an acknowledged write must be in the log, and a failed one must not', () => {
  const lost = request(90, 110, putA('lost'), 'put@2 was -');
  expect(check(({ requests }) => requests.push(lost))).toBe('etcdLinearizable');
  expect(check(({ requests }) => Object.assign(requests[1], { outcome: 'failed' }))).toBe(
    'etcdOutcome',
  );
});

test.each([
  ['renewed in time', lease('keepAlive', 350, 2), 'clean'],
  ['expired before a renewed TTL', lease('keepAlive', 1000, 2), 'etcdLease'],
  ['alive after its end', lease('timeToLive', 2500, 0), 'etcdLease'],
  ['reported as gone within its TTL', lease('keepAlive', 1000, null), 'etcdLease'],
  ['reported as gone after its TTL', lease('keepAlive', 2300, null), 'clean'],
])('a lease that is %s', (_, record, result) => {
  expect(check(({ leases }) => leases.push(record))).toBe(result);
});

const kv = (value, modRevision) => ({
  ...{ key: '/a', value: utf8(value), createRevision: 2, modRevision },
  ...{ version: modRevision - 1, lease: 0n },
});
const first = { type: 'PUT', kv: kv('one', 2), prevKv: null };
const second = { type: 'PUT', kv: kv('two', 3), prevKv: first.kv };
const respond = (revision, ...events) => ({ header: { revision }, events });

test.each([
  ['all events and progress', [respond(2, first), respond(3, second), respond(3)], 'clean'],
  ['a gap', [respond(3, second)], 'etcdWatch'],
  ['a repeated event', [respond(2, first), respond(3, first, second)], 'etcdWatch'],
  ['no previous value', [respond(3, first, { ...second, prevKv: null })], 'etcdWatch'],
  ['a false compaction', [{ ...respond(0), canceled: true, compactRevision: 3 }], 'etcdWatch'],
  ['progress before an event', [respond(2, first), respond(3)], 'etcdProgress'],
  ['progress below its start', [respond(1)], 'etcdProgress'],
])('a watch that receives %s', (_, responses, result) => {
  const watch = { key: '/a', rangeEnd: '', startRevision: 2, prevKv: true, filters: [] };
  const received = responses.map((response) => ({ atMs: 500, response }));
  expect(check(({ watches }) => watches.push({ ...watch, responses: received }))).toBe(result);
});
