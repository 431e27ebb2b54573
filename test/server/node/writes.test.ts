// Tests forwarded writes across a restart of the sender, and with a stalled leader.

import { expect, test } from 'vitest';
import {
  type BootNumber,
  bootNumber,
  limits,
  noTime,
  term,
  utf8,
} from '../../../src/base/index.ts';
import type { Input, RaftView } from '../../../src/core/raft/index.ts';
import { emptyTree } from '../../../src/core/tree/index.ts';
import type { NodeMessage } from '../../../src/protocol/index.ts';
import { Writes } from '../../../src/server/node/writes/writes.ts';
import { idOf, pathOf } from '../../support/cluster.ts';
import { componentsWith } from './support.ts';

const leader = idOf('L');
const follower = idOf('X');
const inTerm = term(5);

type Forward = Extract<NodeMessage, { kind: 'forward' }>;
type Propose = Extract<Input, { kind: 'propose' }>;

class WritesHarness {
  readonly boot: BootNumber;
  readonly sent: NodeMessage[] = [];
  readonly proposed: Propose[] = [];
  readonly outcomes: string[] = [];
  readonly raft = {
    term: inTerm,
    leader,
    membership: { addresses: new Map([leader, follower].map((id) => [id, 'x:1'])) },
    commitIndex: 0,
    step: (input: Input) => {
      if (input.kind === 'propose') this.proposed.push(input);
    },
  };
  readonly writes: Writes;

  constructor(id: typeof leader, boot: number, bootTerm = 1) {
    this.boot = bootNumber(boot);
    const parts = componentsWith({
      id,
      boot: this.boot,
      outbox: { add: (_: unknown, message: NodeMessage) => this.sent.push(message) },
      clusterTime: () => noTime,
      clock: { now: () => 0, after: () => {} },
      prng: { below: () => 0 },
      raft: this.raft,
      diskSpace: { isFull: false, refusesGrowth: false },
      applier: { state: emptyTree() },
      wallMs: null,
      expiryClock: { holdsWrites: false, prefixTime: (commands) => commands },
      createRequestId: () => this.proposed.length + 1,
      quota: {
        admit: () => 0,
        admitIfAmple: () => null,
        refresh: () => {},
        rejectsForwarded: () => false,
      },
      snapshotWriter: { isLogFull: false },
    });
    this.writes = new Writes(parts, term(bootTerm));
  }

  /** `inFlight` is the number of appended but uncommitted entries. */
  submit(role: RaftView['role'], inFlight = 0, nowMs = 0): void {
    Object.assign(this.raft, { role, lastPosition: { index: inFlight, term: inTerm } });
    this.writes.submit(nowMs);
  }

  /** Proposes a write and returns the message that forwarded it to the leader. */
  forward(text: string): Forward {
    this.writes.propose(
      {
        command: { kind: 'set', path: pathOf('/x'), body: utf8(text), guard: -1 },
        waiter: {
          onApplied: () => this.outcomes.push('applied'),
          onFailed: ({ code }) => this.outcomes.push(code),
        },
      },
      0,
    );
    this.submit('follower');
    const forward = this.sent.at(-1);
    if (forward?.kind !== 'forward') throw new Error('the write was not forwarded');
    return forward;
  }
}

test('the rejection of a batch from an earlier boot does not fail a batch of the current boot', () => {
  const before = new WritesHarness(follower, 1);
  const after = new WritesHarness(follower, 2);
  const lead = new WritesHarness(leader, 1);
  // The leader stalled while its peer restarted, so both forwards are handled in the same
  // iteration.
  const lost = before.forward('too much');
  const forward = after.forward('a little');
  lead.writes.onForward(follower, before.boot, lost);
  lead.writes.onForward(follower, after.boot, forward);
  lead.submit('leader');
  const [first, second] = lead.proposed;
  if (first === undefined || second === undefined)
    throw new Error('expected both batches to be proposed');
  const refused = { kind: 'refused', reason: 'overloaded', detail: '' } as const;
  lead.writes.onReceipt({ requestId: first.requestId, ...refused }, 0);
  lead.writes.onReceipt(
    {
      requestId: second.requestId,
      kind: 'appended',
      firstIndex: 7 as never,
      entryCount: 1,
      term: inTerm,
    },
    0,
  );
  const deliver = (messages: readonly NodeMessage[]): void => {
    for (const message of messages) {
      if (message.kind === 'forwardRefused')
        after.writes.onBatchRefused(message.batch, message.reason, 0);
    }
  };
  deliver(lead.sent.splice(0));
  after.submit('follower', 0, 1000);
  expect(after.sent, 'the appended write is not forwarded again').toEqual([forward]);
  expect(after.outcomes).toEqual([]);
  // Resending the batch does not fail it either.
  lead.writes.onForward(follower, after.boot, forward);
  lead.submit('leader');
  deliver(lead.sent.splice(0));
  expect(after.outcomes).toEqual([]);
  expect(lead.proposed.length).toBe(2);
});

test('a leader proposes a batch only for the term that it was forwarded in', () => {
  const forward = new WritesHarness(follower, 1).forward('x');
  const lead = new WritesHarness(leader, 1);
  lead.writes.onForward(follower, bootNumber(1), { ...forward, term: term(inTerm + 1) });
  lead.submit('leader');
  expect(lead.proposed).toMatchObject([{ onlyInTerm: inTerm + 1 }]);
});

// A rejection would make the sender forward the write again, although it may be in the log.
test.each([
  { name: 'of an earlier term', forwardTerm: inTerm - 1, bootTerm: 1 },
  { name: 'that its previous boot may have appended', forwardTerm: inTerm, bootTerm: inTerm },
])('a node neither proposes nor rejects a batch $name', ({ forwardTerm, bootTerm }) => {
  const forward = new WritesHarness(follower, 1).forward('x');
  const lead = new WritesHarness(leader, 2, bootTerm);
  lead.writes.onForward(follower, bootNumber(1), { ...forward, term: term(forwardTerm) });
  lead.submit('leader');
  expect(lead.proposed).toEqual([]);
  expect(lead.sent).toEqual([]);
});

test('batches forwarded to a stalled leader are resent with backoff, and its queue is bounded', () => {
  const before = new WritesHarness(follower, 1);
  before.forward('x'.repeat(1000));
  let nowMs = 0;
  for (; nowMs < 4900; nowMs += 50) before.writes.expireAndResend(nowMs, inTerm);
  expect(before.sent.length).toBe(4);

  const lead = new WritesHarness(leader, 1);
  const commands = [new Uint8Array(limits.appendBytesMax)];
  const max = limits.forwardedWriteBytesMax / limits.appendBytesMax;
  const forwards = Array.from({ length: max + 10 }, (_, i) => i + 1);
  const deliver = (batch: number): void => {
    lead.writes.onForward(follower, before.boot, {
      kind: 'forward',
      term: inTerm,
      batch,
      commands,
    });
  };
  for (const batch of forwards) deliver(batch);
  lead.submit('leader');
  expect(lead.proposed.length).toBe(max);
  // A dropped batch was never recorded, so it counts as new when it is resent.
  for (const batch of forwards) deliver(batch);
  lead.submit('leader');
  expect(lead.proposed.length).toBeLessThanOrEqual(forwards.length);
  deliver(max + 10);
  lead.submit('leader');
  expect(lead.proposed.length).toBe(max + 1);
});

test('a leader delays a batch for up to a tick while more commands are in flight than queued', () => {
  const asking = new WritesHarness(follower, 1);
  const lead = new WritesHarness(leader, 1);
  const deliver = (): void => lead.writes.onForward(follower, asking.boot, asking.forward('x'));
  deliver();
  lead.submit('leader', 0, 100);
  expect(lead.proposed.length).toBe(1);
  // Two commands are in flight and one is queued; then two are queued.
  deliver();
  lead.submit('leader', 2, 101);
  expect(lead.proposed.length).toBe(1);
  deliver();
  lead.submit('leader', 2, 102);
  expect(lead.proposed.length).toBe(3);
  // The commit never comes, so the queued command is appended anyway.
  deliver();
  lead.submit('leader', 4, 103);
  expect(lead.proposed.length).toBe(3);
  lead.submit('leader', 4, 102 + limits.tickMs);
  expect(lead.proposed.length).toBe(4);
});

test('a write that is offered to a busy leader at its deadline gets a definite outcome', () => {
  const { writes, sent } = new WritesHarness(follower, 1);
  const codes: string[] = [];
  const refuseAt = (ms: number) =>
    writes.onBatchRefused((sent.at(-1) as Forward).batch, 'overloaded', ms);
  const deadlineMs = limits.requestTimeoutMs;
  writes.propose(
    {
      command: { kind: 'nop' },
      waiter: { onApplied: () => {}, onFailed: ({ code }) => codes.push(code) },
    },
    0,
  );
  writes.submit(0);
  refuseAt(deadlineMs - 100);
  writes.submit(deadlineMs - 1);
  writes.expireAndResend(deadlineMs, inTerm);
  refuseAt(deadlineMs + 1);
  writes.expireAndResend(deadlineMs + 2, inTerm);
  expect(codes).toEqual(['ERR_OVERLOADED']);
});
