import type { ClusterError, ErrorCode } from '../../base/index.ts';
import type { InSession, NativeReply, NativeRequest } from '../../protocol/native/index.ts';

/**
 * How a request may be retried.
 *
 * - `read`: the request changes nothing.
 * - `repeat`: the request is idempotent.
 * - `once`: a write without a request number. If the connection is lost before the response, its
 *   effect is unknown. A condition does not make a retry safe, because the retry fails if the first
 *   attempt succeeded.
 * - `session`: a write that is numbered in a session, so it takes effect once however often it is
 *   sent. Without sessions it behaves like `once`.
 */
export type RetryRule = 'read' | 'repeat' | 'once' | 'session';

type RequestRule = {
  readonly retryRule: RetryRule;
  readonly replyKind: NativeReply['kind'];
  /** The request contains structures built by the caller, so it is validated before it is sent. */
  readonly needsValidation?: true;
  /** The response may take a long time, so silence does not suggest a dead connection. */
  readonly isPatient?: true;
  /** The request can name the change that it belongs to. */
  readonly hasChangeId?: true;
};

/** The retry rule and expected reply for each kind of request. Watches have their own rules. */
const requests = {
  ping: { retryRule: 'read', replyKind: 'pong' },
  get: { retryRule: 'read', replyKind: 'value' },
  stat: { retryRule: 'read', replyKind: 'stat' },
  list: { retryRule: 'read', replyKind: 'names' },
  walk: { retryRule: 'read', replyKind: 'files' },
  rev: { retryRule: 'read', replyKind: 'revision' },
  lease: { retryRule: 'read', replyKind: 'leaseFiles' },
  leaseList: { retryRule: 'read', replyKind: 'leaseList' },
  quotas: { retryRule: 'read', replyKind: 'quotas' },
  usage: { retryRule: 'read', replyKind: 'usage', needsValidation: true },
  history: { retryRule: 'read', replyKind: 'history', needsValidation: true },
  self: { retryRule: 'read', replyKind: 'self' },
  status: { retryRule: 'read', replyKind: 'status' },
  health: { retryRule: 'read', replyKind: 'health' },
  home: { retryRule: 'read', replyKind: 'home' },
  members: { retryRule: 'read', replyKind: 'members' },
  lostValues: { retryRule: 'read', replyKind: 'lostValues' },
  connections: { retryRule: 'read', replyKind: 'connections' },
  disconnect: { retryRule: 'repeat', replyKind: 'connections', needsValidation: true },
  disconnectAccount: { retryRule: 'repeat', replyKind: 'connections', needsValidation: true },
  entries: { retryRule: 'read', replyKind: 'entries', needsValidation: true, isPatient: true },
  surveyConfig: {
    retryRule: 'read',
    replyKind: 'configSurvey',
    needsValidation: true,
    isPatient: true,
  },
  keepAlive: { retryRule: 'repeat', replyKind: 'leases', needsValidation: true },
  relay: { retryRule: 'once', replyKind: 'relayed' },
  barrier: { retryRule: 'read', replyKind: 'index' },
  logLevel: { retryRule: 'repeat', replyKind: 'logLevel', needsValidation: true },
  join: { retryRule: 'repeat', replyKind: 'members', needsValidation: true },
  change: { retryRule: 'once', replyKind: 'members', needsValidation: true },
  transfer: { retryRule: 'once', replyKind: 'members', needsValidation: true },
  finishUpgrade: { retryRule: 'repeat', replyKind: 'members' },
  set: { retryRule: 'session', replyKind: 'revision', hasChangeId: true },
  delete: { retryRule: 'session', replyKind: 'revision', hasChangeId: true },
  deleteTree: { retryRule: 'session', replyKind: 'deleted', hasChangeId: true },
  nop: { retryRule: 'session', replyKind: 'revision' },
  create: { retryRule: 'session', replyKind: 'created', hasChangeId: true },
  count: { retryRule: 'session', replyKind: 'counted', hasChangeId: true },
  expiringCount: { retryRule: 'session', replyKind: 'counted', hasChangeId: true },
  transact: {
    retryRule: 'session',
    replyKind: 'decided',
    needsValidation: true,
    hasChangeId: true,
  },
  grant: { retryRule: 'session', replyKind: 'lease' },
  enqueue: { retryRule: 'session', replyKind: 'enqueued' },
  revoke: { retryRule: 'session', replyKind: 'revision' },
  keys: { retryRule: 'session', replyKind: 'keys', needsValidation: true },
} as const satisfies Partial<Record<NativeRequest['kind'], RequestRule>>;

export type RequestKind = keyof typeof requests;
export const requestRules: Readonly<Record<RequestKind, RequestRule>> = requests;

type NativeRequestOf<Kind> = Extract<NativeRequest, { readonly kind: Kind }>;
export type Freshness = Pick<NativeRequestOf<'get'>, 'rev' | 'least'>;

export type ReadKind = 'get' | 'stat' | 'list' | 'walk';

/** A request without the fields that are filled in for each attempt. */
export type RequestFields<Kind extends RequestKind> = Omit<
  NativeRequestOf<Kind>,
  'tag' | keyof InSession | (Kind extends ReadKind ? keyof Freshness : never)
> & { readonly kind: Kind };
export type ReplyTo<Kind extends RequestKind> = Extract<
  NativeReply,
  { readonly kind: (typeof requests)[Kind]['replyKind'] }
>;

/**
 * What to do after a rejection: throw it (`fail`), resend with the same number after a backoff
 * (`repeat`), resend with a new number (`renumber`), or resend in a new session (`newSession`).
 */
export type RetryDecision = 'fail' | 'repeat' | 'renumber' | 'newSession';

export type CallRejection = {
  readonly error: ClusterError;
  /**
   * The rejection went through the log, so every attempt with this number gets the same response.
   */
  readonly isCommitted: boolean;
  /** An earlier attempt was sent, and its effect is unknown. */
  readonly mayHaveRun: boolean;
};

/**
 * Temporary rejections that are not retried, because the caller should consider the reason first.
 */
const neverRetriedCodes: ReadonlySet<ErrorCode> = new Set(['ERR_MEMBERSHIP_REFUSED']);

/**
 * Decides how to handle a rejection. `numbered` is true if the request has a number in a session.
 */
export function decideRetry(
  { error, isCommitted, mayHaveRun }: CallRejection,
  numbered: boolean,
): RetryDecision {
  const { code, effect, retry } = error;
  if (neverRetriedCodes.has(code)) return 'fail';
  // A replica forwards writes without a request number. Fail at once, so that the replica's client
  // retries and can report this error if it times out.
  if (!numbered && code === 'ERR_STORE_UNREACHABLE') return 'fail';
  const isRepeatable = retry === 'same' || retry === 'leader';
  if (!numbered) return effect === 'none' && isRepeatable ? 'repeat' : 'fail';
  // This attempt had no effect and no later one can. If it was the only attempt, the write can
  // safely be sent again.
  if (code === 'ERR_SESSION_LOST') return mayHaveRun ? 'fail' : 'newSession';
  if (code === 'ERR_REQUEST_NUMBER') return 'fail';
  if (effect === 'unknown') return 'repeat';
  // One node rejected one attempt, but an earlier attempt may still have been applied.
  if (!isRepeatable) return mayHaveRun && !isCommitted ? 'repeat' : 'fail';
  return isCommitted ? 'renumber' : 'repeat';
}
