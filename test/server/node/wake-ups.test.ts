// Counts the timers, messages and log writes of an idle cluster, and of one with a single writer.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { Raft } from '../../../src/core/raft/index.ts';
import { Cluster, idOf, pathOf } from '../../support/cluster.ts';

const listSent = (cluster: Cluster, to: string) =>
  cluster.board.sent.filter((sent) => sent.to === idOf(to)).flatMap(({ frame }) => frame.messages);

describe('an idle cluster', () => {
  test('wakes each node twelve times a second, and keeps its heartbeat interval', async () => {
    const cluster = await Cluster.of('ABC');
    const heartbeatsAtMs: number[] = [];
    cluster.board.rules.push((_, to, { messages }) => {
      if (to === idOf('B') && messages.some(({ kind }) => kind === 'heartbeat'))
        heartbeatsAtMs.push(cluster.clock.now());
      return null;
    });
    await cluster.clock.advance(3000);
    const after = vi.spyOn(cluster.clock, 'after');
    await cluster.clock.advance(1000);
    expect(after).toHaveBeenCalledTimes(3 * 12);
    const gapsMs = heartbeatsAtMs.slice(1).map((atMs, i) => atMs - heartbeatsAtMs[i]);
    expect(new Set(gapsMs)).toEqual(new Set([100]));
  });

  test.each([1010, 1035, 1060, 1085])(
    'expires a lease of %i ms within 100 ms',
    async (lengthMs) => {
      const cluster = await Cluster.found();
      cluster.propose('A', { kind: 'grant', lengthMs, window: 0 });
      await cluster.clock.advance(lengthMs - 1);
      expect(cluster.node('A').view().leases.size).toBe(1);
      await cluster.clock.advance(101);
      expect(cluster.node('A').view().leases.size).toBe(0);
    },
  );

  test('counts at most 50 ms too much silence on a follower', async () => {
    const cluster = await Cluster.of('AB');
    await cluster.clock.advance(1000);
    const step = vi.spyOn(Raft.prototype, 'step');
    onTestFinished(() => step.mockRestore());
    await cluster.clock.advance(200);
    cluster.isolate('A');
    await cluster.clock.advance(300);
    const inputs = step.mock.calls
      .filter((_, i) => step.mock.contexts[i].role === 'follower')
      .map(([input]) => input.kind);
    const tickCount = inputs
      .slice(inputs.lastIndexOf('message'))
      .filter((k) => k === 'tick').length;
    const [{ silentMs }] = cluster.status('B').peers;
    expect(Math.abs(10 * tickCount - silentMs)).toBeLessThanOrEqual(50);
  });

  test('does not count its sleep as a stall, but still detects one', async () => {
    const cluster = await Cluster.found();
    await cluster.clock.advance(1000);
    const before = cluster.status('A').leadingForMs;
    await cluster.clock.advance(1000);
    expect(cluster.status('A').leadingForMs - before).toBe(1000);
    await cluster.clock.stall(1000);
    expect(cluster.status('A').leadingForMs - before).toBeLessThanOrEqual(1100);
  });
});

describe('the leader', () => {
  async function write(cluster: Cluster, letter: string, count: number, gapMs = 0) {
    for (let i = 0; i < count; i++) {
      const command = { kind: 'set', path: pathOf('/a'), body: utf8(`${i}`), guard: -1 };
      const outcome = cluster.propose(letter, command);
      await cluster.clock.quiet();
      expect(outcome.value).not.toBeNull();
      if (gapMs > 0) await cluster.clock.advance(gapMs);
    }
  }

  async function startSeries(): Promise<Cluster> {
    const cluster = await Cluster.of('ABC');
    await write(cluster, 'A', 20);
    cluster.board.recording = true;
    return cluster;
  }

  const countLag = (cluster: Cluster) =>
    cluster.status('A').appliedIndex - cluster.status('B').appliedIndex;

  test('and its followers wake no more often for a write every 200 ms than when idle', async () => {
    const cluster = await Cluster.of('ABC');
    await cluster.clock.advance(3000);
    const step = vi.spyOn(Raft.prototype, 'step');
    onTestFinished(() => step.mockRestore());
    const after = vi.spyOn(cluster.clock, 'after');
    await write(cluster, 'A', 5, 200);
    await write(cluster, 'B', 5, 200);
    expect(after.mock.calls.filter(([ms]) => ms === 10)).toEqual([]);
    expect(step.mock.calls.filter(([{ kind }]) => kind === 'tick').length).toBeGreaterThan(300);
  });

  test.each([0, 30, 60, 90])(
    'delays a write during a transfer by at most two ticks (%i)',
    async (ms) => {
      const cluster = await Cluster.of('ABC');
      await cluster.clock.advance(3000 + ms);
      void cluster.node('A').transferLeadership(idOf('B'));
      const outcome = cluster.propose('C', {
        kind: 'set',
        path: pathOf('/a'),
        body: utf8(''),
        guard: -1,
      });
      await cluster.clock.advance(20);
      expect(cluster.node('B').isLeader()).toBe(true);
      expect(outcome.value).not.toBeNull();
    },
  );

  test('sends one message for each write of a series, and the last commit index after 3 ms', async () => {
    const cluster = await startSeries();
    const recordCommit = vi.fn(async () => {});
    cluster.store('B').log.recordCommit = recordCommit;
    await write(cluster, 'A', 10);
    expect(listSent(cluster, 'B')).toHaveLength(10);
    // Each save has recorded the commit of the previous entry.
    expect(recordCommit).not.toHaveBeenCalled();
    expect(countLag(cluster)).toBe(1);
    await cluster.clock.advance(3);
    expect(countLag(cluster)).toBe(0);
    expect(recordCommit.mock.calls).toEqual([[cluster.status('A').appliedIndex]]);
  });

  test('sends the commit index at once again when the writes have pauses', async () => {
    const cluster = await startSeries();
    await write(cluster, 'A', 3, 4);
    await write(cluster, 'A', 1);
    expect(countLag(cluster)).toBe(0);
  });

  test('does not delay a read or a write through a follower during a series', async () => {
    const cluster = await startSeries();
    const read = cluster.read('B');
    await cluster.clock.quiet();
    expect(read.value?.revision).toBe(cluster.status('A').revision);
    await write(cluster, 'A', 20);
    await write(cluster, 'B', 20);
  });
});
