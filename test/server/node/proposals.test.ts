import { expect, test, vi } from 'vitest';
import { bootNumber, ClusterError, Ring, revision, term, utf8 } from '../../../src/base/index.ts';
import { Proposals } from '../../../src/server/node/writes/proposals.ts';

const unknown = new ClusterError('ERR_OUTCOME_UNKNOWN', 'unknown');
const none = new ClusterError('ERR_NO_LEADER', 'none');
const errorFor = (sent: boolean) => (sent ? unknown : none);
const applied = { kind: 'applied', revision: revision(1) } as const;

const add = (proposals: Proposals, text: string, waiter, deadlineMs: number, orderGroup = null) =>
  proposals.add({
    bytes: utf8(text),
    waiter,
    proposedAtMs: 0,
    deadlineMs,
    reservedQuotaBytes: 0,
    orderGroup,
    priority: 'normal',
    isSlowToApply: false,
  });

class ProposalsHarness {
  readonly proposals: Proposals;
  /** The outcomes that each waiter received, by sequence number. */
  readonly outcomes = new Map<number, string[]>();

  constructor(countMax = 100, bytesMax = 1_000_000) {
    this.proposals = new Proposals({ countMax, bytesMax }, bootNumber(1));
  }

  readonly overdue = new Set<number>();

  add(deadlineMs = 5000, bytes = 10): number {
    const n = this.proposals.nextSequenceNumber;
    const reported: string[] = [];
    this.outcomes.set(n, reported);
    add(
      this.proposals,
      String(n).padEnd(bytes),
      {
        onApplied: ({ kind }) => reported.push(kind),
        onFailed: ({ code }) => reported.push(code),
        isOverdue: () => this.overdue.has(n),
      },
      deadlineMs,
    );
    return n;
  }

  /** Takes a batch and returns the sequence numbers of its commands. */
  take(inTerm: number, bytesMax = 1_000_000): { batch: number; numbers: number[] } {
    const { batch, commands } = this.proposals.takeBatch(term(inTerm), bytesMax);
    return { batch, numbers: commands.map((bytes) => Number(new TextDecoder().decode(bytes))) };
  }

  all(): string {
    return [...this.outcomes].map(([n, reported]) => `${n}:${reported.join('+')}`).join(' ');
  }
}

test('takes all unsent commands as one batch, in order and only once', () => {
  const harness = new ProposalsHarness();
  for (let i = 0; i < 3; i++) harness.add();
  expect(harness.take(1).numbers).toEqual([1, 2, 3]);
  expect(harness.proposals.hasUnsent).toBe(false);
  harness.add();
  expect(harness.take(1).numbers).toEqual([4]);
});

test('a batch respects the size limit but always has at least one command', () => {
  const harness = new ProposalsHarness();
  for (const bytes of [500, 30, 30, 30]) harness.add(5000, bytes);
  expect(harness.take(1, 70).numbers).toEqual([1]);
  expect(harness.take(1, 70).numbers).toEqual([2, 3]);
  expect(harness.take(1, 70).numbers).toEqual([4]);
});

test('fails an overdue command instead of sending it, also after its leader has lost it', () => {
  const harness = new ProposalsHarness();
  for (let i = 0; i < 3; i++) harness.add();
  harness.overdue.add(2);
  expect(harness.take(1).numbers).toEqual([1, 3]);
  harness.overdue.add(1).add(3);
  expect(harness.take(1).numbers).toEqual([]);
  expect(harness.all()).toBe('1: 2:ERR_TIMEOUT 3:');
  harness.proposals.onApplied(1, applied);
  harness.proposals.onTermApplied(term(2));
  expect(harness.take(2).numbers).toEqual([]);
  expect(harness.all()).toBe('1:applied 2:ERR_TIMEOUT 3:ERR_TIMEOUT');
  expect(harness.proposals).toMatchObject({ size: 0, hasUnsent: false, unsentBytes: 0 });
});

test('an overdue command does not overtake others', () => {
  const proposals = new Proposals({ countMax: 10, bytesMax: 1000 }, bootNumber(1));
  for (const isOverdue of [true, false]) {
    const waiter = { onApplied() {}, onFailed() {}, isOverdue: () => isOverdue };
    add(proposals, String(isOverdue), waiter, 5000, 'unordered');
  }
  expect(proposals.takeSmallBatch(term(1)).commands).toEqual([utf8('false')]);
});

test('N2: a completed waiter is never called again', () => {
  const harness = new ProposalsHarness();
  harness.add();
  const { batch } = harness.take(1);
  harness.proposals.onApplied(1, applied);
  harness.proposals.onApplied(1, applied);
  harness.proposals.onTermApplied(term(2));
  harness.proposals.requeueBatch(batch);
  harness.proposals.failBatch(batch, none);
  harness.proposals.failSent(unknown);
  harness.proposals.expire(9999, errorFor);
  harness.proposals.failAll(errorFor);
  expect(harness.all()).toBe('1:applied');
  expect(harness.proposals.size).toBe(0);
});

test('an entry of a later term requeues commands of earlier terms under the same numbers', () => {
  const harness = new ProposalsHarness();
  harness.add();
  harness.add();
  harness.take(3);
  harness.add();
  harness.proposals.onTermApplied(term(3));
  expect(harness.take(3).numbers).toEqual([3]);
  harness.proposals.onTermApplied(term(4));
  expect(harness.take(4).numbers).toEqual([1, 2, 3]);
  harness.proposals.onApplied(2, applied);
  harness.proposals.onTermApplied(term(4));
  expect(harness.proposals.hasUnsent).toBe(false);
  expect(harness.all()).toBe('1: 2:applied 3:');
});

test('requeues a rejected batch ahead of later commands, and ignores a duplicate rejection', () => {
  const harness = new ProposalsHarness();
  harness.add();
  const { batch } = harness.take(1);
  harness.add();
  harness.proposals.requeueBatch(batch);
  harness.proposals.requeueBatch(batch);
  // No batch has the number 0, which marks unsent commands.
  harness.proposals.requeueBatch(0);
  harness.proposals.failBatch(0, none);
  expect(harness.take(1).numbers).toEqual([1, 2]);
  harness.proposals.requeueBatch(batch);
  expect(harness.proposals.hasUnsent).toBe(false);
});

test('failing a batch notifies only its own waiters', () => {
  const harness = new ProposalsHarness();
  harness.add();
  const { batch } = harness.take(1);
  harness.add();
  harness.take(1);
  harness.proposals.failBatch(batch, none);
  expect(harness.all()).toBe('1:ERR_NO_LEADER 2:');
});

test('a timeout has an unknown outcome for a sent command, and no effect for an unsent or requeued one', () => {
  const harness = new ProposalsHarness();
  harness.add(100);
  harness.add(100);
  harness.proposals.requeueBatch(harness.take(1).batch);
  harness.take(1, 10);
  harness.add(200);
  harness.proposals.expire(99, errorFor);
  expect(harness.all()).toBe('1: 2: 3:');
  harness.proposals.expire(100, errorFor);
  expect(harness.all()).toBe('1:ERR_OUTCOME_UNKNOWN 2:ERR_NO_LEADER 3:');
  expect(harness.take(2).numbers).toEqual([3]);
});

test('does not retain expired commands while there is no leader', () => {
  const harness = new ProposalsHarness(10);
  for (let round = 0; round < 100; round++) {
    for (let i = 0; i < 5; i++) harness.add(round + 1);
    harness.proposals.expire(round, errorFor);
    expect(harness.proposals.size).toBeLessThanOrEqual(10);
  }
  expect(harness.take(1).numbers.length).toBe(5);
});

test('a snapshot fails sent commands with an unknown outcome and keeps unsent ones', () => {
  const harness = new ProposalsHarness();
  harness.add();
  harness.take(1);
  harness.add();
  harness.proposals.failSent(unknown);
  expect(harness.all()).toBe('1:ERR_OUTCOME_UNKNOWN 2:');
  expect(harness.take(1).numbers).toEqual([2]);
});

test('rejecting a batch does not scan other pending batches', () => {
  const harness = new ProposalsHarness(1000);
  const batches = Array.from({ length: 1000 }, () => {
    harness.add();
    return harness.take(1).batch;
  });
  const lookups = vi.spyOn(Ring.prototype, 'at');
  for (const batch of batches) harness.proposals.requeueBatch(batch);
  const count = lookups.mock.calls.length;
  lookups.mockRestore();
  expect(count).toBeLessThan(10 * batches.length);
  expect(harness.take(1).numbers.length).toBe(1000);
});

test('N3: the queue is full at its command limit or byte limit, until a command completes', () => {
  const byCount = new ProposalsHarness(2);
  byCount.add();
  expect(byCount.proposals.isFull).toBe(false);
  byCount.add();
  expect(byCount.proposals.isFull).toBe(true);
  expect(() => byCount.add()).toThrow('N3');
  byCount.take(1);
  byCount.proposals.onApplied(1, applied);
  expect(byCount.proposals.isFull).toBe(false);

  const byBytes = new ProposalsHarness(100, 50);
  byBytes.add(100, 60);
  expect(byBytes.proposals.isFull).toBe(true);
  byBytes.proposals.expire(100, errorFor);
  expect(byBytes.proposals.isFull).toBe(false);
});

test('a command that is added from a failure callback stays pending', () => {
  const proposals = new Proposals({ countMax: 10, bytesMax: 1000 }, bootNumber(1));
  let calls = 0;
  const waiter = {
    onApplied: () => {},
    onFailed: () => {
      calls++;
      if (calls === 1) add(proposals, 'again', waiter, 1000);
    },
  };
  add(proposals, 'first', waiter, 100);
  proposals.expire(100, errorFor);
  expect(calls).toBe(1);
  expect(proposals.size).toBe(1);
});
