// Tests lease expiry across elections, stalls and partitions.
import { describe, expect, test, vi } from 'vitest';
import { fileLeaseWindow, leaseId, term, utf8 } from '../../../src/base/index.ts';
import { fileAt } from '../../../src/core/tree/index.ts';
import { LeaderLeases, LeaseQueue } from '../../../src/server/node/leases/leases.ts';
import { Cluster, idOf, pathOf } from '../../support/cluster.ts';
import { componentsWith } from './support.ts';

const lengthMs = 3000;

/** Grants a lease through the given node and attaches one file to it. */
async function grant(cluster: Cluster, letter: string, at = '/mine'): Promise<number> {
  const granted = cluster.propose(letter, { kind: 'grant', lengthMs, window: 0 });
  await cluster.until(() => granted.calls > 0, 'a lease is granted');
  if (granted.value?.kind !== 'granted') throw new Error(`not granted: ${granted.error}`);
  const { lease } = granted.value;
  const put = cluster.propose(letter, {
    kind: 'set',
    path: pathOf(at),
    body: utf8('x'),
    guard: -1,
    lease,
  });
  await cluster.until(() => put.calls > 0, 'the file exists');
  return lease;
}

const fileExists = (cluster: Cluster, letter: string, at = '/mine'): boolean =>
  fileAt(cluster.node(letter).view(), pathOf(at)) !== null;

async function keepAlive(cluster: Cluster, letter: string, lease: number): Promise<number> {
  const kept = cluster.keepAlive(letter, [lease]);
  await cluster.until(() => kept.calls > 0, 'the keep-alive is answered');
  return kept.value?.[0] ?? -1;
}

describe('a lease', () => {
  test('expires on every node after its length, and not before', async () => {
    const cluster = await Cluster.of('ABC');
    await grant(cluster, 'B');
    await cluster.run(lengthMs - 200);
    expect(fileExists(cluster, 'A')).toBe(true);
    await cluster.until(() => !fileExists(cluster, 'C'), 'its file is gone', 1000);
    await cluster.converge();
    expect(cluster.node('B').view().leases.size).toBe(0);
  });

  test('stays alive while keep-alives arrive through any node', async () => {
    const cluster = await Cluster.of('ABC');
    const lease = await grant(cluster, 'A');
    for (const letter of ['A', 'B', 'C', 'B']) {
      await cluster.run(lengthMs - 500);
      expect(await keepAlive(cluster, letter, lease)).toBeGreaterThan(lengthMs - 200);
    }
    await cluster.until(
      () => !fileExists(cluster, 'A'),
      'it expires when the keep-alives stop',
      lengthMs + 500,
    );
    expect(await keepAlive(cluster, 'B', lease)).toBe(0);
  });

  test('is not renewed by a query', async () => {
    const cluster = await Cluster.of('ABC');
    const lease = await grant(cluster, 'A');
    await cluster.run(lengthMs / 2);
    const renewal = cluster.keepAlive('C', [lease, 999], false);
    await cluster.until(() => renewal.calls > 0, 'the query is answered');
    expect(renewal.value?.[0]).toBeLessThan(lengthMs / 2 + 100);
    expect(renewal.value?.[1]).toBe(0);
    await cluster.until(() => !fileExists(cluster, 'A'), 'it expires anyway', lengthMs / 2 + 500);
  });

  test('gets its full length again under a new leader', async () => {
    const cluster = await Cluster.of('ABC');
    const lease = await grant(cluster, 'B');
    await cluster.run(lengthMs - 300);
    await cluster.kill('A');
    const next = await cluster.newLeader('A');
    await cluster.run(lengthMs - 500);
    expect(fileExists(cluster, next)).toBe(true);
    const other = next === 'B' ? 'C' : 'B';
    expect(await keepAlive(cluster, other, lease)).toBeGreaterThan(lengthMs - 200);
    await cluster.until(() => !fileExists(cluster, next), 'it expires', lengthMs + 500);
  });

  test('that is meant for a single file expires early if the file is never written', async () => {
    const cluster = await Cluster.found();
    const day = { kind: 'grant', lengthMs: 86_400_000 } as const;
    const granted = cluster.propose('A', { ...day, window: fileLeaseWindow });
    const other = cluster.propose('A', { ...day, window: 0 });
    await cluster.until(() => granted.calls + other.calls === 2, 'both are granted');
    const { leases } = cluster.node('A').view();
    expect(leases.size).toBe(2);
    // Its client may still be about to write the file.
    await cluster.run(10_000);
    expect(cluster.node('A').view().leases.size).toBe(2);
    const isOver = () => cluster.node('A').view().leases.size === 1;
    await cluster.until(isOver, 'the unused lease expires', 60_000);
  });

  test('cannot be renewed by a leader that may be deposed', async () => {
    const cluster = await Cluster.of('ABC');
    const lease = await grant(cluster, 'B');
    cluster.isolate('A');
    const renewal = cluster.keepAlive('A', [lease]);
    const next = await cluster.newLeader('A');
    await cluster.until(() => renewal.calls > 0, 'the old leader gives up');
    expect(renewal.error?.code).toBe('ERR_NO_LEADER');
    await cluster.until(() => !fileExists(cluster, next), 'it expires on the majority side', 9000);
  });

  test('is reported as gone as soon as its expiry is proposed', async () => {
    const cluster = await Cluster.found({ controller: null });
    const lease = await grant(cluster, 'A');
    const node = cluster.node('A');
    const propose = node.propose.bind(node);
    let isExpiryInFlight = false;
    node.propose = (write) => {
      if (write.command.kind === 'expire') isExpiryInFlight = true;
      else propose(write);
    };
    await cluster.until(() => isExpiryInFlight, 'the expiry is proposed');
    expect(await keepAlive(cluster, 'A', lease)).toBe(0);
    expect(fileExists(cluster, 'A')).toBe(true);
  });

  test('does not have its expiry proposed by a former leader', async () => {
    const cluster = await Cluster.of('AB', { controller: null });
    const lease = await grant(cluster, 'A');
    const propose = vi.spyOn(cluster.node('A'), 'propose');
    void cluster.node('A').transferLeadership(idOf('B'));
    await cluster.run(lengthMs / 2);
    expect(await keepAlive(cluster, 'B', lease)).toBeGreaterThan(lengthMs - 200);
    await cluster.run(lengthMs - 500);
    expect(cluster.leader()).toBe('B');
    expect(propose.mock.calls.map(([{ command }]) => command.kind)).not.toContain('expire');
  });

  test('is extended by the time its leader stalls', async () => {
    const cluster = await Cluster.found();
    await grant(cluster, 'A');
    await cluster.run(1000);
    // The leader's ticker is late by far more than the lease's length.
    await cluster.clock.stall(3 * lengthMs);
    expect(fileExists(cluster, 'A')).toBe(true);
    await cluster.until(() => !fileExists(cluster, 'A'), 'it expires on time', lengthMs);
  });

  test('expires together with a thousand others, in several batched entries @slow', async () => {
    const cluster = await Cluster.of('ABC');
    const granted = Array.from({ length: 1000 }, () =>
      cluster.propose('A', { kind: 'grant', lengthMs, window: 0 }),
    );
    await cluster.until(() => granted.every(({ calls }) => calls > 0), 'all are granted');
    const puts = granted.map(({ value }, i) => {
      if (value?.kind !== 'granted') throw new Error('granted');
      const { lease } = value;
      const path = pathOf(`/many/${i}`);
      return cluster.propose('A', { kind: 'set', path, body: utf8(''), guard: -1, lease });
    });
    await cluster.until(() => puts.every(({ calls }) => calls > 0), 'all have a file');
    const before = cluster.status('A').raft.lastPosition.index;
    await cluster.until(
      () => cluster.node('A').view().leases.size === 0,
      'all expire',
      lengthMs + 1000,
    );
    const entries = cluster.status('A').raft.lastPosition.index - before;
    expect(entries).toBeGreaterThanOrEqual(4);
    expect(entries).toBeLessThan(100);
  });
});

test('a keep-alive fails early if there is no leader', async () => {
  const cluster = await Cluster.of('ABC');
  const lease = await grant(cluster, 'B');
  await cluster.kill('A');
  await cluster.kill('C');
  const renewal = cluster.keepAlive('B', [lease]);
  // Failing early lets the client try another node.
  await cluster.until(() => renewal.calls > 0, 'the keep-alive fails', 2000);
  expect(renewal.error?.code).toBe('ERR_NO_LEADER');
});

test('a keep-alive that waits for a leader survives 3 s without one', async () => {
  const cluster = await Cluster.of('ABC');
  const lease = await grant(cluster, 'B');
  await cluster.kill('A');
  await cluster.kill('C');
  const renewal = cluster.keepAlive('B', [lease], true, true);
  await cluster.run(3100);
  expect(renewal.calls).toBe(0);
  cluster.start('C');
  await cluster.until(() => renewal.calls > 0, 'the keep-alive is answered');
  expect(renewal.value?.[0]).toBeGreaterThan(lengthMs - 200);
});

describe('with a slow read barrier on the leader', () => {
  /** Delays each read barrier of the node by `ms`, as a slow disk does. */
  function slowDown(cluster: Cluster, letter: string, ms: number): void {
    const node = cluster.node(letter);
    const read = node.read.bind(node);
    node.read = (waiter) => void cluster.clock.after(ms, () => read(waiter));
  }

  test('a follower waits for the response to a keep-alive', async () => {
    const cluster = await Cluster.of('ABC');
    const lease = await grant(cluster, 'B');
    slowDown(cluster, 'A', 1500);
    expect(await keepAlive(cluster, 'B', lease)).toBeGreaterThan(lengthMs - 2);
  });

  test('a leader that hands over meanwhile forwards the keep-alive to its successor', async () => {
    const cluster = await Cluster.of('ABC');
    const lease = await grant(cluster, 'A');
    slowDown(cluster, 'A', 300);
    void cluster.node('A').transferLeadership(idOf('B'));
    expect(await keepAlive(cluster, 'A', lease)).toBeGreaterThan(lengthMs - 200);
    expect(cluster.leader()).toBe('B');
  });

  test('a keep-alive that arrived in time prevents its lease from expiring', async () => {
    const cluster = await Cluster.found();
    const lease = await grant(cluster, 'A');
    slowDown(cluster, 'A', 900);
    await cluster.run(lengthMs - 500);
    expect(await keepAlive(cluster, 'A', lease)).toBeGreaterThan(lengthMs - 2);
  });
});

test('thousands of leases that expire together are not checked repeatedly', () => {
  const all = Array.from({ length: 5000 }, (_, i) => ({
    id: leaseId(i + 1),
    lengthMs: 1000,
    deadline: null,
    files: new Map(),
  }));
  let [nowMs, lookups, ended] = [0, 0, 0];
  const later = [];
  const get = (key) => {
    lookups++;
    return all[Number(key.slice(1)) - 1];
  };
  const parts = {
    clock: { soon: (then) => later.push(then) },
    applier: {
      state: {
        etcd: null,
        leases: { get, entries: () => all.map((lease) => ['', lease]).values() },
      },
    },
    leadingTerm: term(2),
    awakeMs: () => nowMs,
    clusterTime: () => nowMs,
    timing: {},
    // The log is stalled, so no proposal completes.
    owner: { propose: ({ command }) => (ended += command.leases.length) },
  };
  const leases = new LeaderLeases(componentsWith(parts as never));
  leases.onLeadershipEstablished(term(2));
  // A new leader yields instead of queueing all leases at once.
  expect(later).toHaveLength(1);
  for (const then of later) then();
  for (nowMs = 2000; nowMs < 4000; nowMs += 50) leases.proposeExpiriesAndDeadlines();
  expect(ended).toBeGreaterThan(0);
  expect(lookups).toBeLessThan(all.length);
});

describe('LeaseQueue', () => {
  test('returns each lease once, soon after it expires', () => {
    const queue = new LeaseQueue(1000);
    queue.add(leaseId(1), 1500);
    queue.add(leaseId(2), 900);
    queue.add(leaseId(3), 90_000);
    expect(queue.takeDue(1049)).toEqual([2]);
    expect(queue.takeDue(1499)).toEqual([]);
    expect(queue.takeDue(1560)).toEqual([1]);
    // A large clock jump.
    expect(queue.takeDue(10_000_000)).toEqual([3]);
    queue.add(leaseId(4), 5);
    expect(queue.takeDue(10_000_100)).toEqual([4]);
  });

  test('returns a day-long lease after a minute, since it may have been revoked', () => {
    const queue = new LeaseQueue(0);
    queue.add(leaseId(1), 86_400_000);
    expect(queue.takeDue(59_000)).toEqual([]);
    expect(queue.takeDue(61_000)).toEqual([1]);
  });
});
