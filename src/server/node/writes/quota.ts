// The memory quota. Writes are checked before they are proposed and never while they are applied,
// so nodes with different quotas or releases still compute the same state.
import {
  ClusterError,
  decodeUtf8,
  fileLeaseWindow,
  formatByteSize,
  limits,
  listMembers,
  type NodeId,
  noSession,
} from '../../../base/index.ts';
import { nodeFile } from '../../../core/paths/index.ts';
import {
  type Command,
  commandGrowth,
  type InSession,
  type Operation,
  replyGrowth,
  type TreeState,
  treeUsage,
} from '../../../core/tree/index.ts';
import { decodeEnvelope } from '../../../protocol/index.ts';
import type { CommonDeps } from '../common.ts';
import { canGrowTree } from '../refusals.ts';
import type { MemoryStatus } from '../types.ts';

export type QuotaDeps = Pick<CommonDeps, 'id' | 'memory'> & {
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
  #quotaBytes: number;
  #limitedBy: NodeId;
  /**
   * The lowest usage by leases and sessions since the quota was reached; infinite below the quota.
   */
  #leaseBytesWhenFull = Number.POSITIVE_INFINITY;

  constructor(deps: QuotaDeps) {
    this.#deps = deps;
    this.#quotaBytes = deps.memory.quotaBytes;
    this.#limitedBy = deps.id;
    this.refresh();
  }

  status(): MemoryStatus | null {
    if (!Number.isFinite(this.#quotaBytes)) return null;
    return {
      usedBytes: treeUsage(this.#deps.applier.state),
      quotaBytes: this.#quotaBytes,
      limitedBy: this.#limitedBy,
    };
  }

  /** Every member holds the whole tree, so the smallest quota that a member has published applies. */
  refresh(): void {
    const { id, memory, applier } = this.#deps;
    const { membership } = applier.state;
    this.#quotaBytes = memory.quotaBytes;
    this.#limitedBy = id;
    for (const member of listMembers(membership)) {
      const bytes = member === id ? memory.quotaBytes : readPublishedQuota(applier.state, member);
      // Break ties by id, so that all nodes name the same member when several have the smallest
      // quota.
      if (bytes > this.#quotaBytes || (bytes === this.#quotaBytes && member > this.#limitedBy))
        continue;
      this.#quotaBytes = bytes;
      this.#limitedBy = member;
    }
    this.#updateLeaseBytesWhenFull();
  }

  /**
   * Decides whether `command` may be proposed. It waits if the commands in flight could use up the
   * rest of the quota, because their reservations are only upper bounds.
   *
   * @param reserved  the sum reserved for this node's earlier commands.
   */
  admit(command: Command, inSession: InSession, reserved: number): Admission {
    const { state } = this.#deps.applier;
    const quota = this.#quotaBytes;
    const used = treeUsage(state);
    const margin = this.#marginBytes;
    const growth = commandGrowth(state, command);
    const limit = growth > 0 ? this.#limitFor(command) : quota;
    if (growth > 0 && (used >= limit || used + growth > limit + margin))
      return this.createExceededError();
    const retained = inSession.session === noSession ? 0 : replyGrowth(state, command);
    this.#updateLeaseBytesWhenFull();
    const isSessionBudgetSpent = state.leaseBytes >= this.#leaseBytesWhenFull + margin;
    if (isSessionBudgetSpent && (retained > 0 || growsSession(command, inSession))) {
      return sessionsFull();
    }
    const bytes = growth + Math.min(retained, state.limits.sessionReplyBytesMax);
    if (bytes === 0 || reserved === 0) return bytes;
    const mustWait = reserved + bytes > margin || (growth > 0 && used + reserved >= limit);
    return mustWait ? 'wait' : bytes;
  }

  /**
   * Returns true if the leader must reject a forwarded batch. The follower's own check is not
   * enough: it may lag, or run a release without a quota.
   */
  rejectsForwarded(commands: readonly Uint8Array[]): boolean {
    const { state } = this.#deps.applier;
    const used = treeUsage(state);
    if (used < this.#quotaBytes) return false;
    return commands.some((bytes) => {
      const { command } = decodeEnvelope(bytes);
      return commandGrowth(state, command) > 0 && used >= this.#limitFor(command);
    });
  }

  createExceededError(): ClusterError {
    const { state } = this.#deps.applier;
    const address = state.membership.addresses.get(this.#limitedBy) ?? this.#limitedBy;
    const figures = Number.isFinite(this.#quotaBytes)
      ? `the data uses ${formatByteSize(treeUsage(state))} and the node at ${address} allows ${formatByteSize(this.#quotaBytes)}`
      : 'the leader rejected the write';
    return new ClusterError(
      'ERR_QUOTA_EXCEEDED',
      `memory quota exceeded: ${figures}; delete files, or restart each node with more memory or a larger --quota`,
    );
  }

  /**
   * Records how much memory leases and sessions used when the quota was reached. Clients need
   * sessions to delete files, so sessions get a reserve above that amount, even if leases filled
   * the quota.
   */
  #updateLeaseBytesWhenFull(): void {
    const { state } = this.#deps.applier;
    this.#leaseBytesWhenFull =
      treeUsage(state) < this.#quotaBytes
        ? Number.POSITIVE_INFINITY
        : Math.min(this.#leaseBytesWhenFull, state.leaseBytes);
  }

  /** The last write may cross the quota by this much, and each node has at most this much in flight. */
  get #marginBytes(): number {
    return Math.max(2 * limits.valueBytesMax, this.#quotaBytes / 16);
  }

  /**
   * Returns the memory limit for `command`. Updates of a registered service instance get extra
   * room: reporting `failing` or `draining` enlarges its file, and if that write failed, gateways
   * would keep using the instance.
   */
  #limitFor(command: Command): number {
    const isReport = updatesInstance(this.#deps.applier.state, command);
    return isReport ? this.#quotaBytes + 2 * this.#marginBytes : this.#quotaBytes;
  }
}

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

/** Returns true if `command` adds data in some state. A follower fails these commands of a rejected batch. */
export const mayGrow = (command: Command): boolean =>
  canGrowTree(command) || (command.kind === 'grant' && command.window === fileLeaseWindow);

/**
 * Returns the quota that a node published in its `quota` file. Operators can overwrite the file; a
 * malformed value is ignored until the node publishes it again.
 */
export function readPublishedQuota({ files }: TreeState, member: NodeId): number {
  const body = files.get(nodeFile(member, 'quota'))?.body;
  const text = body === undefined || body.length > 15 ? '' : decodeUtf8(body);
  return /^[1-9][0-9]*$/.test(text) ? Number(text) : Number.POSITIVE_INFINITY;
}

const growsSession = (command: Command, { session, seq, ackedBelow }: InSession): boolean =>
  command.kind === 'grant' || (session !== noSession && seq - ackedBelow >= repliesWhenFull);

const sessionsFull = (): ClusterError =>
  new ClusterError(
    'ERR_OVERLOADED',
    'The memory quota is reached and sessions have used up their reserve; close idle clients, or delete files over HTTP, which needs no session',
  );
