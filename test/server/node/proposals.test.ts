import { expect, test, vi } from 'vitest';
import { bootNumber, ClusterError, Ring, revision, term, utf8 } from '../../../src/base/index.ts';
import { Proposals } from '../../../src/server/node/proposals.ts';

const unknown = new ClusterError('ERR_OUTCOME_UNKNOWN', 'unknown');
const none = new ClusterError('ERR_NO_LEADER', 'none');
const errorFor = (sent: boolean) => (sent ? unknown : none);
const applied = { kind: 'applied', revision: revision(1) } as const;

class Desk {
  readonly proposals: Proposals;
  /** The outcomes that each waiter received, by sequence number. */
  readonly told = new Map<number, string[]>();

  constructor(countMax = 100, bytesMax = 1_000_000) {
    this.proposals = new Proposals({ countMax, bytesMax }, bootNumber(1));
  }

  add(deadlineMs = 5000, bytes = 10): number {
    const n = this.proposals.nextN;
    const told: string[] = [];
    this.told.set(n, told);
    this.proposals.add(
      utf8(String(n).padEnd(bytes)),
      { applied: ({ kind }) => told.push(kind), failed: ({ code }) => told.push(code) },
      deadlineMs,
    );
    return n;
  }

  /** Takes a batch and returns the sequence numbers of its commands. */
  take(inTerm: number, bytesMax = 1_000_000): { batch: number; numbers: number[] } {
    const { batch, commands } = this.proposals.take(term(inTerm), bytesMax);
    return { batch, numbers: commands.map((bytes) => Number(new TextDecoder().decode(bytes))) };
  }

  all(): string {
    return [...this.told].map(([n, told]) => `${n}:${told.join('+')}`).join(' ');
  }
}

test('takes all unsent commands as one batch, in order and only once', () => {
  const desk = new Desk();
  for (let i = 0; i < 3; i++) desk.add();
  expect(desk.take(1).numbers).toEqual([1, 2, 3]);
  expect(desk.proposals.hasUnsent).toBe(false);
  desk.add();
  expect(desk.take(1).numbers).toEqual([4]);
});

test('a batch respects the size limit but always has at least one command', () => {
  const desk = new Desk();
  for (const bytes of [500, 30, 30, 30]) desk.add(5000, bytes);
  expect(desk.take(1, 70).numbers).toEqual([1]);
  expect(desk.take(1, 70).numbers).toEqual([2, 3]);
  expect(desk.take(1, 70).numbers).toEqual([4]);
});

test('N2: a completed waiter is never called again', () => {
  const desk = new Desk();
  desk.add();
  const { batch } = desk.take(1);
  desk.proposals.applied(1, applied);
  desk.proposals.applied(1, applied);
  desk.proposals.termApplied(term(2));
  desk.proposals.refused(batch);
  desk.proposals.failBatch(batch, none);
  desk.proposals.jumped(unknown);
  desk.proposals.expire(9999, errorFor);
  desk.proposals.failAll(errorFor);
  expect(desk.all()).toBe('1:applied');
  expect(desk.proposals.size).toBe(0);
});

test('an entry of a later term requeues commands of earlier terms under the same numbers', () => {
  const desk = new Desk();
  desk.add();
  desk.add();
  desk.take(3);
  desk.add();
  desk.proposals.termApplied(term(3));
  expect(desk.take(3).numbers).toEqual([3]);
  desk.proposals.termApplied(term(4));
  expect(desk.take(4).numbers).toEqual([1, 2, 3]);
  desk.proposals.applied(2, applied);
  desk.proposals.termApplied(term(4));
  expect(desk.proposals.hasUnsent).toBe(false);
  expect(desk.all()).toBe('1: 2:applied 3:');
});

test('requeues a rejected batch ahead of later commands, and ignores a duplicate rejection', () => {
  const desk = new Desk();
  desk.add();
  const { batch } = desk.take(1);
  desk.add();
  desk.proposals.refused(batch);
  desk.proposals.refused(batch);
  // No batch has the number 0, which marks unsent commands.
  desk.proposals.refused(0);
  desk.proposals.failBatch(0, none);
  expect(desk.take(1).numbers).toEqual([1, 2]);
  desk.proposals.refused(batch);
  expect(desk.proposals.hasUnsent).toBe(false);
});

test('failing a batch notifies only its own waiters', () => {
  const desk = new Desk();
  desk.add();
  const { batch } = desk.take(1);
  desk.add();
  desk.take(1);
  desk.proposals.failBatch(batch, none);
  expect(desk.all()).toBe('1:ERR_NO_LEADER 2:');
});

test('a timeout has an unknown outcome for a sent command, and no effect for an unsent or requeued one', () => {
  const desk = new Desk();
  desk.add(100);
  desk.add(100);
  desk.proposals.refused(desk.take(1).batch);
  desk.take(1, 10);
  desk.add(200);
  desk.proposals.expire(99, errorFor);
  expect(desk.all()).toBe('1: 2: 3:');
  desk.proposals.expire(100, errorFor);
  expect(desk.all()).toBe('1:ERR_OUTCOME_UNKNOWN 2:ERR_NO_LEADER 3:');
  expect(desk.take(2).numbers).toEqual([3]);
});

test('does not retain expired commands while there is no leader', () => {
  const desk = new Desk(10);
  for (let round = 0; round < 100; round++) {
    for (let i = 0; i < 5; i++) desk.add(round + 1);
    desk.proposals.expire(round, errorFor);
    expect(desk.proposals.size).toBeLessThanOrEqual(10);
  }
  expect(desk.take(1).numbers.length).toBe(5);
});

test('a snapshot fails sent commands with an unknown outcome and keeps unsent ones', () => {
  const desk = new Desk();
  desk.add();
  desk.take(1);
  desk.add();
  desk.proposals.jumped(unknown);
  expect(desk.all()).toBe('1:ERR_OUTCOME_UNKNOWN 2:');
  expect(desk.take(1).numbers).toEqual([2]);
});

test('rejecting a batch does not scan other pending batches', () => {
  const desk = new Desk(1000);
  const batches = Array.from({ length: 1000 }, () => {
    desk.add();
    return desk.take(1).batch;
  });
  const looks = vi.spyOn(Ring.prototype, 'at');
  for (const batch of batches) desk.proposals.refused(batch);
  const count = looks.mock.calls.length;
  looks.mockRestore();
  expect(count).toBeLessThan(10 * batches.length);
  expect(desk.take(1).numbers.length).toBe(1000);
});

test('N3: is full by count or by bytes until a command completes', () => {
  const byCount = new Desk(2);
  byCount.add();
  expect(byCount.proposals.full).toBe(false);
  byCount.add();
  expect(byCount.proposals.full).toBe(true);
  expect(() => byCount.add()).toThrow('N3');
  byCount.take(1);
  byCount.proposals.applied(1, applied);
  expect(byCount.proposals.full).toBe(false);

  const byBytes = new Desk(100, 50);
  byBytes.add(100, 60);
  expect(byBytes.proposals.full).toBe(true);
  byBytes.proposals.expire(100, errorFor);
  expect(byBytes.proposals.full).toBe(false);
});

test('a command that is added from a failure callback stays pending', () => {
  const proposals = new Proposals({ countMax: 10, bytesMax: 1000 }, bootNumber(1));
  let calls = 0;
  const waiter = {
    applied: () => {},
    failed: () => {
      calls++;
      if (calls === 1) proposals.add(utf8('again'), waiter, 1000);
    },
  };
  proposals.add(utf8('first'), waiter, 100);
  proposals.expire(100, errorFor);
  expect(calls).toBe(1);
  expect(proposals.size).toBe(1);
});
