// A reference model of sessions and leases, written from the data model page. It predicts the reply
// to each command.
import {
  compareText,
  decodeUtf8,
  type ErrorCode,
  fileLeaseWindow,
  leaseId,
  type Revision,
  unreachable,
  utf8,
} from '../../../src/base/index.ts';
import { etcdPathToKey, path } from '../../../src/core/paths/index.ts';
import {
  type Command,
  type CommandEnvelope,
  type Event,
  isExpiringCount,
  type Reply,
} from '../../../src/core/tree/index.ts';
import { recordRejection, transact, write } from './commands.ts';
import { deleteTree } from './delete-tree.ts';
import { expireFiles, expireNamedFiles } from './expiry.ts';
import { exceedsQuota } from './quotas.ts';
import { NaiveTree } from './tree.ts';

export type NaiveLease = {
  readonly id: number;
  readonly lengthMs: number;
  /** The name of the client that created the lease. */
  readonly owner: string;
  /** 0 for a lease that is not a session and caches no replies. */
  readonly replyWindow: number;
  ackedBelow: number;
  /** Cached replies, by request number. */
  readonly cachedReplies: Map<number, Reply>;
};

/**
 * How the session classifies a request: new, already answered, session lost, or invalid request
 * number.
 */
export type RequestStatus = 'new' | 'answered' | 'lost' | 'number';

export type ExpectedOutcome = {
  readonly requestStatus: RequestStatus;
  readonly reply: Reply;
};

/**
 * Rejections that the model accepts without checking their cause: sizes, slots and cluster limits.
 */
const uncheckedCodes: readonly ErrorCode[] = [
  'ERR_TOO_LARGE',
  'ERR_BAD_SLOT',
  'ERR_UNKNOWN_VERB',
  'ERR_OVERLOADED',
];
/** Returns true for commands whose rejection is not recorded in `/ctl/err`. */
const isQuiet = ({ kind }: Command): boolean =>
  kind === 'grant' || kind === 'revoke' || kind === 'expire' || kind === 'checkpoint';

type EntryPosition = {
  readonly index: number;
  readonly term: number;
  /** The actual events, which are needed only for etcd commands. */
  readonly events?: readonly Event[];
};

/** The reference model of a cluster: its leases and its tree. */
export class ReferenceModel {
  readonly tree = new NaiveTree();
  readonly leases = new Map<number, NaiveLease>();
  /** The name of the requesting client, or `null` for the cluster itself. */
  #clientName: string | null = null;
  readonly #mayUseLease = (id: number): boolean => this.#findUsableLease(id) !== null;

  /**
   * Applies the command to the model and returns the expected reply.
   *
   * @param actual the reply of the code under test, which is trusted for cases that the model does
   * not cover.
   */
  apply(at: EntryPosition, envelope: CommandEnvelope, actual: Reply): ExpectedOutcome {
    this.tree.beginCommand(envelope);
    this.#clientName = envelope.by?.name ?? null;
    const { session: id, seq, ackedBelow } = envelope;
    const session = id === 0 ? null : this.#findSession(id);
    if (id !== 0 && session === null) return this.#rejectInSession('lost', 'ERR_SESSION_LOST');
    const answer = session?.cachedReplies.get(seq);
    if (answer !== undefined) return { requestStatus: 'answered', reply: answer };
    if (session !== null && !isInWindow(session, seq, ackedBelow)) {
      return this.#rejectInSession('number', 'ERR_REQUEST_NUMBER');
    }
    const forOneFile = [...this.leases.values()].filter(isForOneFile);
    const reply = this.#runWithinQuotas(at, envelope, actual);
    for (const { id } of forOneFile) if (this.tree.hasLostLastFile(id)) this.leases.delete(id);
    if (session !== null && this.leases.has(session.id)) {
      session.ackedBelow = Math.max(session.ackedBelow, ackedBelow);
      for (const known of session.cachedReplies.keys()) {
        if (known < session.ackedBelow) session.cachedReplies.delete(known);
      }
      session.cachedReplies.set(seq, reply);
    }
    return { requestStatus: 'new', reply };
  }

  #findSession(id: number): NaiveLease | null {
    const lease = this.#findUsableLease(id);
    return lease === null || lease.replyWindow === 0 ? null : lease;
  }

  /**
   * Returns the lease if the requester may use it: its owner, an operator, the cluster, or a client
   * that needs no secret.
   */
  #findUsableLease(id: number): NaiveLease | null {
    const lease = this.leases.get(id);
    const isAllowed = [null, '', 'operator', lease?.owner].includes(this.#clientName);
    return lease !== undefined && isAllowed ? lease : null;
  }

  #rejectInSession(requestStatus: RequestStatus, code: ErrorCode): ExpectedOutcome {
    return { requestStatus, reply: this.#createRefusedReply(code) };
  }

  #createRefusedReply(code: ErrorCode): Reply {
    // The detail is omitted because its wording may differ.
    return { kind: 'refused', code, revision: this.#revision } as Reply;
  }

  get #revision(): Revision {
    return this.tree.revision as Revision;
  }

  #createAppliedReply(): Reply {
    return { kind: 'applied', revision: this.#revision };
  }

  /** A command that a quota refuses leaves nothing behind: no revision, and no lease of its own. */
  #runWithinQuotas(at: EntryPosition, envelope: CommandEnvelope, actual: Reply): Reply {
    const reply = this.#run(at, envelope, actual);
    if (!exceedsQuota(this.tree)) return reply;
    this.tree.rollBack();
    this.leases.delete(at.index);
    return this.#createRefusedReply('ERR_QUOTA_EXCEEDED');
  }

  /** Like a rejected grant, a rejected length takes no revision. */
  #isLengthRejected(actual: Reply): boolean {
    const revisionBefore = this.#revision - this.tree.lastCommandEvents.length;
    const isRejected =
      actual.kind === 'refused' &&
      actual.code !== 'ERR_QUOTA_EXCEEDED' &&
      actual.revision === revisionBefore;
    if (isRejected) this.tree.rollBack();
    return isRejected;
  }

  #run(at: EntryPosition, envelope: CommandEnvelope, actual: Reply): Reply {
    const { command } = envelope;
    if (actual.kind === 'refused' && uncheckedCodes.includes(actual.code)) {
      const grantsLease = command.kind === 'enqueue' || isExpiringCount(command);
      const isLeaseRefused = grantsLease && actual.code === 'ERR_OVERLOADED';
      if (!isQuiet(command) && !isLeaseRefused) recordRejection(this.tree, actual.code);
      return this.#createRefusedReply(actual.code);
    }
    expireNamedFiles(this.tree, envelope);
    if (isExpiringCount(command) && this.tree.fileAt(command.path) === null)
      return this.#createExpiringCounter(at, command, actual);
    switch (command.kind) {
      case 'set':
      case 'delete':
      case 'create':
      case 'count': {
        const outcome = write(this.tree, this.#mayUseLease, command);
        if (outcome.code !== null) return this.#rollBackAndReject(outcome.code);
        const { leftMs, value } = outcome;
        return value === null
          ? this.#createAppliedReply()
          : {
              kind: 'counted',
              revision: this.#revision,
              value,
              ...(leftMs !== undefined && { leftMs }),
            };
      }
      case 'nop':
        this.tree.nop();
        return this.#createAppliedReply();
      case 'transaction': {
        const outcome = transact(this.tree, this.#mayUseLease, command);
        if (outcome.code !== null) return this.#rollBackAndReject(outcome.code);
        const { succeeded, results } = outcome;
        return { kind: 'decided', revision: this.#revision, succeeded, results };
      }
      case 'grant':
        return this.#grant(at, command, actual);
      case 'enqueue':
        return this.#applyEnqueueCommand(at, command, actual);
      case 'revoke':
        if (!this.#mayUseLease(command.lease)) return this.#createRefusedReply('ERR_NO_LEASE');
        this.#endLease(command.lease);
        return this.#createAppliedReply();
      case 'expire':
        if (command.term !== at.term) return this.#createRefusedReply('ERR_BAD_ARGUMENT');
        for (const id of command.leases) if (this.leases.has(id)) this.#endLease(id);
        return this.#createAppliedReply();
      case 'expireFiles':
        expireFiles(this.tree, command.paths, command.wallSeconds);
        return this.#createAppliedReply();
      case 'advanceTime':
        this.tree.uncountedMs += Math.max(0, command.timeMs - this.tree.expiryTime);
        return this.#createAppliedReply();
      case 'checkpoint':
        // `LeaseChecker` checks deadlines by their effect.
        return command.term === at.term
          ? this.#createAppliedReply()
          : this.#createRefusedReply('ERR_BAD_ARGUMENT');
      case 'deleteTree': {
        const reply = deleteTree(this.tree, command);
        return reply ?? this.#rollBackAndReject('ERR_BAD_ARGUMENT');
      }
      case 'takeKeys':
        return takeKeys(this.tree, command);
      case 'etcd':
        return this.#copyEtcdEffect(at, actual);
      case 'found':
      case 'publish':
      case 'raiseVersion':
      case 'unreadable':
        // The model does not cover the commands that nodes issue themselves.
        return actual;
      default:
        return unreachable(command);
    }
  }

  #rollBackAndReject(code: ErrorCode): Reply {
    this.tree.rollBack();
    recordRejection(this.tree, code);
    return this.#createRefusedReply(code);
  }

  #grant(
    { index }: EntryPosition,
    { lengthMs, window: replyWindow }: Extract<Command, { kind: 'grant' }>,
    actual: Reply,
  ): Reply {
    if (actual.kind === 'refused') return this.#createRefusedReply(actual.code);
    const cachedReplies = new Map();
    const owner = this.#clientName ?? '';
    this.leases.set(index, {
      id: index,
      lengthMs,
      owner,
      replyWindow,
      ackedBelow: 1,
      cachedReplies,
    });
    return { kind: 'granted', revision: this.#revision, lease: index } as Reply;
  }

  #applyEnqueueCommand(
    at: EntryPosition,
    { prefix, body, lengthMs }: Extract<Command, { kind: 'enqueue' }>,
    actual: Reply,
  ): Reply {
    if (this.#isLengthRejected(actual)) return this.#createRefusedReply('ERR_BAD_ARGUMENT');
    const lease = leaseId(at.index);
    const { code } = write(this.tree, () => true, { kind: 'create', prefix, body, lease });
    if (code !== null) return this.#rollBackAndReject(code);
    this.#grant(at, { kind: 'grant', lengthMs, window: 0 }, this.#createAppliedReply());
    const revision = this.#revision;
    const names = this.tree.walk(`${prefix}**`).map(([each]) => each.slice(prefix.length));
    const before = names[names.indexOf(String(revision).padStart(16, '0')) - 1] ?? '';
    const isFirst = (before.split('/')[0] ?? '') < '0'.repeat(16);
    const previous = isFirst ? 0 : /^\d{16}$/.test(before) ? Number(before) || null : null;
    return { kind: 'enqueued', revision, lease, previous };
  }

  #createExpiringCounter(
    at: EntryPosition,
    { path, delta, guard, lengthMs }: Extract<Command, { kind: 'count' }> & { lengthMs: number },
    actual: Reply,
  ): Reply {
    if (this.#isLengthRejected(actual)) return this.#createRefusedReply('ERR_BAD_ARGUMENT');
    const set = {
      kind: 'set',
      path,
      body: utf8(`${delta}`),
      guard,
      lease: leaseId(at.index),
    } as const;
    const { code } = write(this.tree, () => true, set);
    if (code !== null) return this.#rollBackAndReject(code);
    this.#grant(
      at,
      { kind: 'grant', lengthMs, window: fileLeaseWindow },
      this.#createAppliedReply(),
    );
    return { kind: 'counted', revision: this.#revision, value: delta + 0 };
  }

  /** Copies the effect of an etcd command. `EtcdChecker` checks it against the client's request. */
  #copyEtcdEffect({ index, events = [] }: EntryPosition, actual: Reply): Reply {
    const outcome = actual.kind === 'etcd' ? actual.outcome : null;
    if (outcome?.kind === 'granted') {
      const lease = {
        id: index,
        lengthMs: outcome.ttlSeconds * 1000,
        owner: this.#clientName ?? '',
      };
      this.leases.set(index, { ...lease, replyWindow: 0, ackedBelow: 1, cachedReplies: new Map() });
    } else if (outcome?.kind === 'revoked') this.#endLease(outcome.lease);
    else {
      for (const { kind, path, body, lease } of events) {
        if (kind === 'set') this.tree.set(path, body, lease);
        else this.tree.delete(path);
      }
    }
    return actual;
  }

  #endLease(id: number): void {
    // The keys of an etcd lease are deleted in key order.
    const toKey = (path: string): string => etcdPathToKey(path) ?? '';
    const paths = this.tree.getLeasePaths(id).toSorted((a, b) => compareText(toKey(a), toKey(b)));
    for (const path of paths) this.tree.delete(path);
    this.leases.delete(id);
  }
}

const isForOneFile = ({ replyWindow, ackedBelow, cachedReplies }: NaiveLease): boolean =>
  replyWindow === fileLeaseWindow && ackedBelow === 1 && cachedReplies.size === 0;

function isInWindow(session: NaiveLease, seq: number, ackedBelow: number): boolean {
  const { replyWindow, ackedBelow: known } = session;
  return seq >= known && seq >= ackedBelow && seq < Math.max(known, ackedBelow) + replyWindow;
}

/**
 * Takes keys from an existing key space, or from a new one with the default start value. It assumes
 * that the cluster was never restored from backup.
 */
function takeKeys(
  tree: NaiveTree,
  { space, form, count, random }: Extract<Command, { kind: 'takeKeys' }>,
): Reply {
  const at = path(`/ctl/keys/${space}`);
  const before = tree.fileAt(at);
  const known = JSON.parse(before === null ? '{}' : decodeUtf8(before.body));
  const { sets = 0, next = 1 } = known;
  const keyForm = known.form ?? form ?? 'uuid';
  const more = { uuid: '', number: ',"epoch":1', short: '' }[keyForm as 'uuid'];
  const counted = keyForm === 'uuid' ? '' : `,"next":${next + count}`;
  const end = keyForm === 'short' ? ',"start":1,"skip":10000' : '';
  tree.set(at, utf8(`{"form":"${keyForm}","sets":${sets + 1}${more}${counted}${end}}`), 0);
  const { revision } = tree;
  const first = { uuid: revision, number: 1_000_000_000_000 + next, short: next }[
    keyForm as 'uuid'
  ];
  const drawn = keyForm === 'uuid' ? random : 0;
  return { kind: 'keys', revision, form: keyForm, first, random: drawn, count } as Reply;
}
