// Deduplicates the requests of a session, so that a retried request takes effect only once.
import { assert, type LeaseId, noSession } from '../../../base/index.ts';
import type { Draft } from '../draft.ts';
import { createSavedReply } from '../lease.ts';
import type { TreeState } from '../state.ts';
import type { CommandEnvelope, Reply } from '../types.ts';

/**
 * Returns the cached reply or a refusal if the request must not run, and `null` if it should run.
 * S2: a request runs at most once, and never if it cannot be distinguished from an old one. The
 * refusal texts are frozen (see `Refusal`).
 */
export function replyWithoutRunning(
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
  const saved = session.replies.find(seq);
  if (saved !== null) return saved.reply;
  const { window } = session;
  const from = Math.max(session.ackedBelow, ackedBelow);
  if (ackedBelow <= seq && seq >= session.ackedBelow && seq < from + window) return null;
  const detail = `Session ${id} takes request numbers from ${from} to ${from + window - 1}, not ${seq}`;
  return { kind: 'refused', code: 'ERR_REQUEST_NUMBER', detail, revision };
}

/**
 * Caches the reply and evicts those that the client has acknowledged. Returns false if the reply
 * would exceed the session's size limit.
 */
export function saveReply(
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
  const evicted = session.replies.repliesBelow(ackedBelow);
  const added = createSavedReply(lease.id, seq, reply);
  let replyBytes = session.replyBytes + added.valueBytes;
  for (const { valueBytes } of evicted) replyBytes -= valueBytes;
  if (added.valueBytes > 0 && replyBytes > sessionReplyBytesMax) return false;
  const replies = session.replies.withAddedAndEvicted(added, evicted);
  const { window } = session;
  assert(
    seq >= ackedBelow && replies.length <= window,
    'S1: saved replies must be within the window',
  );
  const { deadline, files, lengthMs, owner, address } = lease;
  const next = { window, ackedBelow, replies, replyBytes };
  // Fields are listed explicitly because spreading took a tenth of the time of a write.
  draft.updateSession(
    { id: lease.id, lengthMs, deadline, owner, address, files, session: next },
    evicted,
    added,
  );
  return true;
}
