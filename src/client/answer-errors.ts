import { ClusterError, errorCodes } from '../base/index.ts';
import type { NativeReply } from '../protocol/native/index.ts';

type ErrorReply = Extract<NativeReply, { kind: 'error' }>;

/**
 * A node's error as a value to throw. The words and the effect are the node's; `action` stands in where it
 * has no words.
 */
export function errorOf(reply: ErrorReply, action: string): ClusterError {
  // The node knows better than the table: where it is not sure the effect is unknown, whatever the code.
  const { effect } = reply;
  const unsure = effect === 'unknown' && errorCodes[reply.code].effect === 'none';
  const code = unsure ? 'ERR_OUTCOME_UNKNOWN' : reply.code;
  const message = reply.detail === '' ? `${action}: ${reply.code}` : reply.detail;
  const { leaderAddress, oldest } = reply;
  return Object.assign(
    new ClusterError(code, message, { effect }),
    oldest !== null && { oldestRevision: oldest },
    leaderAddress !== null && { leaderAddress },
  );
}

/**
 * Whether the cluster itself refused, from its log: then every copy of a request of a session gets the
 * same answer. Else one node did, of one copy.
 */
export const isDecided = (reply: ErrorReply): boolean => reply.revision !== null;

/**
 * With ERR_COMPACTED, the oldest revision that could still be read: read the state again and go on from
 * there. `null` for other errors, and when the node did not answer it.
 */
export function oldestRevision(error: unknown): number | null {
  return error instanceof ClusterError ? (error.oldestRevision ?? null) : null;
}

/** Whether looking again may succeed. Not when the client was closed: it would fail at once for ever. */
export const mayPass = (error: unknown): boolean =>
  error instanceof ClusterError &&
  error.code !== 'ERR_STOPPED' &&
  (error.retry === 'same' || error.retry === 'leader' || error.code === 'ERR_COMPACTED');
