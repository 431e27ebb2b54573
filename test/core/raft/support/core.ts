// Drives a single core by hand, for tests of one protocol rule.
import { expect } from 'vitest';
import type { Membership, NodeId } from '../../../../src/base/index.ts';
import { bootNumber, clusterTime, logIndex, term, utf8 } from '../../../../src/base/index.ts';
import type {
  Entry,
  Input,
  MembershipChange,
  Message,
  Output,
  Position,
  RaftOptions,
  RaftView,
} from '../../../../src/core/raft/index.ts';
import { Raft } from '../../../../src/core/raft/index.ts';
import { rejectUnknownOptions } from '../../../support/options.ts';
import { outputOf } from '../../../support/output.ts';
import {
  at,
  command,
  createMembership,
  createRaftOptions,
  createSnapshotMeta,
  id,
} from './cluster.ts';

/** Creates entries with these terms, starting at index `from`. */
export const createEntries = (terms: readonly number[], from = 1): Entry[] =>
  terms.map((it, i) => command(from + i, it, `${from + i}@${it}`));

export const append = (
  ofTerm: number,
  previous: Position,
  terms: readonly number[] = [],
  commit = 0,
): Message => ({
  kind: 'appendRequest',
  term: term(ofTerm),
  previous,
  commit: logIndex(commit),
  entries: createEntries(terms, previous.index + 1),
});

export const heartbeat = (ofTerm: number, commit = 0, round = 0): Message => ({
  kind: 'heartbeat',
  term: term(ofTerm),
  commit: logIndex(commit),
  newest: logIndex(commit),
  round,
});

export const appendReply = (ofTerm: number, matched: number): Message => ({
  kind: 'appendReply',
  term: term(ofTerm),
  matched: logIndex(matched),
});

export const heartbeatReply = (ofTerm: number, round = 0): Message => ({
  kind: 'heartbeatReply',
  term: term(ofTerm),
  round,
});

export const voteRequest = (
  kind: 'voteRequest' | 'preVoteRequest',
  ofTerm: number,
  last: Position,
  more: { readonly transfer?: boolean; readonly memberIndex?: number } = {},
): Message => {
  const memberIndex = logIndex(more.memberIndex ?? 0);
  return kind === 'voteRequest'
    ? { kind, term: term(ofTerm), last, transfer: more.transfer ?? false, memberIndex }
    : { kind, term: term(ofTerm), last, memberIndex };
};

type CoreSetup = {
  readonly voters?: readonly number[];
  readonly learners?: readonly number[];
  readonly membership?: Membership;
  /** Terms of the entries in the log. */
  readonly terms?: readonly number[];
  readonly term?: number;
  readonly votedFor?: number;
  readonly more?: Partial<RaftOptions>;
};

/** Node 1. By default, the voters are 1, 2 and 3. */
export class Core {
  readonly raft: Raft;

  constructor({ voters = [1, 2, 3], learners = [], terms = [], ...start }: CoreSetup = {}) {
    rejectUnknownOptions(start, ['membership', 'term', 'votedFor', 'more']);
    this.raft = new Raft(
      createRaftOptions(1, {
        snapshot: createSnapshotMeta(start.membership ?? createMembership(voters, learners)),
        entries: createEntries(terms),
        hardState: {
          term: term(start.term ?? terms.at(-1) ?? 0),
          votedFor: start.votedFor === undefined ? null : id(start.votedFor),
        },
        ...start.more,
      }),
    );
  }

  get view(): RaftView {
    return this.raft.view();
  }

  step(input: Input): void {
    this.raft.step(input);
  }

  receive(from: number, message: Message, boot = 1): void {
    this.step({ kind: 'message', from: id(from), boot: bootNumber(boot), message });
  }

  tick(times: number): void {
    for (let i = 0; i < times; i++) this.step({ kind: 'tick' });
  }

  propose(...commands: string[]): void {
    this.step({
      kind: 'propose',
      requestId: 1,
      commands: commands.map(utf8),
      time: clusterTime(0),
      onlyInTerm: null,
    });
  }

  change(change: MembershipChange, ifMembershipAt: Position | null = null): void {
    this.step({
      kind: 'changeMembership',
      requestId: 1,
      change,
      ifMembershipAt,
      time: clusterTime(0),
    });
  }

  /** Calls `take` once without reporting its output as persisted. */
  take(): Output {
    const output = this.raft.takeOutput();
    this.raft.checkInvariants();
    return output ?? outputOf();
  }

  persisted({ persist }: Output): void {
    if (persist !== null) this.step({ kind: 'persisted', through: persist.lastPosition });
  }

  /**
   * Runs one loop iteration: takes the output, reports it as persisted and applies the committed
   * entries.
   */
  iterate(): Output {
    const output = this.take();
    this.persisted(output);
    const last = output.committed.at(-1);
    if (last !== undefined) this.step({ kind: 'applied', through: last.index });
    return output;
  }

  /** Wins an election and returns the output of the first iteration as leader. */
  lead(): Output {
    for (let i = 0; i < 200 && this.view.role === 'follower'; i++) this.tick(1);
    this.iterate();
    for (const voter of [2, 3]) {
      const next = term(this.view.term + 1);
      if (this.view.role === 'preCandidate')
        this.receive(voter, { kind: 'preVoteReply', term: next, granted: true, doubt: null });
    }
    this.iterate();
    for (const voter of [2, 3]) {
      if (this.view.role === 'candidate')
        this.receive(voter, {
          kind: 'voteReply',
          term: this.view.term,
          granted: true,
          doubt: null,
        });
    }
    expect(this.view.role).toBe('leader');
    return this.iterate();
  }

  /** Becomes leader and commits the whole log with acknowledgements from `followers`. */
  establish(...followers: number[]): void {
    this.lead();
    for (const follower of followers)
      this.receive(follower, appendReply(this.view.term, this.view.lastPosition.index));
    this.iterate();
    this.iterate();
    expect(this.view.isEstablishedLeader).toBe(true);
  }
}

export type SentMessage = { readonly to: NodeId; readonly message: Message };

/** Filters the sent messages by kind. */
export function ofKind<K extends Message['kind']>(
  sent: readonly SentMessage[],
  kind: K,
): (Extract<Message, { kind: K }> & { readonly to: NodeId })[] {
  const matching = [];
  for (const { to, message } of sent) {
    if (message.kind === kind) matching.push({ ...(message as Extract<Message, { kind: K }>), to });
  }
  return matching;
}

export const allSent = (output: Output): SentMessage[] => [
  ...output.sendNow,
  ...output.sendAfterPersist,
];
export const zeroPosition = at(0, 0);
