import {
  ClusterError,
  isJoint,
  type LogIndex,
  type Membership,
  type Term,
} from '../../../base/index.ts';
import type { Input, Position, RaftView, Receipt } from '../../../core/raft/index.ts';
import { refusalError } from '../refusals.ts';

export type ChangeInput = Extract<Input, { readonly kind: 'changeMembership' | 'transfer' }>;

type PendingChange = {
  readonly isTransfer: boolean;
  readonly deadlineMs: number;
  readonly resolve: () => void;
  readonly reject: (error: ClusterError) => void;
  /**
   * The input for the core, or `null` once it was submitted. A request that times out before then
   * is never submitted.
   */
  unsubmittedInput: Input | null;
  /** The log position of the change, once the core has appended it. */
  appendedAt: { readonly first: LogIndex; readonly term: Term } | null;
  /** True once the Raft core has accepted the leadership transfer. */
  isLeadershipTransferAccepted: boolean;
};

/** Tracks pending membership changes and leadership transfers. There are only a few at a time. */
export class MembershipChanges {
  readonly #pendingMax: number;
  readonly #pendingById = new Map<number, PendingChange>();

  constructor(pendingMax: number) {
    this.#pendingMax = pendingMax;
  }

  get isFull(): boolean {
    return this.#pendingById.size >= this.#pendingMax;
  }

  /** Registers a request, and returns a promise for its outcome. */
  addRequest(input: ChangeInput, deadlineMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#pendingById.set(input.requestId, {
        isTransfer: input.kind === 'transfer',
        deadlineMs,
        resolve,
        reject,
        unsubmittedInput: input,
        appendedAt: null,
        isLeadershipTransferAccepted: false,
      });
    });
  }

  /** Returns the inputs that have not been submitted to the core yet, in order. */
  takeInputs(): Input[] {
    const inputs: Input[] = [];
    for (const waiting of this.#pendingById.values()) {
      if (waiting.unsubmittedInput === null) continue;
      inputs.push(waiting.unsubmittedInput);
      waiting.unsubmittedInput = null;
    }
    return inputs;
  }

  /** Ignores the receipts of other requests. */
  onReceipt(receipt: Receipt, core: Pick<RaftView, 'leader' | 'membership'>): void {
    const waiting = this.#pendingById.get(receipt.requestId);
    if (waiting === undefined) return;
    if (receipt.kind === 'appended') {
      waiting.appendedAt = { first: receipt.firstIndex, term: receipt.term };
    } else if (receipt.kind === 'refused') {
      this.#pendingById.delete(receipt.requestId);
      waiting.reject(refusalError(receipt.reason, receipt.detail, core));
    } else if (waiting.isTransfer) {
      waiting.isLeadershipTransferAccepted = true;
    } else {
      this.#pendingById.delete(receipt.requestId);
      waiting.resolve();
    }
  }

  /**
   * Resolves or rejects the pending changes that this membership completes. Call when it is applied
   * to the tree.
   */
  onMembershipApplied(membership: Membership, at: Position): void {
    if (isJoint(membership)) return;
    for (const [id, { appendedAt: appended, resolve, reject }] of this.#pendingById) {
      if (appended === null || at.index < appended.first) continue;
      this.#pendingById.delete(id);
      // An entry from another leader may have completed this change or replaced it.
      if (at.term === appended.term) resolve();
      else reject(unknownOutcome());
    }
  }

  /**
   * Settles the running transfers. They succeed if this node is no longer leader, and fail if the
   * core aborted the transfer.
   */
  settleTransfers(led: 'stillLeader' | 'steppedDown'): void {
    for (const [id, { isTransfer, isLeadershipTransferAccepted, resolve, reject }] of this
      .#pendingById) {
      if (!isTransfer || !isLeadershipTransferAccepted) continue;
      this.#pendingById.delete(id);
      if (led === 'steppedDown') resolve();
      else
        reject(
          new ClusterError('ERR_TIMEOUT', 'Leadership transfer timed out: no voter took over'),
        );
    }
  }

  /**
   * Fails requests that have timed out. If a stalled disk kept a request from reaching the core, it
   * has no effect and never will. Otherwise the leader has changed, and the appended entry may or
   * may not be committed.
   */
  expire(nowMs: number): void {
    this.#failWhere(
      ({ deadlineMs }) => deadlineMs <= nowMs,
      () =>
        new ClusterError(
          'ERR_TIMEOUT',
          'The membership change could not be started in time; nothing was changed',
        ),
    );
  }

  /**
   * Fails all requests. Those that never reached the core get the given error; the others have an
   * unknown outcome.
   */
  failAll(notStarted: ClusterError): void {
    this.#failWhere(
      () => true,
      () => notStarted,
    );
  }

  #failWhere(matches: (waiting: PendingChange) => boolean, notStarted: () => ClusterError): void {
    for (const [id, waiting] of this.#pendingById) {
      if (!matches(waiting)) continue;
      this.#pendingById.delete(id);
      waiting.reject(waiting.unsubmittedInput !== null ? notStarted() : unknownOutcome());
    }
  }
}

const unknownOutcome = () =>
  new ClusterError(
    'ERR_OUTCOME_UNKNOWN',
    'The membership change was started, but its outcome is unknown',
  );
