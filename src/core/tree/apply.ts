import {
  assert,
  type ClusterTime,
  type ErrorCode,
  fileLeaseWindow,
  isMember,
  type LeaseId,
  leaseId,
  unreachable,
  utf8,
} from '../../base/index.ts';
import { errorFile, nodeDirectoryPath, parsePath } from '../paths/index.ts';
import { authorize, userDenied } from './auth/authorize.ts';
import { deleteTreeStep } from './commands/delete-tree.ts';
import { createQueueEntry } from './commands/enqueue.ts';
import { advanceTime, expireFiles, expireTouchedFiles } from './commands/expiry.ts';
import { badMutation, checkSizes, type Refusal } from './commands/guards.ts';
import { applyMembership } from './commands/members.ts';
import { applyWrite, count, isRefusal, noSuchLease } from './commands/operations.ts';
import { replyWithoutRunning, saveReply } from './commands/sessions.ts';
import { takeKeys } from './commands/take-keys.ts';
import { applyTransaction } from './commands/transaction.ts';
import { Draft } from './draft.ts';
import { readAtVersion } from './earlier-rules.ts';
import { applyEtcdAction } from './etcd/apply.ts';
import { isMirroredLease } from './etcd/mirror-state.ts';
import { mirrorIsReadOnly } from './etcd/native-writes.ts';
import { compactToLimit } from './etcd/state.ts';
import type { EtcdOutcome } from './etcd/types.ts';
import { noLeasedFiles } from './lease.ts';
import {
  hasLeaseCapacity,
  type LeaseHolder,
  type LeasePool,
  leasePoolFor,
} from './lease-counts.ts';
import { applyQuotaFiles, checkQuotas } from './quotas/apply.ts';
import { isQuotaFile } from './quotas/files.ts';
import { SavedReplies } from './saved-replies.ts';
import type { TreeState } from './state.ts';
import { runAllSteps, type Steps } from './steps.ts';
import { canHoldFile } from './storage/namespace.ts';
import {
  authorsVersion,
  type Change,
  type Command,
  type CommandEnvelope,
  type Event,
  isExpiringCount,
  leaseReserveVersion,
  newestVersion,
  type Reply,
  realTtlVersion,
} from './types.ts';

/** The result of applying a change. The previous state remains valid and unchanged. */
export type ApplyResult = {
  readonly state: TreeState;
  /** `null` unless the change was a command. */
  readonly reply: Reply | null;
  /** In revision order, one revision per event. The last event has `state.revision`. */
  readonly events: readonly Event[];
};

/**
 * Applies `change`, which must have the next log index, and returns the same result on every node.
 * Values are stored without copying, so the caller must not modify them afterwards.
 *
 * Client input never triggers an assertion: an invalid command is rejected.
 */
export function apply(state: TreeState, change: Change): ApplyResult {
  const begun = beginApply(state, change);
  return 'state' in begun ? begun : runAllSteps(begun);
}

/** Like `apply`, but returns steps for a command that can compare or delete any number of files. */
export function beginApply(state: TreeState, change: Change): ApplyResult | Steps<ApplyResult> {
  assert(change.index === state.appliedIndex + 1, 'entries must be applied in order, exactly once');
  const { body } = change;
  switch (body.kind) {
    case 'command':
      return applyEnvelope(state, change, body.envelope);
    case 'membership': {
      const draft = new Draft(state);
      return finish(draft, state, change, applyMembership(draft, state, body.membership), null);
    }
    case 'nothing':
      return finish(new Draft(state), state, change, state, null);
    default:
      return unreachable(body);
  }
}

function applyEnvelope(
  state: TreeState,
  change: Change,
  given: CommandEnvelope,
): ApplyResult | Steps<ApplyResult> {
  if (state.behaviourVersion >= newestVersion) return applyReadable(state, change, given);
  const { envelope, refusal } = readAtVersion(given, state.behaviourVersion);
  return refusal === null
    ? applyReadable(state, change, envelope)
    : refuse(state, change, envelope, refusal);
}

function applyReadable(
  state: TreeState,
  change: Change,
  envelope: CommandEnvelope,
): ApplyResult | Steps<ApplyResult> {
  const { command } = envelope;
  const draft = new Draft(state, envelope);
  if (change.time > state.clusterTime) draft.clusterTime = change.time;
  const cachedReply = replyWithoutRunning(draft, state, envelope);
  if (cachedReply !== null) return finish(draft, state, change, state, cachedReply);
  const authorization = authorize(state, envelope);
  if (authorization === 'denied')
    return finishCommand(draft, state, change, envelope, toDenial(state, command));
  draft.mayUseAnyLease = authorization === 'allowedWithAnyLease';
  if (state.quotas.size > 0 || command.kind === 'transaction') draft.prepareDiscard();
  if (state.expiringFileCount > 0 && state.behaviourVersion >= realTtlVersion)
    expireTouchedFiles(draft, command, envelope);
  if (isStepped(command)) return applyInSteps(draft, state, change, envelope, command);
  const outcome = applyCommand(draft, state, change, envelope, command);
  if ('guard' in command && isQuotaFile(command.path))
    return finishQuotaChange(draft, state, change, envelope, outcome);
  return finishCommand(draft, state, change, envelope, outcome);
}

type SteppedCommand = Extract<Command, { kind: 'etcd' | 'transaction' | 'revoke' | 'expire' }>;

const isStepped = (command: Command): command is SteppedCommand =>
  command.kind === 'etcd' ||
  command.kind === 'transaction' ||
  command.kind === 'revoke' ||
  command.kind === 'expire';

function* applyInSteps(
  draft: Draft,
  state: TreeState,
  change: Change,
  envelope: CommandEnvelope,
  command: SteppedCommand,
): Steps<ApplyResult> {
  let reply: Reply | Refusal;
  if (command.kind === 'transaction') reply = yield* applyTransaction(draft, state, command);
  else if (command.kind === 'revoke') reply = yield* revoke(draft, state, command.lease);
  else if (command.kind === 'expire') reply = yield* expire(draft, state, change, command);
  else {
    const holder = toHolder(state, envelope);
    const outcome = yield* applyEtcdAction(draft, state, command.action, change.index, holder);
    reply =
      typeof outcome === 'string'
        ? etcdReply(state, { kind: 'rejected', reason: outcome })
        : etcdReply(draft, outcome);
  }
  return command.kind === 'transaction'
    ? yield* finishQuotaChange(draft, state, change, envelope, reply)
    : finishCommand(draft, state, change, envelope, reply);
}

/** Finishes a command that may have changed a quota. A new one must count its directory's files. */
function* finishQuotaChange(
  draft: Draft,
  state: TreeState,
  change: Change,
  envelope: CommandEnvelope,
  outcome: Reply | Refusal,
): Steps<ApplyResult> {
  const refusal = 'errorFileText' in outcome ? outcome : yield* applyQuotaFiles(draft, state);
  return finishCommand(draft, state, change, envelope, refusal ?? outcome);
}

function finishCommand(
  draft: Draft,
  state: TreeState,
  change: Change,
  envelope: CommandEnvelope,
  outcome: Reply | Refusal,
): ApplyResult {
  if ('errorFileText' in outcome) {
    draft.discard();
    return refuse(state, change, envelope, outcome);
  }
  if (outcome.kind === 'etcd' && outcome.outcome.kind === 'rejected') {
    draft.discard();
    const rejected = new Draft(state, envelope);
    // A transaction treats a history above its limit as compacted, which must then hold for all reads.
    if (outcome.outcome.reason === 'compacted' && state.etcd !== null) {
      rejected.etcd = compactToLimit(state.etcd);
    }
    return finishRejected(rejected, state, change, envelope, outcome);
  }
  const excess = checkQuotas(draft, state);
  if (excess !== null) {
    draft.discard();
    const reply = refuseWithoutNote(state, 'ERR_QUOTA_EXCEEDED', excess);
    return finishRejected(new Draft(state, envelope), state, change, envelope, reply);
  }
  if (!saveReply(draft, state, envelope, outcome)) {
    draft.discard();
    return refuse(state, change, envelope, replyCacheFull(state));
  }
  return finish(draft, state, change, withSettings(state, envelope.command), outcome);
}

function withSettings(state: TreeState, command: Command): TreeState {
  if (command.kind === 'found') return withBootstrapSettings(state, command);
  if (command.kind !== 'raiseVersion') return state;
  const { behaviourVersion } = command;
  return behaviourVersion > state.behaviourVersion ? { ...state, behaviourVersion } : state;
}

/** Rejects the command: discards its partial changes and records only the reason. */
function refuse(
  state: TreeState,
  change: Change,
  envelope: CommandEnvelope,
  refusal: Refusal,
): ApplyResult {
  const draft = new Draft(state, envelope);
  noteRefusal(draft, refusal);
  const { code, detail } = refusal;
  const reply: Reply = { kind: 'refused', code, detail, revision: draft.revision };
  return finishRejected(draft, state, change, envelope, reply);
}

/** Finishes a rejected command, whose reply a session can always cache. */
function finishRejected(
  draft: Draft,
  state: TreeState,
  change: Change,
  envelope: CommandEnvelope,
  reply: Reply,
): ApplyResult {
  saveReply(draft, state, envelope, reply);
  return finish(draft, state, change, state, reply);
}

const replyCacheFull = ({ limits: { sessionReplyBytesMax } }: TreeState): Refusal => ({
  code: 'ERR_OVERLOADED',
  errorFileText: 'too large',
  detail: `What the session has read and not acknowledged has more than ${sessionReplyBytesMax} bytes`,
});

/** The fields of the state that ordinary writes do not change. */
type ClusterSettings = Pick<
  TreeState,
  'lineage' | 'name' | 'limits' | 'behaviourVersion' | 'membership' | 'membershipInForce'
>;

function finish(
  draft: Draft,
  before: TreeState,
  { index, term, time }: Change,
  settings: ClusterSettings,
  reply: Reply | null,
): ApplyResult {
  if (before.behaviourVersion >= authorsVersion) draft.endEmptySingleFileLeases();
  const { events, revision } = draft;
  // Fields are listed explicitly because spreading this large object took a fifth of the time of a
  // write.
  const state: TreeState = {
    revision,
    appliedIndex: index,
    appliedTerm: term,
    // A new leader's timestamps may be lower than its predecessor's, but cluster time never
    // decreases (T5).
    clusterTime: Math.max(before.clusterTime, time) as ClusterTime,
    uncountedMs: draft.uncountedMs,
    files: draft.files,
    directories: draft.directories,
    filesDigest: draft.filesDigest,
    lastEvent: events.at(-1) ?? before.lastEvent,
    lineage: settings.lineage,
    name: settings.name,
    limits: settings.limits,
    behaviourVersion: settings.behaviourVersion,
    membership: settings.membership,
    membershipInForce: settings.membershipInForce,
    leases: draft.leases,
    leasesDigest: draft.leasesDigest,
    leaseCounts: draft.leaseCounts,
    fileBytes: draft.fileBytes,
    largeValueBytes: draft.largeValueBytes,
    leaseBytes: draft.leaseBytes,
    expiringFileCount: draft.expiringFileCount,
    reserved: draft.reserved,
    queues: draft.queues,
    quotas: draft.quotas,
    etcd: draft.getCompactedEtcd(),
  };
  assert(
    state.revision === before.revision + events.length,
    'T1: each event must take exactly one revision',
  );
  return { state, reply, events };
}

/**
 * Writes the reason for a rejected command to /ctl/err. If that is impossible (/ctl is a file, or
 * /ctl/err is a directory), a nop consumes the revision instead.
 */
function noteRefusal(draft: Draft, { errorFileText }: Refusal): void {
  if (canHoldFile(draft, errorFile)) draft.set(errorFile, utf8(errorFileText));
  else draft.nop();
}

/** After a refusal the draft may contain partial changes and must be discarded. */
function applyCommand(
  draft: Draft,
  state: TreeState,
  change: Change,
  envelope: CommandEnvelope,
  command: Exclude<Command, SteppedCommand>,
): Reply | Refusal {
  if (isExpiringCount(command) && !draft.files.has(command.path)) {
    const terms = { kind: 'grant', lengthMs: command.lengthMs, window: fileLeaseWindow } as const;
    const reply = grant(draft, state, change, terms, toHolder(state, envelope));
    return reply.kind === 'granted' ? count(draft, state, command, reply.lease) : reply;
  }
  switch (command.kind) {
    case 'set':
    case 'delete':
    case 'create':
    case 'count': {
      const outcome = applyWrite(draft, state, command);
      return isRefusal(outcome) || outcome.kind === 'counted' ? outcome : applied(draft);
    }
    case 'nop':
      draft.nop();
      return applied(draft);
    case 'deleteTree':
      return deleteTreeStep(draft, state, command);
    case 'takeKeys':
      return takeKeys(draft, state, command);
    case 'grant':
      return grant(draft, state, change, command, toHolder(state, envelope));
    case 'enqueue': {
      const reply = grant(draft, state, change, command, toHolder(state, envelope));
      return reply.kind === 'granted'
        ? createQueueEntry(draft, state, command, reply.lease)
        : reply;
    }
    case 'checkpoint':
      return checkpoint(draft, state, change, command);
    case 'expireFiles':
      expireFiles(draft, command);
      return applied(draft);
    case 'advanceTime':
      return advanceTime(draft, command) ?? applied(draft);
    case 'found':
      return bootstrap(draft, state, command) ?? applied(draft);
    case 'publish':
      publish(draft, state, command);
      return applied(draft);
    case 'raiseVersion':
      if (command.behaviourVersion <= newestVersion) return applied(draft);
      return badMutation('This version does not know the rules');
    case 'unreadable':
      return badMutation('This version cannot read the command');
    default:
      return unreachable(command);
  }
}

const etcdReply = ({ revision, etcd }: Draft | TreeState, outcome: EtcdOutcome): Reply => ({
  kind: 'etcd',
  revision,
  etcdRevision: etcd?.revision ?? 0,
  outcome,
});

const toDenial = (state: TreeState, { kind }: Command): Reply | Refusal =>
  kind === 'etcd' ? etcdReply(state, { kind: 'rejected', reason: 'permissionDenied' }) : userDenied;

const applied = ({ revision }: Draft): Reply => ({ kind: 'applied', revision });

/**
 * Builds an error reply without writing to /ctl/err, so that it consumes no revision.
 * `detail` is hashed into the digest, so its wording is frozen (see `Refusal`).
 */
const refuseWithoutNote = ({ revision }: TreeState, code: ErrorCode, detail: string): Reply => ({
  kind: 'refused',
  code,
  detail,
  revision,
});

const toHolder = ({ behaviourVersion }: TreeState, { by }: CommandEnvelope): LeaseHolder => ({
  owner: by?.name ?? '',
  address: behaviourVersion < leaseReserveVersion ? '' : (by?.address ?? ''),
});

function describeFullPool({ behaviourVersion, limits }: TreeState, pool: LeasePool): string {
  return behaviourVersion < leaseReserveVersion
    ? `The cluster has ${limits.leasesMax} leases, the most it keeps`
    : `The cluster has reached its limit of ${limits.leasesMax} ${pool}; \`doozer lease list\` shows which client holds them`;
}

function grant(
  draft: Draft,
  state: TreeState,
  { index }: Change,
  command: Extract<Command, { kind: 'grant' | 'enqueue' }>,
  holder: LeaseHolder,
): Reply {
  const { lengthMs } = command;
  const window = command.kind === 'grant' ? command.window : 0;
  const { leaseLengthMsMin, leaseLengthMsMax, sessionWindowMax } = state.limits;
  if (!(lengthMs >= leaseLengthMsMin && lengthMs <= leaseLengthMsMax)) {
    const bounds = `from ${leaseLengthMsMin} to ${leaseLengthMsMax} ms`;
    return refuseWithoutNote(state, 'ERR_BAD_ARGUMENT', `A lease lasts ${bounds}, not ${lengthMs}`);
  }
  if (window > sessionWindowMax) {
    const reason = `A session has at most ${sessionWindowMax} requests in its window, not ${window}`;
    return refuseWithoutNote(state, 'ERR_BAD_ARGUMENT', reason);
  }
  const pool = leasePoolFor(window);
  if (!hasLeaseCapacity(state, holder, command.kind === 'enqueue' ? 'lock' : pool)) {
    return refuseWithoutNote(state, 'ERR_OVERLOADED', describeFullPool(state, pool));
  }
  const id = leaseId(index);
  const session =
    window === 0 ? null : { window, ackedBelow: 1, replies: SavedReplies.of(), replyBytes: 0 };
  const files = noLeasedFiles;
  const { owner, address } = holder;
  draft.grantLease({ id, lengthMs, deadline: null, owner, address, files, session });
  return { kind: 'granted', revision: draft.revision, lease: id };
}

function* revoke(draft: Draft, state: TreeState, lease: LeaseId): Steps<Reply> {
  if (draft.usableLease(lease) === undefined) {
    const { detail, code } = noSuchLease(lease);
    return refuseWithoutNote(state, code, detail);
  }
  if (isMirroredLease(state, lease))
    return refuseWithoutNote(state, mirrorIsReadOnly.code, mirrorIsReadOnly.detail);
  yield* draft.endLease(lease);
  return applied(draft);
}

/**
 * Applies only in the term of the leader that proposed it, because a later leader may have renewed
 * the leases.
 */
function* expire(
  draft: Draft,
  state: TreeState,
  change: Change,
  { leases, term }: Extract<Command, { kind: 'expire' }>,
): Steps<Reply> {
  if (change.term !== term) {
    const reason = `The leader of term ${term} is none in term ${change.term}`;
    return refuseWithoutNote(state, 'ERR_BAD_ARGUMENT', reason);
  }
  for (const id of leases)
    if (draft.lease(id) !== undefined && !isMirroredLease(state, id)) yield* draft.endLease(id);
  return applied(draft);
}

function checkpoint(
  draft: Draft,
  state: TreeState,
  change: Change,
  { leases, term }: Extract<Command, { kind: 'checkpoint' }>,
): Reply {
  if (term !== change.term) {
    const reason = `A checkpoint of term ${term} has no effect in term ${change.term}`;
    return refuseWithoutNote(state, 'ERR_BAD_ARGUMENT', reason);
  }
  for (const { lease: id, leftMs } of leases) {
    const lease = draft.lease(id);
    const deadline = (draft.clusterTime + leftMs) as ClusterTime;
    if (lease !== undefined && deadline > (lease.deadline ?? -1))
      draft.setLeaseTimes(lease, lease.lengthMs, deadline);
  }
  return applied(draft);
}

type BootstrapCommand = Extract<Command, { kind: 'found' }>;
type Publish = Extract<Command, { kind: 'publish' }>;

/** Bootstraps the cluster, at most once. The initial files are written atomically. */
function bootstrap(draft: Draft, state: TreeState, command: BootstrapCommand): Refusal | null {
  if (state.lineage !== null) return badMutation(`Cluster "${state.name}" is founded already`);
  const configured = withBootstrapSettings(state, command);
  const trial = new Draft(state);
  for (const { path, body } of command.files) {
    const outcome = applyWrite(trial, configured, { kind: 'set', path, body, guard: -1 });
    if (isRefusal(outcome)) return outcome;
  }
  for (const { path, body } of command.files) draft.set(path, body);
  return null;
}

/** Returns the state with the cluster settings of the bootstrap command. */
const withBootstrapSettings = (
  state: TreeState,
  { lineage, name, limits, behaviourVersion }: BootstrapCommand,
): TreeState => ({
  ...state,
  lineage,
  name,
  limits,
  behaviourVersion,
});

/**
 * Writes a member's status files. Ignores nodes that are no longer members: their last update may
 * commit after their removal, and the files would never be deleted. A file whose path is blocked by
 * a client's file is skipped silently, because otherwise every heartbeat would overwrite the last
 * error in /ctl/err.
 */
function publish(draft: Draft, state: TreeState, { node, files }: Publish): void {
  if (!isMember(state.membership, node) && !isMember(state.membershipInForce, node)) return;
  for (const { name, body } of files) {
    const path = name.includes('/') ? null : parsePath(`${nodeDirectoryPath(node)}/${name}`);
    if (path === null || checkSizes(state.limits, path, body) !== null) continue;
    if (canHoldFile(draft, path)) draft.set(path, body);
  }
}
