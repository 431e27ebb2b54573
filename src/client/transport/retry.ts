import type { ClusterError, ErrorCode } from '../../base/index.ts';
import type { InSession, NativeReply, NativeRequest } from '../../protocol/native/index.ts';

/**
 * How a request may be retried.
 *
 * - `read`: the request changes nothing.
 * - `repeat`: the request is idempotent.
 * - `once`: a write without a request number. If the connection is lost before the response, its
 *   effect is unknown. A guard does not make a retry safe, because the retry fails if the first
 *   attempt succeeded.
 * - `session`: a write that is numbered in a session, so it takes effect once however often it is
 *   sent. Without sessions it behaves like `once`.
 */
export type RetryRule = 'read' | 'repeat' | 'once' | 'session';

type RequestRule = {
  readonly retry: RetryRule;
  readonly reply: NativeReply['kind'];
  /** The request contains structures built by the caller, so it is validated before it is sent. */
  readonly isChecked?: true;
  /** The response may take a long time, so silence does not suggest a dead connection. */
  readonly isPatient?: true;
};

/** The retry rule and expected reply for each kind of request. Watches have their own rules. */
const requests = {
  ping: { retry: 'read', reply: 'pong' },
  get: { retry: 'read', reply: 'value' },
  stat: { retry: 'read', reply: 'stat' },
  list: { retry: 'read', reply: 'names' },
  walk: { retry: 'read', reply: 'files' },
  rev: { retry: 'read', reply: 'revision' },
  lease: { retry: 'read', reply: 'leaseFiles' },
  leaseList: { retry: 'read', reply: 'leaseList' },
  usage: { retry: 'read', reply: 'usage', isChecked: true },
  self: { retry: 'read', reply: 'self' },
  status: { retry: 'read', reply: 'status' },
  health: { retry: 'read', reply: 'health' },
  home: { retry: 'read', reply: 'home' },
  members: { retry: 'read', reply: 'members' },
  connections: { retry: 'read', reply: 'connections' },
  disconnect: { retry: 'repeat', reply: 'connections', isChecked: true },
  entries: { retry: 'read', reply: 'entries', isChecked: true, isPatient: true },
  keepAlive: { retry: 'repeat', reply: 'leases', isChecked: true },
  relay: { retry: 'once', reply: 'relayed' },
  barrier: { retry: 'read', reply: 'index' },
  logLevel: { retry: 'repeat', reply: 'logLevel', isChecked: true },
  join: { retry: 'repeat', reply: 'members', isChecked: true },
  change: { retry: 'once', reply: 'members', isChecked: true },
  transfer: { retry: 'once', reply: 'members', isChecked: true },
  finishUpgrade: { retry: 'repeat', reply: 'members' },
  set: { retry: 'session', reply: 'revision' },
  delete: { retry: 'session', reply: 'revision' },
  deleteTree: { retry: 'session', reply: 'deleted' },
  nop: { retry: 'session', reply: 'revision' },
  create: { retry: 'session', reply: 'created' },
  count: { retry: 'session', reply: 'counted' },
  transact: { retry: 'session', reply: 'decided', isChecked: true },
  grant: { retry: 'session', reply: 'lease' },
  enqueue: { retry: 'session', reply: 'enqueued' },
  revoke: { retry: 'session', reply: 'revision' },
  keys: { retry: 'session', reply: 'keys', isChecked: true },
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
  { readonly kind: (typeof requests)[Kind]['reply'] }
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
  readonly decided: boolean;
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
  { error, decided, mayHaveRun }: CallRejection,
  numbered: boolean,
): RetryDecision {
  const { code, effect, retry } = error;
  if (neverRetriedCodes.has(code)) return 'fail';
  // A replica forwards writes without a request number. Fail at once, so that the replica's client
  // retries and can report this error if it times out.
  if (!numbered && code === 'ERR_STORE_UNREACHABLE') return 'fail';
  const isTemporary = retry === 'same' || retry === 'leader';
  if (!numbered) return effect === 'none' && isTemporary ? 'repeat' : 'fail';
  // This attempt had no effect and no later one can. If it was the only attempt, the write can
  // safely be sent again.
  if (code === 'ERR_SESSION_LOST') return mayHaveRun ? 'fail' : 'newSession';
  if (code === 'ERR_REQUEST_NUMBER') return 'fail';
  if (effect === 'unknown') return 'repeat';
  // One node rejected one attempt, but an earlier attempt may still have been applied.
  if (!isTemporary) return mayHaveRun && !decided ? 'repeat' : 'fail';
  return decided ? 'renumber' : 'repeat';
}
