import {
  ClusterError,
  type Effect,
  type ErrorBoundary,
  limits,
  type Revision,
  revision,
} from '../../../../base/index.ts';
import type { Glob } from '../../../../core/paths/index.ts';
import type { Command, Event, InSession, Reply, Scan, View } from '../../../../core/tree/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import {
  type Cancel,
  type ClientNode,
  type EventWatcher,
  type PastEvent,
  type ProposalWaiter,
  runScan,
  type ViewWaiter,
} from '../../../node/index.ts';
import { audited, changesAny, changesControl, changesNames } from '../auth/audit.ts';
import { lackingForNames } from '../auth/names.ts';
import { denied } from '../auth/scope.ts';
import { checkKeySpace } from './checks.ts';
import type { Abandonable, Answerer, ClientConnection } from './client-connection.ts';

/**
 * Clamps a revision from a client to the range 1 to `Number.MAX_SAFE_INTEGER`. The maximum is in
 * effect always in the future.
 */
export const revisionAsked = (rev: number): Revision =>
  revision(Math.min(Math.max(Math.trunc(rev), 1), Number.MAX_SAFE_INTEGER));

export const compacted = (asked: number, oldest: Revision): ClusterError =>
  new ClusterError(
    'ERR_COMPACTED',
    `Cannot read revision ${asked}: the oldest revision on this node is ${oldest}`,
  );

/** Returns true if a read at `rev` reads the latest state. */
export const isLatest = (node: ClientNode, rev: number | null): boolean =>
  rev === null || rev === node.view().revision;

/** The cost, in steps of a scan, of examining a past revision and of sending an event. */
export const revisionSteps = 2;
export const eventSteps = 16;

export const tooManyWaits = ({ limits, waits }: Answerer<unknown>['client']): ClusterError =>
  new ClusterError(
    'ERR_OVERLOADED',
    waits >= limits.watchersPerConnectionMax
      ? `Cannot wait: this connection has reached its limit of ${limits.watchersPerConnectionMax} waits`
      : `Cannot wait: this node has ${limits.watchersMax} watches, the most that its memory allows; use another node or fewer watches`,
  );

/** Proposes `command` and responds once its outcome is known. */
export function propose<R>(
  answerer: Answerer<R>,
  request: R,
  command: Command,
  inSession?: InSession,
): void {
  const pending = new Pending(answerer, request, 'unknown');
  try {
    submit(answerer.client, command, pending, inSession);
  } catch (error) {
    pending.threw(error);
  }
}

function submit(
  client: ClientConnection,
  command: Command,
  pending: Required<ErrorBoundary> & ProposalWaiter,
  inSession?: InSession,
): void {
  const { author, operated } = client;
  const malformed = command.kind === 'takeKeys' ? checkKeySpace(command, client.node.view()) : null;
  if (malformed !== null) return pending.failed(malformed);
  if (operated === null || !changesControl(command)) {
    const waiter = changesAny(command, client.audited)
      ? audited(client.logger, author, command, pending, client.audited)
      : pending;
    return client.node.propose(command, waiter, inSession, author);
  }
  const lacking = changesNames(command) ? lackingForNames(operated, author) : null;
  if (lacking !== null) return pending.failed(denied(lacking));
  const waiter = audited(client.logger, author, command, pending, client.audited);
  operated.propose(command, waiter, inSession, author);
}

/**
 * Responds with the local state at `rev`, waiting for that revision if necessary. If `rev` is
 * `null`, responds with the latest state after a read barrier.
 *
 * @returns The wait for a future revision, or `null` if there is nothing to cancel.
 */
export function look<R>(answerer: Answerer<R>, request: R, rev: number | null): Abandonable | null {
  const { client } = answerer;
  if (rev === null) {
    const pending = new Pending(answerer, request, 'none');
    try {
      client.node.read(pending);
    } catch (error) {
      pending.threw(error);
    }
    return null;
  }
  const asked = revisionAsked(rev);
  const view = client.node.viewAt(asked);
  if (view === 'compacted') {
    answerer.refuse(request, compacted(asked, client.node.oldestRevision()));
  } else if (view === 'future') {
    return new Wait(answerer, request).start((wait) => client.node.whenRevision(asked, wait));
  } else {
    answerer.viewed(request, view);
  }
  return null;
}

/**
 * Responds with this node's latest state as soon as it has reached revision `least`. There is no
 * read barrier, so the state may be stale, but a client that passes its last seen revision gets
 * monotonic reads. Unlike a read at a future revision, this times out after
 * `limits.requestTimeoutMs`.
 *
 * @returns The wait for a future revision, or `null` if there is nothing to cancel.
 */
export function lookAtLeast<R>(
  answerer: Answerer<R>,
  clock: Clock,
  request: R,
  least: number,
): Abandonable | null {
  const { node } = answerer.client;
  const view = node.view();
  if (view.revision >= least) {
    answerer.viewed(request, view);
    return null;
  }
  return new Wait(answerer, request).start((wait) => {
    const answer = () => wait.guard(() => wait.ready(node.view()));
    const waiter: ViewWaiter & ErrorBoundary = {
      ready: answer,
      // A snapshot skipped over the revision, so the current state is newer.
      failed: (error) => (error.code === 'ERR_COMPACTED' ? answer() : wait.failed(error)),
      threw: (error) => wait.threw(error),
    };
    const cancel = node.whenRevision(revisionAsked(least), waiter);
    const expire = () => wait.failed(tooLate(node, least));
    const timer = clock.after(limits.requestTimeoutMs, () => wait.guard(expire));
    return () => {
      cancel();
      timer.cancel();
    };
  });
}

const tooLate = (node: ClientNode, least: number): ClusterError =>
  new ClusterError(
    'ERR_TIMEOUT',
    `Cannot read at revision ${least} or later: this node is still at revision ${node.view().revision} after ${limits.requestTimeoutMs} ms`,
  );

/**
 * Responds with the first matching event at or after `rev`. As with the legacy WAIT, `rev` must
 * still be readable, even though older events may be retained.
 *
 * @returns The wait, or `null` if the request has already completed.
 */
export function awaitEvent<R>(
  answerer: Answerer<R>,
  request: R,
  glob: Glob,
  rev: number,
): Abandonable | null {
  const { client } = answerer;
  const { lane, node } = client;
  const from = revisionAsked(rev);
  const oldest = node.oldestRevision();
  if (from < oldest) {
    answerer.refuse(request, compacted(from, oldest));
    return null;
  }
  return new Wait(answerer, request).start((wait) => {
    const watcher: EventWatcher & ErrorBoundary = {
      event: (event) => wait.event(event),
      compacted: (now) => wait.failed(compacted(from, now)),
      threw: (error) => wait.threw(error),
    };
    if (from > node.view().revision) return node.watch(glob, from, watcher);
    // The search counts as a request, so that a half-closed connection still gets a past event.
    client.begin();
    let isSearching = true;
    let cancelWatch: Cancel | null = null;
    const endSearch = (): void => {
      if (isSearching) client.end();
      isSearching = false;
    };
    const found = (past: PastEvent): void => {
      endSearch();
      if (past.kind === 'found') watcher.event(past.event);
      else if (past.kind === 'compacted') watcher.compacted(past.oldest);
      else {
        cancelWatch = node.watch(glob, past.next, watcher);
        answerer.waiting?.();
      }
    };
    const cancelSearch = runScan(lane, scanPast(node, glob, from), found, (error) =>
      wait.threw(error),
    );
    return () => {
      endSearch();
      cancelSearch();
      cancelWatch?.();
    };
  });
}

/**
 * Searches the history for the first match. Returns `none` if there is no match up to the latest
 * revision.
 */
function* scanPast(node: ClientNode, glob: Glob, from: Revision): Scan<PastEvent> {
  for (let next = from; ; ) {
    const past = node.pastEvent(glob, next, limits.catchUpRevisions);
    if (past.kind !== 'none' || past.next > node.view().revision) {
      return past;
    }
    yield (past.next - next) * revisionSteps;
    next = past.next;
  }
}

/**
 * A request that the node completes or fails within a bounded time: a proposal, or a read behind a
 * barrier.
 */
export class Pending<R> implements ProposalWaiter, ViewWaiter {
  readonly #answerer: Answerer<R>;
  readonly #request: R;
  /** The effect to report after an exception. A proposal may already be in the log by then. */
  readonly #effect: Effect;
  #isOver = false;

  constructor(answerer: Answerer<R>, request: R, effect: Effect) {
    this.#answerer = answerer;
    this.#request = request;
    this.#effect = effect;
    answerer.client.begin();
  }

  applied(reply: Reply): void {
    try {
      if (this.#end()) this.#answerer.wrote(this.#request, reply);
    } catch (error) {
      this.threw(error);
    }
  }

  ready(view: View): void {
    try {
      if (this.#end()) this.#answerer.viewed(this.#request, view);
    } catch (error) {
      this.threw(error);
    }
  }

  failed(error: ClusterError): void {
    this.finish(() => this.#answerer.refuse(this.#request, error));
  }

  /**
   * Completes the request and calls `respond`, unless the request has already ended or the client
   * is gone.
   */
  finish(respond: () => void): void {
    try {
      if (this.#end()) respond();
    } catch (error) {
      this.threw(error);
    }
  }

  threw(error: unknown): void {
    this.#end();
    this.#answerer.threw(this.#request, error, this.#effect);
  }

  /** Returns false if the request has already failed or the client is gone. */
  #end(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#answerer.client.end();
    return !this.#answerer.client.closed;
  }
}

/** A request that may wait indefinitely, and so counts towards the connection's limit on waits. */
class Wait<R> implements ViewWaiter, Abandonable {
  readonly #answerer: Answerer<R>;
  readonly #request: R;
  #cancel: Cancel | null = null;
  #isOver = false;

  constructor(answerer: Answerer<R>, request: R) {
    this.#answerer = answerer;
    this.#request = request;
  }

  /**
   * @param begin Starts the wait and may respond before it returns. The function that it returns is
   * called when the wait ends.
   */
  start(begin: (wait: this) => Cancel): Abandonable | null {
    const { client } = this.#answerer;
    if (!client.hold(this)) {
      this.#answerer.refuse(this.#request, tooManyWaits(client));
      return null;
    }
    this.guard(() => {
      const cancel = begin(this);
      if (this.#isOver) cancel();
      else this.#cancel = cancel;
    });
    return this.#isOver ? null : this;
  }

  ready(view: View): void {
    if (this.#end()) this.guard(() => this.#answerer.viewed(this.#request, view));
  }

  event(event: Event): void {
    if (this.#end()) this.guard(() => this.#answerer.happened(this.#request, event));
  }

  failed(error: ClusterError): void {
    if (this.#end()) this.guard(() => this.#answerer.refuse(this.#request, error));
  }

  guard(task: () => void): void {
    try {
      task();
    } catch (error) {
      this.threw(error);
    }
  }

  threw(error: unknown): void {
    this.#end();
    this.#answerer.threw(this.#request, error, 'none');
  }

  abandon(): void {
    this.#end();
  }

  /** Returns false if the wait had already ended. */
  #end(): boolean {
    if (this.#isOver) return false;
    this.#isOver = true;
    this.#answerer.client.release(this);
    this.#cancel?.();
    return true;
  }
}
