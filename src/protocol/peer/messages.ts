import type { Term } from '../../base/index.ts';
import type { Entry, Message, Position, VoteAnswer } from '../../core/raft/index.ts';
import {
  type BinaryCodec,
  flag,
  kind,
  logIndex,
  nested,
  oneOf,
  orNull,
  position,
  term,
  whole,
} from '../binary.ts';
import {
  decodeSnapshotMeta,
  encodedEntryLength,
  encodeSnapshotMeta,
  putEntry,
  readEntry,
} from '../entry.ts';
import type { Reader } from '../reader.ts';
import { type Writer, writeU32At } from '../writer.ts';

type Vote = { readonly term: Term } & VoteAnswer;

/**
 * The result is a u8: 0 for rejected, 1 for granted, or 2 for granted in doubt, followed by the
 * position in doubt.
 */
const voteReply = (number: number) => ({
  number,
  write(to: Writer, { term, granted, doubt }: Vote): void {
    to.u8(number);
    to.u64(term);
    to.u8(granted ? (doubt === null ? 1 : 2) : 0);
    if (doubt !== null) position.write(to, doubt);
  },
  read(from: Reader, kind: object): Vote {
    const entryTerm = term.read(from);
    const answer = from.u8();
    if (answer > 2) from.fail(`invalid vote result ${answer}`, from.offset - 1);
    const doubt = answer === 2 ? position.read(from) : null;
    return { ...kind, term: entryTerm, granted: answer > 0, doubt };
  },
});

/* These codecs are hand-written for speed, because they make up most peer traffic. */

type Append = Extract<Message, { kind: 'appendRequest' }>;
const appendRequest = {
  number: 5,
  write(to: Writer, { term, previous, commit, entries }: Append): void {
    let bytes = 0;
    for (const entry of entries) bytes += 4 + encodedEntryLength(entry);
    to.u8(5);
    to.u64(term);
    position.write(to, previous);
    to.u64(commit);
    to.u32(entries.length);
    let at = to.reserveAndAdvance(bytes);
    for (const entry of entries) {
      const length = encodedEntryLength(entry);
      writeU32At(to.bytes, at, length);
      putEntry(to.bytes, at + 4, entry);
      at += 4 + length;
    }
  },
  /** Checks that the entries are consecutive, so that Raft can rely on it. */
  read(from: Reader): Append {
    const entryTerm = term.read(from);
    const previous = position.read(from);
    const commit = logIndex.read(from);
    const count = from.checkItemCount(from.u32(), 36);
    const entries: Entry[] = [];
    let before: Position = previous;
    for (let i = 0; i < count; i++) {
      const { offset } = from;
      const entry = readEntry(from, from.u32());
      if (entry.index !== before.index + 1) {
        from.fail(`entry ${entry.index} follows ${before.index}`, offset);
      }
      if (entry.term < before.term || entry.term > entryTerm) {
        from.fail(
          `entry term ${entry.term} is not between ${before.term} and ${entryTerm}`,
          offset,
        );
      }
      entries.push(entry);
      before = entry;
    }
    return { kind: 'appendRequest', term: entryTerm, previous, commit, entries };
  },
};

const appendReply = {
  number: 6,
  write(to: Writer, { term, matched }: Extract<Message, { kind: 'appendReply' }>): void {
    to.u8(6);
    to.u64(term);
    to.u64(matched);
  },
  read: (from: Reader) =>
    ({ kind: 'appendReply', term: term.read(from), matched: logIndex.read(from) }) as const,
};

const heartbeat = {
  number: 8,
  write(to: Writer, message: Extract<Message, { kind: 'heartbeat' }>): void {
    to.u8(8);
    to.u64(message.term);
    to.u64(message.commit);
    to.u64(message.newest);
    to.u64(message.round);
  },
  read: (from: Reader) =>
    ({
      kind: 'heartbeat',
      term: term.read(from),
      commit: logIndex.read(from),
      newest: logIndex.read(from),
      round: from.u64(),
    }) as const,
};

/** The codec for Raft messages in a peer frame. */
export const message: BinaryCodec<Message> = oneOf({
  preVoteRequest: kind(1, { term, last: position, memberIndex: logIndex }),
  preVoteReply: voteReply(2),
  voteRequest: kind(3, { term, last: position, transfer: flag, memberIndex: logIndex }),
  voteReply: voteReply(4),
  appendRequest,
  appendReply,
  appendRefusal: kind(7, { term, previous: logIndex, hint: position }),
  heartbeat,
  heartbeatReply: kind(9, { term, round: whole }, (from) => ({
    kind: 'heartbeatReply',
    term: term.read(from),
    round: from.u64(),
  })),
  readRequest: kind(10, { term, n: whole }),
  readReply: kind(11, { term, n: whole, index: orNull(logIndex) }),
  snapshot: kind(12, { term, meta: nested(encodeSnapshotMeta, decodeSnapshotMeta) }),
  timeoutNow: kind(13, { term, last: position }),
  lookFor: kind(14, { term, memberIndex: logIndex }),
  removed: kind(15, { term, membershipAt: position }),
});
