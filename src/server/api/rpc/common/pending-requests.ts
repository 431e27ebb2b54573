import {
  type ChangeLabel,
  ClusterError,
  type Effect,
  type ErrorBoundary,
  limits,
  type Revision,
  revision,
} from '../../../../base/index.ts';
import type { Path } from '../../../../core/paths/index.ts';
import type { Command, Event, InSession, Reply, View } from '../../../../core/tree/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import type { Cancel, ClientNode, ProposalWaiter, ViewWaiter } from '../../../node/index.ts';
import type { AccountUsage, WriteWaiter } from '../account-limits/account-usage.ts';
import {
  isAuditedForAllClients,
  mayChangeAccounts,
  mayChangeControlFiles,
  withAudit,
} from '../auth/audit.ts';
import { permissionDenied } from '../auth/scope.ts';
import { estimates } from '../memory/estimates.ts';
import type { AbandonableWait, ClientConnection, Responder } from './client-connection.ts';
import { checkKeySpace } from './validation.ts';

/**
 * Clamps a revision from a client to the range 1 to `Number.MAX_SAFE_INTEGER`. The maximum is in
 * effect always in the future.
 */
export const clampRevision = (rev: number): Revision =>
  revision(Math.min(Math.max(Math.trunc(rev), 1), Number.MAX_SAFE_INTEGER));

export const compactedError = (requested: number, oldest: Revision): ClusterError =>
  new ClusterError(
    'ERR_COMPACTED',
    `Cannot read revision ${requested}: the oldest revision on this node is ${oldest}`,
  );

/** Returns true if a read at `rev` reads the latest state. */
export const readsLatestState = (node: ClientNode, rev: number | null): boolean =>
  rev === null || rev === node.view().revision;

/**
 * The cost of examining a past revision and of sending an event, in scan steps (one step is about
 * one examined file).
 */
export const scanStepsPerRevision = 2;
export const scanStepsPerEvent = 16;

export const estimateWait = <R>(responder: Responder<R>, request: R): number =>
  responder.estimateRequest(request) - estimates.request + estimates.wait;

export const tooManyWaitsError = ({
  account,
  limits,
  waitCount,
}: Responder<unknown>['client']): ClusterError =>
  account?.checkWatch() ??
  new ClusterError(
    'ERR_OVERLOADED',
    waitCount >= limits.watchersPerConnectionMax
      ? `Cannot wait: this connection has reached its limit of ${limits.watchersPerConnectionMax} waits`
      : 'Cannot wait: this node or connection has as many watches as its memory allows; use another node or fewer watches',
  );

/** Proposes `command` and responds once its outcome is known. */
export function propose<R>(
  responder: Responder<R>,
  request: R,
  command: Command,
  inSession?: InSession,
  label?: ChangeLabel,
): void {
  const pending = new PendingRequest(responder, request, 'unknown');
  try {
    submit(responder.client, command, pending, inSession, label);
  } catch (error) {
    pending.onException(error);
  }
}

/** Proposes `command` with the client's permissions, limits and name, and audits it if required. */
export function submit(
  client: ClientConnection,
  command: Command,
  pending: WriteWaiter,
  inSession?: InSession,
  label?: ChangeLabel,
): void {
  const { account } = client;
  if (account?.limitsWrites)
    submitWithinLimits(account, client, command, pending, inSession, label);
  else submitNow(client, command, pending, inSession, label);
}

/** Separate from `submit`, so that other writes do not allocate the closure's context. */
function submitWithinLimits(
  account: AccountUsage,
  ...[client, command, pending, inSession, label]: Parameters<typeof submitNow>
): void {
  account.admitWrite(client, command, inSession, pending, (waiter) =>
    submitNow(client, command, waiter, inSession, label),
  );
}

function submitNow(
  client: ClientConnection,
  command: Command,
  pending: WriteWaiter,
  inSession: InSession | undefined,
  label: ChangeLabel | undefined,
): void {
  const { author, operatorNode } = client;
  const changeTag = label ?? client.connectionNumber;
  const malformed = command.kind === 'takeKeys' ? checkKeySpace(command, client.node.view()) : null;
  if (malformed !== null) return pending.onFailed(malformed);
  if (operatorNode === null || !mayChangeControlFiles(command)) {
    const waiter = isAuditedForAllClients(command, client.auditedGlobs)
      ? withAudit(client.logger, author, command, pending, client.auditedGlobs)
      : pending;
    return client.node.propose({ command, waiter, inSession, author, changeTag });
  }
  // Creating the first account revokes anonymous access, after which only an operator with the
  // read-write secret could remove the account again.
  if (mayChangeAccounts(command) && !client.mayManageAccounts)
    return pending.onFailed(permissionDenied('DOOZERD_SECRET, set on all nodes'));
  const waiter = withAudit(client.logger, author, command, pending, client.auditedGlobs);
  operatorNode.propose({ command, waiter, inSession, author, changeTag });
}

/**
 * Responds with the local state at `rev`, waiting for that revision if necessary. If `rev` is
 * `null`, responds with the latest state after a read barrier.
 *
 * @returns The wait for a future revision, or `null` if there is nothing to cancel.
 */
export function readAt<R>(
  responder: Responder<R>,
  request: R,
  rev: number | null,
): AbandonableWait | null {
  const { client } = responder;
  if (rev === null) {
    const pending = new PendingRequest(responder, request, 'none');
    try {
      client.node.read(pending);
    } catch (error) {
      pending.onException(error);
    }
    return null;
  }
  const requested = clampRevision(rev);
  const view = client.node.viewAt(requested);
  if (view === 'compacted') {
    responder.onError(request, compactedError(requested, client.node.oldestRevision()));
  } else if (view === 'future') {
    return new WaitingRequest(responder, request).start((wait) =>
      client.node.waitForRevision(requested, wait),
    );
  } else {
    responder.onRead(request, view);
  }
  return null;
}

/**
 * Responds with this node's latest state as soon as it has reached revision `minRevision`. There is no
 * read barrier, so the state may be stale, but a client that passes its last seen revision gets
 * monotonic reads. Unlike a read at a future revision, this times out after
 * `limits.requestTimeoutMs`.
 *
 * @returns The wait for a future revision, or `null` if there is nothing to cancel.
 */
export function readAtLeast<R>(
  responder: Responder<R>,
  clock: Clock,
  request: R,
  minRevision: number,
): AbandonableWait | null {
  const { node } = responder.client;
  const view = node.view();
  if (view.revision >= minRevision) {
    responder.onRead(request, view);
    return null;
  }
  return new WaitingRequest(responder, request, true).start((wait) => {
    const answer = () => wait.runGuarded(() => wait.onReady(node.view()));
    const waiter: ViewWaiter & ErrorBoundary = {
      onReady: answer,
      // A snapshot skipped over the revision, so the current state is newer.
      onFailed: (error) => (error.code === 'ERR_COMPACTED' ? answer() : wait.onFailed(error)),
      onException: (error) => wait.onException(error),
    };
    const cancel = node.waitForRevision(clampRevision(minRevision), waiter);
    const expire = () => wait.onFailed(catchUpTimeoutError(node, minRevision));
    const timer = clock.after(limits.requestTimeoutMs, () => wait.runGuarded(expire));
    return () => {
      cancel();
      timer.cancel();
    };
  });
}

/**
 * Calls `retry` once the node may answer from its own state (see `Node.checkLocalRead`). The request
 * fails if a brief wait ends before that.
 */
export function awaitLocalState<R>(
  responder: Responder<R>,
  request: R,
  path: Path | null,
  isBrief: boolean,
  retry: () => void,
): AbandonableWait | null {
  const { node } = responder.client;
  return new WaitingRequest(responder, request, true).start((wait) =>
    node.waitForLocalRead(path, isBrief, () =>
      wait.runGuarded(() => {
        const error = node.checkLocalRead(path);
        if (error !== null) return wait.onFailed(error);
        wait.abandon();
        retry();
      }),
    ),
  );
}

const catchUpTimeoutError = (node: ClientNode, minRevision: number): ClusterError =>
  new ClusterError(
    'ERR_TIMEOUT',
    `Cannot read at revision ${minRevision} or later: this node is still at revision ${node.view().revision} after ${limits.requestTimeoutMs} ms`,
  );

/**
 * A request that the node completes or fails within a bounded time: a proposal, or a read behind a
 * barrier.
 */
export class PendingRequest<R> implements ProposalWaiter, ViewWaiter, ErrorBoundary {
  readonly #responder: Responder<R>;
  readonly #request: R;
  /** The effect to report after an exception. A proposal may already be in the log by then. */
  readonly #effectOnException: Effect;
  readonly #chargedMemoryBytes: number;
  readonly #nodeAtStart: ClientNode;
  #isDone = false;

  constructor(
    responder: Responder<R>,
    request: R,
    effect: Effect,
    bytes: number = responder.estimateRequest(request),
  ) {
    this.#responder = responder;
    this.#request = request;
    this.#effectOnException = effect;
    this.#chargedMemoryBytes = bytes;
    this.#nodeAtStart = responder.client.node;
    responder.client.beginRequest(bytes);
  }

  onApplied(reply: Reply): void {
    try {
      if (this.#tryEnd()) this.#responder.onWrite(this.#request, reply);
    } catch (error) {
      this.onException(error);
    }
  }

  onReady(view: View): void {
    try {
      // The view of a client that has stopped being an operator in the meantime is not filtered.
      const { node } = this.#responder.client;
      if (this.#tryEnd())
        this.#responder.onRead(this.#request, node === this.#nodeAtStart ? view : node.view());
    } catch (error) {
      this.onException(error);
    }
  }

  onFailed(error: ClusterError): void {
    this.finish(() => this.#responder.onError(this.#request, error));
  }

  /**
   * Completes the request and calls `respond`, unless the request has already ended or the client
   * is gone.
   */
  finish(respond: () => void): void {
    try {
      if (this.#tryEnd()) respond();
    } catch (error) {
      this.onException(error);
    }
  }

  onException(error: unknown): void {
    this.#tryEnd();
    this.#responder.onException(this.#request, error, this.#effectOnException);
  }

  /** Returns false if the request has already failed or the client is gone. */
  #tryEnd(): boolean {
    if (this.#isDone) return false;
    this.#isDone = true;
    this.#responder.client.endRequest(this.#chargedMemoryBytes);
    return !this.#responder.client.isClosed;
  }
}

/** A request that may wait indefinitely, and so counts towards the connection's limit on waits. */
export class WaitingRequest<R> implements ViewWaiter, AbandonableWait, ErrorBoundary {
  readonly #responder: Responder<R>;
  readonly #request: R;
  #cancel: Cancel | null = null;
  #isDone = false;
  /** See `ClientConnection.registerWait`. */
  readonly #isCatchUp: boolean;

  constructor(responder: Responder<R>, request: R, isCatchUp = false) {
    this.#isCatchUp = isCatchUp;
    this.#responder = responder;
    this.#request = request;
  }

  /**
   * @param begin Starts the wait and may respond before it returns. The function that it returns is
   * called when the wait ends.
   */
  start(begin: (wait: this) => Cancel): AbandonableWait | null {
    const { client } = this.#responder;
    if (!client.registerWait(this, estimateWait(this.#responder, this.#request), this.#isCatchUp)) {
      this.#responder.onError(this.#request, tooManyWaitsError(client));
      return null;
    }
    this.runGuarded(() => {
      const cancel = begin(this);
      if (this.#isDone) cancel();
      else this.#cancel = cancel;
    });
    return this.#isDone ? null : this;
  }

  onReady(view: View): void {
    if (this.#tryEnd()) this.runGuarded(() => this.#responder.onRead(this.#request, view));
  }

  respondWithEvent(event: Event): void {
    if (this.#tryEnd()) this.runGuarded(() => this.#responder.onEvent(this.#request, event));
  }

  onFailed(error: ClusterError): void {
    if (this.#tryEnd()) this.runGuarded(() => this.#responder.onError(this.#request, error));
  }

  runGuarded(task: () => void): void {
    try {
      task();
    } catch (error) {
      this.onException(error);
    }
  }

  onException(error: unknown): void {
    this.#tryEnd();
    this.#responder.onException(this.#request, error, 'none');
  }

  abandon(): void {
    this.#tryEnd();
  }

  /** Returns false if the wait had already ended. */
  #tryEnd(): boolean {
    if (this.#isDone) return false;
    this.#isDone = true;
    this.#responder.client.unregisterWait(this);
    this.#cancel?.();
    return true;
  }
}
