// A request of a session takes effect once, however often it comes.
import { assert, type LeaseId, noSession } from '../base/index.ts';
import type { Draft } from './draft.ts';
import { savedReply } from './lease.ts';
import type { TreeState } from './state.ts';
import type { CommandEnvelope, Reply } from './types.ts';

/**
 * What a request of a session is answered without being run, if it is; `null`: it is to run. S2: it runs at most once, and
 * never when it cannot be told apart from an old one.
 */
export function knownAnswer(
  draft: Draft,
  { revision }: TreeState,
  { session: id, seq, ackedBelow }: CommandEnvelope,
): Reply | null {
  if (id === noSession) return null;
  const session = draft.usableLease(id as number as LeaseId)?.session ?? null;
  if (session === null) {
    const detail = `Session ${id} is not there: it ended, or never was`;
    return { kind: 'refused', code: 'ERR_SESSION_LOST', detail, revision };
  }
  const known = session.replies.find(seq);
  if (known !== null) return known.reply;
  const { window } = session;
  const from = Math.max(session.ackedBelow, ackedBelow);
  if (ackedBelow <= seq && seq >= session.ackedBelow && seq < from + window) return null;
  const detail = `Session ${id} takes request numbers from ${from} to ${from + window - 1}, not ${seq}`;
  return { kind: 'refused', code: 'ERR_REQUEST_NUMBER', detail, revision };
}

/**
 * Keeps the answer, and forgets those that the client has acknowledged. False: the session has no room for what it holds.
 */
export function remember(
  draft: Draft,
  { limits: { sessionReplyBytesMax } }: TreeState,
  { session: id, seq, ackedBelow: acked }: CommandEnvelope,
  reply: Reply,
): boolean {
  if (id === noSession) return true;
  // The command may have ended its own session.
  const lease = draft.lease(id as number as LeaseId);
  const session = lease?.session ?? null;
  if (lease === undefined || session === null) return true;
  const ackedBelow = Math.max(session.ackedBelow, acked);
  const gone = session.replies.below(ackedBelow);
  const added = savedReply(lease.id, seq, reply);
  let replyBytes = session.replyBytes + added.bytes;
  for (const { bytes } of gone) replyBytes -= bytes;
  if (added.bytes > 0 && replyBytes > sessionReplyBytesMax) return false;
  const replies = session.replies.with(added, gone);
  const { window } = session;
  assert(seq >= ackedBelow && replies.length <= window, 'S1: answers are in the window');
  const { deadline, files, lengthMs, owner } = lease;
  const next = { window, ackedBelow, replies, replyBytes };
  // Spelled out: to spread it took a tenth of a write.
  draft.updateSession(
    { id: lease.id, lengthMs, deadline, owner, files, session: next },
    gone,
    added,
  );
  return true;
}
