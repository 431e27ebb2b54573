import { ClusterError, errorCodes } from '../../base/index.ts';
import type { NativeReply } from '../../protocol/native/index.ts';
import { adviseEncoding } from '../common/index.ts';

type ErrorReply = Extract<NativeReply, { kind: 'error' }>;

/**
 * Converts an error reply to a `ClusterError` with the node's message and effect. `action` is used
 * if the reply has no message.
 */
export function toClusterError(reply: ErrorReply, action: string): ClusterError {
  // The node's report overrides the table of error codes: if the node is unsure, the effect is
  // unknown for any code.
  const { effect } = reply;
  const isUncertain = effect === 'unknown' && errorCodes[reply.code].effect === 'none';
  const code = isUncertain ? 'ERR_OUTCOME_UNKNOWN' : reply.code;
  const message = reply.detail === '' ? `${action}: ${reply.code}` : adviseEncoding(reply.detail);
  const { leaderAddress, oldest } = reply;
  return Object.assign(
    new ClusterError(code, message, { effect }),
    oldest !== null && { oldestRevision: oldest },
    leaderAddress !== null && { leaderAddress },
  );
}

/**
 * Returns true if the rejection went through the log, so that every retry within the session gets
 * the same response. Otherwise one node rejected one attempt.
 */
export const isCommittedRejection = (reply: ErrorReply): boolean => reply.revision !== null;

/**
 * Returns the oldest revision that was still readable when ERR_COMPACTED was thrown, or `null` for
 * other errors and if the node did not report it. To recover, read the state again and continue
 * from there.
 */
export function oldestRevision(error: unknown): number | null {
  return error instanceof ClusterError ? (error.oldestRevision ?? null) : null;
}
