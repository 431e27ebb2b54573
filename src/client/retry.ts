import type { ClusterError, ErrorCode } from '../base/index.ts';
import type { InSession, NativeReply, NativeRequest } from '../protocol/native/index.ts';

/**
 * How a request may be repeated.
 *
 * `read`: it changes nothing. `repeat`: doing it twice is doing it once. `once`: a write without a number: if
 * the connection goes before the answer, its effect is unknown, and a guard does not make a
 * repeat safe, since it fails on what the first copy did. `session`: a write with a number in a session, so
 * that any number of copies takes effect once; as `once` for a client without sessions.
 */
export type RetryRule = 'read' | 'repeat' | 'once' | 'session';

type Rule = {
  readonly retry: RetryRule;
  readonly reply: NativeReply['kind'];
  /** The caller makes whole parts of it: they are checked before it is sent. */
  readonly isChecked?: true;
  /** The node may answer when it likes: silence does not speak against the connection. */
  readonly isPatient?: true;
};

/** What a client asks, how that may be repeated, and what answers it. Watches have rules of their own. */
const requests = {
  ping: { retry: 'read', reply: 'pong' },
  get: { retry: 'read', reply: 'value' },
  stat: { retry: 'read', reply: 'stat' },
  list: { retry: 'read', reply: 'names' },
  walk: { retry: 'read', reply: 'files' },
  rev: { retry: 'read', reply: 'revision' },
  lease: { retry: 'read', reply: 'leaseFiles' },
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
  logLevel: { retry: 'repeat', reply: 'logLevel', isChecked: true },
  join: { retry: 'repeat', reply: 'members', isChecked: true },
  change: { retry: 'once', reply: 'members', isChecked: true },
  transfer: { retry: 'once', reply: 'members', isChecked: true },
  finishUpgrade: { retry: 'repeat', reply: 'members' },
  set: { retry: 'session', reply: 'revision' },
  delete: { retry: 'session', reply: 'revision' },
  nop: { retry: 'session', reply: 'revision' },
  create: { retry: 'session', reply: 'created' },
  count: { retry: 'session', reply: 'counted' },
  transact: { retry: 'session', reply: 'decided', isChecked: true },
  grant: { retry: 'session', reply: 'lease' },
  revoke: { retry: 'session', reply: 'revision' },
  keys: { retry: 'session', reply: 'keys', isChecked: true },
} as const satisfies Partial<Record<NativeRequest['kind'], Rule>>;

export type RequestKind = keyof typeof requests;
export const rules: Readonly<Record<RequestKind, Rule>> = requests;

type Whole<Kind> = Extract<NativeRequest, { readonly kind: Kind }>;
export type Freshness = Pick<Whole<'get'>, 'rev' | 'least'>;

export type ReadKind = 'get' | 'stat' | 'list' | 'walk';

/** A request without what each copy of it is given when it is sent. */
export type Question<Kind extends RequestKind> = Omit<
  Whole<Kind>,
  'tag' | keyof InSession | (Kind extends ReadKind ? keyof Freshness : never)
> & { readonly kind: Kind };
export type ReplyTo<Kind extends RequestKind> = Extract<
  NativeReply,
  { readonly kind: (typeof requests)[Kind]['reply'] }
>;

/**
 * What follows a refusal. `fail`: the caller gets it. `repeat`: the same is sent again after a pause, under the
 * same number. `renumber`: under a new number. `newSession`: in a new session.
 */
export type RetryDecision = 'fail' | 'repeat' | 'renumber' | 'newSession';

export type Refusal = {
  readonly why: ClusterError;
  /** The log refused it: every copy under its number gets this answer. */
  readonly decided: boolean;
  /** Another copy was sent, with unknown effect. */
  readonly mayHaveRun: boolean;
};

/** Refusals that may pass, and whose reason the caller should weigh first. */
const forTheCaller: ReadonlySet<ErrorCode> = new Set(['ERR_MEMBERSHIP_REFUSED']);

/** @param numbered  it has a number in a session. */
export function retryAfter(
  { why, decided, mayHaveRun }: Refusal,
  numbered: boolean,
): RetryDecision {
  const { code, effect, retry } = why;
  if (forTheCaller.has(code)) return 'fail';
  // A replica relays without a number. Its own client retries, and then knows the reason if it times out.
  if (!numbered && code === 'ERR_STORE_UNREACHABLE') return 'fail';
  const mayPass = retry === 'same' || retry === 'leader';
  if (!numbered) return effect === 'none' && mayPass ? 'repeat' : 'fail';
  // This copy did nothing, and none ever will: if it was the only one, the write is still to be done.
  if (code === 'ERR_SESSION_LOST') return mayHaveRun ? 'fail' : 'newSession';
  if (code === 'ERR_REQUEST_NUMBER') return 'fail';
  if (effect === 'unknown') return 'repeat';
  // One node refused one copy; another copy may still be answered.
  if (!mayPass) return mayHaveRun && !decided ? 'repeat' : 'fail';
  return decided ? 'renumber' : 'repeat';
}
