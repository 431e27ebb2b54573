// Enforces the quotas. Writes are checked before they are proposed and never while they are applied,
// so nodes with different quotas or releases still compute the same state.
import {
  ClusterError,
  fileLeaseWindow,
  formatByteSize,
  getAdvice,
  limits,
  noSession,
} from '../../../base/index.ts';
import {
  type Command,
  commandGrowth,
  etcdGrowthBound,
  type InSession,
  type Operation,
  overheadBytes,
  replyGrowth,
  type TreeState,
} from '../../../core/tree/index.ts';
import { decodeEnvelope } from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import { canGrowTree } from '../refusals.ts';
import type { QuotaStatus } from '../types.ts';
import { type ClusterQuota, findClusterQuotas, quotaUsage } from './cluster-quotas.ts';
import { checkQueueShare } from './queue-share.ts';
import { QuotaReserve } from './quota-reserve.ts';

export type QuotaDeps = Pick<CommonDeps, 'id' | 'memory'> & {
  readonly options?: Pick<CommonDeps['options'], 'program'>;
  readonly applier: { readonly state: TreeState };
};

/** The bytes to reserve for a command, the reason to reject it, or that it must wait its turn. */
export type Admission = number | ClusterError | 'wait';

/**
 * When the quota is reached, each session may still have this many unacknowledged responses, so
 * that its client can delete files.
 */
const repliesWhenFull = 4;

export class Quota {
  readonly #deps: QuotaDeps;
  readonly #reserve = new QuotaReserve();
  #quotas: readonly ClusterQuota[] = [];
  #stateAtRefresh: TreeState | null = null;
  #ownBytesAtRefresh: number | undefined;
  /**
   * The lowest usage by leases and sessions since the quota was reached; infinite below the quota.
   */
  #leaseBytesWhenFull = Number.POSITIVE_INFINITY;

  constructor(deps: QuotaDeps) {
    this.#deps = deps;
    this.refresh();
  }

  get clusterQuotas(): readonly ClusterQuota[] {
    return this.#quotas;
  }

  status(resource: ClusterQuota['resource']): QuotaStatus | null {
    const quota = this.#findTightest(this.#quotas.filter((one) => one.resource === resource));
    if (quota === null) return null;
    const { quotaBytes, limitedBy } = quota;
    return { usedBytes: quotaUsage(this.#deps.applier.state, quota), quotaBytes, limitedBy };
  }

  /** Reads the members' quotas again, unless nothing has changed. */
  refresh(): void {
    const { id, memory, applier } = this.#deps;
    const ownBytes = memory?.quotaBytes;
    if (applier.state === this.#stateAtRefresh && ownBytes === this.#ownBytesAtRefresh) return;
    this.#quotas = findClusterQuotas(applier.state, id, memory);
    this.#stateAtRefresh = applier.state;
    this.#ownBytesAtRefresh = ownBytes;
    this.#updateLeaseBytesWhenFull(this.#findTightest());
  }

  /**
   * Decides whether `command` may be proposed. It waits if the commands in flight could use up the
   * rest of the quota, because their reservations are only upper bounds.
   *
   * @param reserved  the sum reserved for this node's earlier commands.
   */
  admit(command: Command, inSession: InSession, reserved: number): Admission {
    const { state } = this.#deps.applier;
    if (state.behaviourVersion !== this.#stateAtRefresh?.behaviourVersion) this.refresh();
    const quota = this.#findTightest();
    if (quota === null) return 0;
    const used = quotaUsage(state, quota);
    const margin = marginBytes(quota);
    const growth = commandGrowth(state, command);
    const queueRefusal = growth > 0 ? checkQueueShare(state, this.#quotas, command) : null;
    if (queueRefusal !== null) return queueRefusal;
    const limit = growth > 0 ? this.#limitFor(quota, command) : quota.quotaBytes;
    const isExcess = growth > 0 && (used >= limit || used + growth > limit + margin);
    if (isExcess && !this.#reserve.admits(state, command, used)) return this.createExceededError();
    const retained = inSession.session === noSession ? 0 : replyGrowth(state, command);
    this.#updateLeaseBytesWhenFull(quota);
    const isSessionBudgetSpent = getSessionBytes(state) >= this.#leaseBytesWhenFull + margin;
    if (isSessionBudgetSpent && (retained > 0 || growsSession(command, inSession))) {
      return sessionsFull();
    }
    const bytes = growth + Math.min(retained, state.limits.sessionReplyBytesMax);
    if (bytes === 0 || reserved === 0) return bytes;
    const mustWait =
      reserved + bytes > margin || (growth > 0 && !isExcess && used + reserved >= limit);
    return mustWait ? 'wait' : bytes;
  }

  /**
   * Returns the bytes to reserve for an etcd command that fits easily even if all its keys are new,
   * which saves a search for each key. Otherwise it returns `null`, and `admit` must decide.
   */
  admitIfAmple(command: Command, inSession: InSession, reserved: number): number | null {
    const { state } = this.#deps.applier;
    if (command.kind !== 'etcd' || inSession.session !== noSession) return null;
    if (state.behaviourVersion !== this.#stateAtRefresh?.behaviourVersion) return null;
    const quota = this.#findTightest();
    if (quota === null || freeBytes(state, quota) < 2 * marginBytes(quota)) return null;
    this.#updateLeaseBytesWhenFull(quota);
    const bytes = etcdGrowthBound(command.action);
    return reserved + bytes <= marginBytes(quota) / 2 ? bytes : null;
  }

  /**
   * Returns true if the leader must reject a forwarded batch. The follower's own check is not
   * enough: it may lag, or run a release without a quota.
   */
  rejectsForwarded(commands: readonly Uint8Array[]): boolean {
    const { state } = this.#deps.applier;
    const quota = this.#findTightest();
    if (quota === null || freeBytes(state, quota) > 0) return false;
    const used = quotaUsage(state, quota);
    return commands.some((bytes) => {
      const { command } = decodeEnvelope(bytes);
      const isExcess = commandGrowth(state, command) > 0 && used >= this.#limitFor(quota, command);
      return isExcess && !this.#reserve.admits(state, command, used);
    });
  }

  /**
   * Returns a test for the commands to fail in a batch that the leader has rejected. A lock is submitted
   * again without the data that shared its batch.
   */
  selectRejected(commands: readonly Uint8Array[]): (bytes: Uint8Array) => boolean {
    const { state } = this.#deps.applier;
    const quota = this.#findTightest();
    const used = quota === null ? 0 : quotaUsage(state, quota);
    const grows = (bytes: Uint8Array): boolean => mayGrow(decodeEnvelope(bytes).command);
    const addsData = (bytes: Uint8Array): boolean =>
      grows(bytes) && !this.#reserve.admits(state, decodeEnvelope(bytes).command, used);
    return commands.some(addsData) ? addsData : grows;
  }

  createExceededError(): ClusterError {
    const { state } = this.#deps.applier;
    const quota = this.#findTightest();
    const figures =
      quota === null
        ? 'the leader rejected the write'
        : `the data uses ${formatByteSize(quotaUsage(state, quota))} and the node at ${state.membership.addresses.get(quota.limitedBy) ?? quota.limitedBy} allows ${formatByteSize(quota.quotaBytes)}`;
    const resource = quota?.resource ?? 'memory';
    const { option } = getAdvice(this.#deps.options?.program);
    const remedy =
      resource === 'disk'
        ? `a larger ${option('disk-quota')}`
        : `more memory or a larger ${option('quota')}`;
    return new ClusterError(
      'ERR_QUOTA_EXCEEDED',
      `${resource} quota exceeded: ${figures}; delete files, or restart each node with ${remedy}`,
    );
  }

  /** Returns the quota with the least free space. */
  #findTightest(quotas = this.#quotas): ClusterQuota | null {
    const { state } = this.#deps.applier;
    let tightest: ClusterQuota | null = null;
    for (const quota of quotas) {
      if (tightest === null || freeBytes(state, quota) < freeBytes(state, tightest))
        tightest = quota;
    }
    return tightest;
  }

  /**
   * Records how much memory leases and sessions used when the quota was reached. Clients need
   * sessions to delete files, so sessions get a reserve above that amount, even if leases filled
   * the quota.
   */
  #updateLeaseBytesWhenFull(quota: ClusterQuota | null): void {
    const { state } = this.#deps.applier;
    const hasRoom = quota === null || freeBytes(state, quota) > 0;
    if (hasRoom) this.#reserve.reset();
    this.#leaseBytesWhenFull = hasRoom
      ? Number.POSITIVE_INFINITY
      : Math.min(this.#leaseBytesWhenFull, getSessionBytes(state));
  }

  /**
   * Returns the limit for `command`. Updates of a registered service instance get extra
   * room: reporting `failing` or `draining` enlarges its file, and if that write failed, gateways
   * would keep using the instance.
   */
  #limitFor(quota: ClusterQuota, command: Command): number {
    const { state } = this.#deps.applier;
    if (!updatesInstance(state, command)) return quota.quotaBytes;
    return quota.quotaBytes + 2 * marginBytes(quota) + this.#reserve.getUsedBytesMax(state);
  }
}

/** Omits the other leases and the entries of locks in them, which have their own reserve. */
const getSessionBytes = ({ leaseBytes, leaseCounts, reserved }: TreeState): number =>
  leaseBytes -
  leaseCounts.leases * overheadBytes.lease -
  reserved.lockCount * overheadBytes.leasedFile;

const freeBytes = (state: TreeState, quota: ClusterQuota): number =>
  quota.quotaBytes - quotaUsage(state, quota);

/** The last write may cross the quota by this much, and each node has at most this much in flight. */
const marginBytes = ({ quotaBytes }: ClusterQuota): number =>
  Math.max(2 * limits.valueBytesMax, quotaBytes / 16);

function updatesInstance(state: TreeState, command: Command | Operation): boolean {
  if (command.kind === 'transaction') {
    const operations = [...command.ifTrue, ...command.ifFalse];
    return operations.every((operation) => updatesInstance(state, operation));
  }
  return (
    command.kind === 'set' &&
    command.path.startsWith('/service/') &&
    command.body.length <= limits.serviceFileBytesMax &&
    state.files.has(command.path)
  );
}

/** Returns true if `command` adds data in some state. */
const mayGrow = (command: Command): boolean =>
  canGrowTree(command) || (command.kind === 'grant' && command.window === fileLeaseWindow);

const growsSession = (command: Command, { session, seq, ackedBelow }: InSession): boolean =>
  command.kind === 'grant' || (session !== noSession && seq - ackedBelow >= repliesWhenFull);

const sessionsFull = (): ClusterError =>
  new ClusterError(
    'ERR_OVERLOADED',
    'The quota is reached and sessions have used up their reserve; close idle clients, or delete files over HTTP, which needs no session',
  );
