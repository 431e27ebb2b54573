import {
  type ClusterError,
  type ErrorBoundary,
  isExpiry,
  type LeaseId,
  limits,
  parseRevisionMismatch,
  passToBoundary,
  type Revision,
  revision,
} from '../../../../base/index.ts';
import type { Glob, Path } from '../../../../core/paths/index.ts';
import {
  type Command,
  findExceededDirectory,
  hiddenQuotaRefusal,
  leaseKey,
  type Reply,
  scanIsDirectory,
  type View,
} from '../../../../core/tree/index.ts';
import type {
  Cancel,
  ClientNode,
  EventWatcher,
  LeaseWaiter,
  NodeHandle,
  PastChangesQuery,
  PastEventSearch,
  PinStep,
  ProposalWaiter,
  ViewWaiter,
  Write,
} from '../../../node/index.ts';
import { highestAncestor, permissionDenied, type Scope } from './scope.ts';
import { ScopedViews } from './scoped-views.ts';

/** The client's current permissions, which may change while a request is waiting. */
export type CurrentPermissions = {
  readonly scope: () => Scope;
  /**
   * Returns the error that all requests currently fail with, or `null` if the permissions are
   * valid.
   */
  readonly getAccessError: () => ClusterError | null;
};

export type FilteredWatcher = EventWatcher & {
  /** Called in place of `onEvent` for a matching event that the client may not read. */
  readonly onHiddenEvent?: () => void;
};

/**
 * Wraps a node for clients other than operators: unreadable files appear not to exist, and
 * unauthorised writes are rejected. All their requests go through this class, in every protocol.
 * Its callbacks run in the apply loop, so they pass their exceptions to the waiter's
 * `ErrorBoundary`.
 */
export class AuthorizedNode implements ClientNode {
  readonly #node: NodeHandle;
  readonly #permissions: CurrentPermissions;
  #cachedScopedViews: { readonly scope: Scope; readonly views: ScopedViews } | null = null;

  constructor(node: NodeHandle, permissions: CurrentPermissions) {
    this.#node = node;
    this.#permissions = permissions;
  }

  get id(): ClientNode['id'] {
    return this.#node.id;
  }

  get values(): ClientNode['values'] {
    return this.#node.values;
  }

  view(): ReturnType<ClientNode['view']> {
    const state = this.#node.view();
    return { ...this.#filterView(state), limits: state.limits };
  }

  checkLocalRead(path: Path | null): ClusterError | null {
    return this.#node.checkLocalRead(path);
  }

  waitForLocalRead(path: Path | null, isBrief: boolean, onEnded: () => void): Cancel {
    return this.#node.waitForLocalRead(path, isBrief, onEnded);
  }

  viewAt(at: Revision): View | 'compacted' | 'future' {
    const view = this.#node.viewAt(at);
    return typeof view === 'string' ? view : this.#filterView(view);
  }

  pin(at: Revision, step: PinStep): void {
    this.#node.pin(at, step);
  }

  read(waiter: ViewWaiter): void {
    this.#node.read(this.#withFilteredView(waiter));
  }

  waitForRevision(at: Revision, waiter: ViewWaiter): Cancel {
    return this.#node.waitForRevision(at, this.#withFilteredView(waiter));
  }

  findPastEvent(glob: Glob, from: Revision, revisionsMax: number): PastEventSearch {
    const scope = this.#permissions.scope();
    const end = from + revisionsMax;
    for (let nextRevision = from, matchCost = 0; ;) {
      const past = this.#node.findPastEvent(glob, nextRevision, end - nextRevision);
      if (past.kind !== 'found') return past;
      matchCost += past.matchCost;
      if (scope.mayRead(past.event.path)) return { ...past, matchCost };
      nextRevision = revision(past.event.revision + 1);
      if (nextRevision >= end || matchCost >= limits.watchSearchWork)
        return { kind: 'none', nextRevision };
    }
  }

  entryEndAt(at: Revision): Revision {
    return this.#node.entryEndAt(at);
  }

  scanPastChanges(query: PastChangesQuery): ReturnType<ClientNode['scanPastChanges']> {
    const mayRead = (path: Path): boolean => this.#permissions.scope().mayRead(path);
    return this.#node.scanPastChanges({ ...query, mayRead });
  }

  watch(glob: Glob, from: Revision, watcher: FilteredWatcher & ErrorBoundary): Cancel {
    return this.#node.watch(glob, from, {
      onEvent: (event) => {
        try {
          if (this.#permissions.scope().mayRead(event.path)) watcher.onEvent(event);
          else watcher.onHiddenEvent?.();
        } catch (error) {
          passToBoundary(watcher, error);
        }
      },
      onCompacted: (oldest) => watcher.onCompacted(oldest),
      onSubscribed: (state) => watcher.onSubscribed?.(state),
    });
  }

  propose(write: Write & { readonly waiter: ErrorBoundary }): void {
    const { command, waiter } = write;
    const scope = this.#permissions.scope();
    // This node may not have applied a grant yet that the user already relies on.
    const isLeftToApply = scope.userAccess !== undefined && command.kind === 'etcd';
    const reason =
      this.#permissions.getAccessError() ?? (isLeftToApply ? null : scope.checkCommand(command));
    if (reason !== null) return waiter.onFailed(reason);
    const redactingWaiter: ProposalWaiter = {
      onApplied: (reply) => {
        try {
          waiter.onApplied(this.#redactReply(command, reply));
        } catch (error) {
          passToBoundary(waiter, error);
        }
      },
      onFailed: (error) => waiter.onFailed(error),
      isOverdue: waiter.isOverdue,
    };
    this.#node.propose({ ...write, waiter: redactingWaiter });
  }

  /** Renews the client's own leases. Leases of other clients are reported as expired. */
  keepAlive(leases: readonly LeaseId[], renew: boolean, waiter: LeaseWaiter & ErrorBoundary): void {
    const { leases: known } = this.#node.view();
    if (leases.every((id) => known.has(leaseKey(id)))) {
      return this.#keepOwnLeasesAlive(leases, renew, waiter);
    }
    // This node may lag behind the one that granted the lease, so wait for a read barrier.
    this.#node.read({
      onReady: () => {
        try {
          this.#keepOwnLeasesAlive(leases, renew, waiter);
        } catch (error) {
          passToBoundary(waiter, error);
        }
      },
      onFailed: (error) => waiter.onFailed(error),
    });
  }

  #keepOwnLeasesAlive(leases: readonly LeaseId[], renew: boolean, waiter: LeaseWaiter): void {
    const reason = this.#permissions.getAccessError();
    if (reason !== null) return waiter.onFailed(reason);
    const { leases: known } = this.#node.view();
    const scope = this.#permissions.scope();
    const isOwn = leases.map((id) => {
      if (isExpiry(id)) return true;
      const lease = known.get(leaseKey(id));
      return (
        lease !== undefined &&
        scope.maySeeLease(lease) &&
        scope.userAccess?.mayAccessLease('write', lease) !== false
      );
    });
    const own = leases.filter((_, i) => isOwn[i]);
    if (own.length === 0) return waiter.onRemainingMs(leases.map(() => 0));
    this.#node.keepAlive(own, renew, {
      onRemainingMs: (leftMs) => {
        let at = 0;
        waiter.onRemainingMs(isOwn.map((isVisible) => (isVisible ? (leftMs[at++] ?? 0) : 0)));
      },
      onFailed: (error) => waiter.onFailed(error),
    });
  }

  stateAgeMs(): number | null {
    return this.#node.stateAgeMs();
  }

  estimateExpiryTime(): number {
    return this.#node.estimateExpiryTime();
  }

  oldestRevision(): Revision {
    return this.#node.oldestRevision();
  }

  isServing(): boolean {
    return this.#node.isServing();
  }

  onDiverged(listener: () => void): Cancel {
    return this.#node.onDiverged(listener);
  }

  onMembershipChange(listener: () => void): Cancel {
    return this.#node.onMembershipChange(listener);
  }

  status(): ReturnType<ClientNode['status']> {
    return this.#node.status();
  }

  #filterView(view: View): View {
    const scope = this.#permissions.scope();
    if (this.#cachedScopedViews?.scope !== scope)
      this.#cachedScopedViews = { scope, views: new ScopedViews(scope) };
    return this.#cachedScopedViews.views.filter(view);
  }

  #withFilteredView(waiter: ViewWaiter & ErrorBoundary): ViewWaiter {
    return {
      onReady: (view) => {
        try {
          waiter.onReady(this.#filterView(view));
        } catch (error) {
          passToBoundary(waiter, error);
        }
      },
      onFailed: (error) => waiter.onFailed(error),
    };
  }

  /**
   * A write fails if a file exists above its path, or files exist below it. The conflict itself
   * cannot be hidden from a client that may write there, but its details can: if the conflicting
   * file is unreadable, this returns a permission error instead. A quota's usage is hidden likewise.
   */
  #redactReply(command: Command, reply: Reply): Reply {
    if (reply.kind !== 'refused') return reply;
    const { code } = reply;
    const full = code === 'ERR_QUOTA_EXCEEDED' ? findExceededDirectory(reply.detail) : null;
    if (full !== null && !this.#permissions.scope().mayReadAllIn(full))
      return { ...reply, detail: hiddenQuotaRefusal };
    const state = this.#node.view();
    const visible = this.#filterView(state);
    const hasFileAbove = (path: Path): boolean => {
      const above = highestAncestor(path, (ancestor) => !state.directories.has(ancestor));
      return above !== null && visible.files.has(above);
    };
    const isVisible =
      code === 'ERR_NOT_DIRECTORY'
        ? writtenPaths(command).some(hasFileAbove)
        : !(code === 'ERR_IS_DIRECTORY' || isDirectoryMismatch(reply)) ||
          hasVisibleDirectory(visible, writtenPaths(command));
    if (isVisible) return reply;
    const { code: denial, message } = permissionDenied('permission to read the conflicting path');
    return { ...reply, code: denial, detail: message };
  }
}

/**
 * Returns true if a readable file exists below one of `paths`. This runs in the apply loop and
 * cannot pause, so it gives up after `limits.refusalScanSteps`. The write is then rejected with the
 * less specific error.
 */
function hasVisibleDirectory(view: View, paths: readonly Path[]): boolean {
  let steps = 0;
  for (const path of paths) {
    const scan = scanIsDirectory(view, path);
    let step = scan.next();
    for (; step.done !== true; step = scan.next()) {
      if (++steps > limits.refusalScanSteps) return false;
    }
    if (step.value) return true;
  }
  return false;
}

/** Returns true if a revision guard failed because the path is a directory (revision -2). */
const isDirectoryMismatch = ({ code, detail }: { code: string; detail: string }): boolean =>
  code === 'ERR_REV_MISMATCH' && parseRevisionMismatch(detail)?.currentRevision === -2;

function writtenPaths(command: Command): readonly Path[] {
  switch (command.kind) {
    case 'set':
    case 'delete':
    case 'count':
      return [command.path];
    case 'create':
    case 'enqueue':
      return [command.prefix as Path];
    case 'transaction':
      return [...command.ifTrue, ...command.ifFalse].flatMap((operation) =>
        operation.kind === 'get' ? [] : writtenPaths(operation),
      );
    default:
      return [];
  }
}
