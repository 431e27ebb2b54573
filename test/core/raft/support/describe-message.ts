import { decodeUtf8 } from '../../../../src/base/index.ts';
import { describeMembership, describePosition } from '../../../../src/core/raft/describe.ts';
import type { Entry, Message, VoteAnswer } from '../../../../src/core/raft/types.ts';

const shownBytesMax = 16;

function describeBytes(bytes: Uint8Array): string {
  if (bytes.length > shownBytesMax) return `${bytes.length} bytes`;
  return JSON.stringify(decodeUtf8(bytes));
}

export function describeEntry(entry: Entry): string {
  const at = describePosition(entry);
  switch (entry.kind) {
    case 'noop':
      return `${at} noop`;
    case 'command':
      return `${at} ${describeBytes(entry.bytes)}`;
    case 'membership':
      return `${at} membership ${describeMembership(entry.membership)}`;
  }
}

function describeVoteAnswer({ granted, doubt }: VoteAnswer): string {
  if (!granted) return 'refused';
  return doubt === null ? 'granted' : `granted in doubt of ${describePosition(doubt)}`;
}

export function describeMessage(m: Message): string {
  const head = `${m.kind} term=${m.term}`;
  switch (m.kind) {
    case 'preVoteRequest':
      return `${head} last=${describePosition(m.last)}`;
    case 'voteRequest':
      return `${head} last=${describePosition(m.last)}${m.transfer ? ' transfer' : ''}`;
    case 'preVoteReply':
    case 'voteReply':
      return `${head} ${describeVoteAnswer(m)}`;
    case 'appendRequest': {
      const entries = m.entries.map(describeEntry).join(', ');
      return `${head} previous=${describePosition(m.previous)} commit=${m.commit} [${entries}]`;
    }
    case 'appendReply':
      return `${head} matched=${m.matched}`;
    case 'appendRefusal':
      return `${head} previous=${m.previous} hint=${describePosition(m.hint)}`;
    case 'heartbeat':
      return `${head} commit=${m.commit} round=${m.round}`;
    case 'heartbeatReply':
      return `${head} round=${m.round}`;
    case 'readRequest':
      return `${head} n=${m.n}`;
    case 'readReply':
      return `${head} n=${m.n} index=${m.index ?? 'none'}`;
    case 'snapshot':
      return `${head} at=${describePosition(m.meta)}`;
    case 'timeoutNow':
      return `${head} last=${describePosition(m.last)}`;
    case 'lookFor':
      return `${head} memberIndex=${m.memberIndex}`;
    case 'removed':
      return `${head} at=${describePosition(m.membershipAt)}`;
  }
}
