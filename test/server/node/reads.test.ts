import { expect, test } from 'vitest';
import { ClusterError, logIndex, noIndex } from '../../../src/base/index.ts';
import { emptyTree } from '../../../src/core/tree/index.ts';
import { Reads } from '../../../src/server/node/reads/reads.ts';

const late = new ClusterError('ERR_NO_LEADER', 'no quorum');
const view = emptyTree();

class ReadsHarness {
  readonly reads = new Reads();
  readonly outcomes: string[] = [];

  add(name: string, deadlineMs = 5000): void {
    const onReady = () => this.outcomes.push(name);
    this.reads.add(
      { onReady, onFailed: ({ code }) => this.outcomes.push(`${name} ${code}`) },
      deadlineMs,
    );
  }

  applied(index: number): string[] {
    this.reads.onApplied(logIndex(index), view);
    return this.outcomes.splice(0);
  }
}

test('queued reads share one barrier, and a later read never joins an earlier barrier', () => {
  const harness = new ReadsHarness();
  harness.add('a');
  harness.add('b');
  const first = harness.reads.startBarrier();
  harness.add('c');
  harness.reads.onBarrierResult(first, logIndex(5));
  expect(harness.applied(5)).toEqual(['a', 'b']);
  expect(harness.reads.needsBarrier).toBe(true);
  const second = harness.reads.startBarrier();
  expect(second).not.toBe(first);
  harness.reads.onBarrierResult(first, logIndex(1));
  expect(harness.applied(9)).toEqual([]);
  harness.reads.onBarrierResult(second, logIndex(9));
  expect(harness.applied(9)).toEqual(['c']);
});

test('a read completes once the index of its barrier is applied, and not before', () => {
  const harness = new ReadsHarness();
  harness.add('a');
  harness.reads.onBarrierResult(harness.reads.startBarrier(), logIndex(5));
  expect(harness.applied(4)).toEqual([]);
  expect(harness.applied(5)).toEqual(['a']);
  expect(harness.applied(6)).toEqual([]);
});

test('barriers that are confirmed out of order complete in index order', () => {
  const harness = new ReadsHarness();
  const rounds = ['a', 'b', 'c'].map((name) => {
    harness.add(name);
    return harness.reads.startBarrier();
  });
  const [a = 0, b = 0, c = 0] = rounds;
  harness.reads.onBarrierResult(c, logIndex(7));
  harness.reads.onBarrierResult(a, logIndex(3));
  harness.reads.onBarrierResult(b, logIndex(5));
  expect(harness.applied(4)).toEqual(['a']);
  expect(harness.applied(7)).toEqual(['b', 'c']);
});

test('a failed barrier is retried under a new reference', () => {
  const harness = new ReadsHarness();
  harness.add('a');
  const first = harness.reads.startBarrier();
  harness.reads.onBarrierResult(first, null);
  expect(harness.reads.needsBarrier).toBe(true);
  const second = harness.reads.startBarrier();
  harness.reads.onBarrierResult(first, noIndex);
  expect(harness.applied(9)).toEqual([]);
  harness.reads.onBarrierResult(second, logIndex(9));
  expect(harness.applied(9)).toEqual(['a']);
});

test('reads time out once in every stage', () => {
  const harness = new ReadsHarness();
  harness.add('granted', 100);
  harness.reads.onBarrierResult(harness.reads.startBarrier(), logIndex(50));
  harness.add('asked', 100);
  const ref = harness.reads.startBarrier();
  harness.add('waiting', 100);
  harness.add('in time', 200);
  harness.reads.expire(100, () => late);
  expect(harness.outcomes.splice(0).sort()).toEqual([
    'asked ERR_NO_LEADER',
    'granted ERR_NO_LEADER',
    'waiting ERR_NO_LEADER',
  ]);
  harness.reads.onBarrierResult(ref, logIndex(1));
  expect(harness.applied(99)).toEqual([]);
});

test('requeued reads time out even if their deadlines are out of order', () => {
  const harness = new ReadsHarness();
  harness.add('first', 100);
  const first = harness.reads.startBarrier();
  harness.add('second', 200);
  const second = harness.reads.startBarrier();
  harness.reads.onBarrierResult(first, null);
  // The later deadline is now ahead of the earlier one in the queue.
  harness.reads.onBarrierResult(second, null);
  harness.reads.expire(100, () => late);
  expect(harness.outcomes).toEqual(['first ERR_NO_LEADER']);
});

test('a read that is added from a callback waits for a new barrier', () => {
  const reads = new Reads();
  let answers = 0;
  const waiter = {
    onReady: () => {
      answers++;
      if (answers === 1) reads.add(waiter, 5000);
    },
    onFailed: () => {},
  };
  reads.add(waiter, 5000);
  reads.onBarrierResult(reads.startBarrier(), logIndex(1));
  reads.onApplied(logIndex(1), view);
  expect(answers).toBe(1);
  expect(reads.needsBarrier).toBe(true);
});
