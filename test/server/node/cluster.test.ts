import { expect, test } from 'vitest';
import { type ClusterError, revision } from '../../../src/base/index.ts';
import type { PeerFrame } from '../../../src/protocol/index.ts';
import { Cluster, idOf } from '../../support/cluster.ts';

const noController = { controller: null } as const;

test('a read without a quorum eventually fails with no effect', async () => {
  const cluster = await Cluster.of('AB', noController);
  cluster.board.cut(idOf('A'), idOf('B'));
  const read = cluster.read('A');
  await cluster.run(6000);
  expect(read).toMatchObject({ calls: 1, error: { code: 'ERR_NO_LEADER' } });
});

test('a forwarded write that is lost is resent and applied once', async () => {
  const cluster = await Cluster.of('ABC', noController);
  const leader = await cluster.newLeader();
  const follower = leader === 'C' ? 'B' : 'C';
  const isForward = (frame: PeerFrame) => frame.nodeMessages.some(({ kind }) => kind === 'forward');
  let lost = 0;
  cluster.board.rules.push((_from, _to, frame) => {
    if (!isForward(frame) || lost > 0) return null;
    lost++;
    return { copies: 0, delayRounds: 0 };
  });
  const first = cluster.set(follower, '/first', '1', 0);
  await cluster.run(10);
  // A later write overtakes the lost one.
  expect((await cluster.write(follower, '/second', '2', 0)).value?.kind).toBe('applied');
  expect(first.calls).toBe(0);
  await cluster.run(600);
  expect(lost).toBe(1);
  expect(first).toMatchObject({ calls: 1, value: { kind: 'applied' } });
  await cluster.run(2000);
  expect(cluster.body(leader, '/ctl/err')).toBe(null);
});

test('all writes of one loop iteration are forwarded in one message', async () => {
  const cluster = await Cluster.of('ABC', noController);
  cluster.board.recording = true;
  const outcomes = Array.from({ length: 100 }, (_, i) => cluster.set('B', `/n/${i}`, 'x'));
  await cluster.until(() => outcomes.every(({ calls }) => calls === 1), 'all writes complete');
  const forwards = cluster.board.sent.flatMap(({ frame }) =>
    frame.nodeMessages.filter(({ kind }) => kind === 'forward'),
  );
  expect(forwards.length).toBe(1);
});

test('a write fails with no effect if there is no leader, and with an unknown outcome if it was forwarded', async () => {
  const cluster = await Cluster.of('AB', noController);
  const [follower, leader] = cluster.leader() === 'A' ? ['B', 'A'] : ['A', 'B'];
  cluster.board.cut(idOf('A'), idOf('B'));
  const forwarded = cluster.set(follower ?? '', '/x', '1');
  await cluster.run(3000);
  const waiting = cluster.set(leader ?? '', '/y', '1');
  await cluster.run(6000);
  expect(forwarded).toMatchObject({ calls: 1, error: { code: 'ERR_OUTCOME_UNKNOWN' } });
  expect(waiting).toMatchObject({ calls: 1, error: { code: 'ERR_NO_LEADER' } });
});

test('stop fails every pending request exactly once', async () => {
  const cluster = await Cluster.of('AB', noController);
  cluster.board.cut(idOf('A'), idOf('B'));
  const [a] = [cluster.node('A')];
  const write = cluster.set('A', '/x', '1');
  const unsent = cluster.status('A').raft.role === 'leader';
  const read = cluster.read('A');
  const future: string[] = [];
  a.waitForRevision(revision(1000), {
    onReady: () => {},
    onFailed: ({ code }) => future.push(code),
  });
  const change = a.changeMembership({ kind: 'add', id: idOf('Z'), address: 'z:1' }, null);
  const changed = change.then(
    () => 'made',
    (error: { code: string }) => error.code,
  );
  await cluster.clock.quiet();
  await cluster.kill('A');
  expect(write.calls).toBe(1);
  expect(write.error?.code).toBe('ERR_OUTCOME_UNKNOWN');
  expect(unsent).toBe(true);
  expect(read).toMatchObject({ calls: 1, error: { code: 'ERR_STOPPED' } });
  expect(future).toEqual(['ERR_STOPPED']);
  expect(await changed).toBe('ERR_OUTCOME_UNKNOWN');
  // Later requests fail immediately.
  let late = '';
  a.propose({
    command: { kind: 'nop' },
    waiter: { onApplied: () => {}, onFailed: ({ code }) => (late = code) },
  });
  expect(late).toBe('ERR_STOPPED');
  await expect(a.transferLeadership(null)).rejects.toMatchObject({ code: 'ERR_STOPPED' });
  await a.stop();
});

test('a membership change that times out during a disk stall is never started', async () => {
  const cluster = await Cluster.found(noController);
  cluster.store('A').isStuck = true;
  const write = cluster.set('A', '/x', '1');
  await cluster.run(100);
  const add = { kind: 'add', id: idOf('Z'), address: 'z:1' } as const;
  const changed = cluster
    .node('A')
    .changeMembership(add, null)
    .then(
      () => null,
      (error: ClusterError) => error,
    );
  await cluster.run(6000);
  cluster.store('A').isStuck = false;
  await cluster.run(1000);
  expect(await changed).toMatchObject({ code: 'ERR_TIMEOUT', effect: 'none' });
  expect(cluster.learners()).toBe('');
  expect(write).toMatchObject({ calls: 1, error: { code: 'ERR_OUTCOME_UNKNOWN' } });
  expect(cluster.body('A', '/x')).toBe('1');
});

test('a follower rejects a membership change with the address of the leader', async () => {
  const cluster = await Cluster.of('AB', noController);
  const follower = cluster.leader() === 'A' ? 'B' : 'A';
  const promotion = cluster
    .node(follower)
    .changeMembership({ kind: 'promote', id: idOf('A') }, null);
  const error = promotion.catch((e: unknown) => e);
  await cluster.run(20);
  expect(await error).toMatchObject({
    code: 'ERR_NOT_LEADER',
    message: `${cluster.leader()}:8046`,
  });
});

test('a leadership transfer resolves when another node leads, and times out if none takes over', async () => {
  const cluster = await Cluster.of('ABC', noController);
  const leader = await cluster.newLeader();
  const handed = cluster.node(leader).transferLeadership(null);
  await cluster.run(100);
  await handed;
  expect(cluster.status(leader).raft.role).toBe('follower');

  const next = await cluster.newLeader(leader);
  const to = 'ABC'.replace(next, '').charAt(0);
  cluster.board.rules.push((_from, _to, { messages }) =>
    messages.some(({ kind }) => kind === 'timeoutNow') ? { copies: 0, delayRounds: 0 } : null,
  );
  const refused = cluster
    .node(next)
    .transferLeadership(idOf(to))
    .catch((e: unknown) => e);
  await cluster.run(1000);
  expect(await refused).toMatchObject({ code: 'ERR_TIMEOUT' });
  expect(cluster.status(next).raft.role).toBe('leader');
});

test('a restarted follower reports no age for its state until it has caught up', async () => {
  const cluster = await Cluster.of('ABC', noController);
  await cluster.kill('C');
  await cluster.write('A', '/missed', 'x');
  cluster.board.rules.push((_, to, { messages }) =>
    to === idOf('C') && messages.some(({ kind }) => kind === 'appendRequest')
      ? { copies: 0, delayRounds: 0 }
      : null,
  );
  const node = cluster.start('C');
  await cluster.until(() => cluster.status('C').raft.leader !== null, 'C hears from the leader');
  expect(node.stateAgeMs()).toBeNull();
  cluster.board.rules.length = 0;
  await cluster.converge();
  expect(node.stateAgeMs()).toBeLessThan(1000);
});
