import {
  type ChangePurpose,
  type ClusterError,
  changeNonceLimit,
  formatChangeId,
  type Revision,
} from '../../base/index.ts';
import type { CallOptions, ListOptions, ReadOptions } from '../common/index.ts';
import { checkDuration, checkInteger, checkString } from '../common/index.ts';
import { Call, type CallDeps, type CallPlan, type ChangeFields } from './call.ts';
import { rethrowWithCallerStack } from './caller-stack.ts';
import { checkDecodable } from './check-decodable.ts';
import type { Diagnostics } from './events.ts';
import { createListing, type Listing, type Page, type PagePosition } from './listing.ts';
import { PendingWork } from './pending-work.ts';
import {
  type Freshness,
  type ReadKind,
  type ReplyTo,
  type RequestFields,
  type RequestKind,
  requestRules,
} from './retry.ts';

type CallOverrides<Kind extends RequestKind> = Pick<
  CallPlan<Kind>,
  'freshness' | 'isPatient' | 'onOutcomeUnknown' | 'retryRule' | 'sizeBytes'
> & {
  /** Replaces the client's default timeout, but not the caller's `timeoutMs`. */
  readonly defaultTimeoutMs?: number;
};

/** Sends the requests of one client, and tracks the highest revision in their responses. */
export class Requests {
  readonly deps: Required<CallDeps>;
  /** The default timeout. */
  readonly defaultTimeoutMs: number;
  readonly pendingWork: PendingWork;
  readonly #diagnostics: Diagnostics | null;
  #isInTracedCall = false;
  #highestSeenRevision = 0;
  #rollbackController = new AbortController();
  /** Returns the change that all writes belong to. Its id is created late, to have a recent revision. */
  #getCurrentChange: (() => ChangeFields | null) | undefined;

  constructor(deps: Required<CallDeps>, timeoutMs: number, diagnostics: Diagnostics | null) {
    this.pendingWork = new PendingWork(deps.clock);
    this.#diagnostics = diagnostics;
    this.deps = deps;
    this.defaultTimeoutMs = timeoutMs;
  }

  get highestSeenRevision(): number {
    return this.#highestSeenRevision;
  }

  /**
   * Records a revision and returns the highest one seen so far, which is higher if this node lags.
   */
  recordRevision(revision: number): number {
    if (revision > this.#highestSeenRevision) this.#highestSeenRevision = revision;
    return this.#highestSeenRevision;
  }

  readonly onRevision = (revision: number): number => this.recordRevision(revision);

  /** Aborted by the next `resetRevision`. */
  get rollback(): AbortSignal {
    return this.#rollbackController.signal;
  }

  /** Continues at an earlier revision, because the cluster has lost the later ones. */
  resetRevision(revision: number, reason: ClusterError): void {
    const controller = this.#rollbackController;
    this.#highestSeenRevision = revision;
    this.#rollbackController = new AbortController();
    controller.abort(reason);
  }

  beginChange(purpose: ChangePurpose | undefined): void {
    let changeId: string | null = null;
    this.#getCurrentChange = () => {
      changeId ??= this.createChangeId();
      return changeId === null ? null : { changeId, purpose };
    };
  }

  getChangeId(): string | null {
    return this.#getCurrentChange?.()?.changeId ?? null;
  }

  /** Returns a new id, or `null` until the client has connected. */
  createChangeId(): string | null {
    const { connections, prng } = this.deps;
    if (!connections.hasConnected) return null;
    const revision = Math.max(this.#highestSeenRevision, connections.welcomeRevision);
    return formatChangeId(revision, prng.below(changeNonceLimit));
  }

  createCall<Kind extends RequestKind>(
    errorPrefix: string,
    request: RequestFields<Kind>,
    { signal, timeoutMs }: CallOptions,
    overrides: CallOverrides<Kind> = {},
  ): Call<Kind> {
    if (requestRules[request.kind].needsValidation) checkDecodable(errorPrefix, request);
    const isTimeoutExtensible = timeoutMs === undefined;
    const ms = isTimeoutExtensible
      ? (overrides.defaultTimeoutMs ?? this.defaultTimeoutMs)
      : checkDuration(timeoutMs, 'timeoutMs');
    const { onRevision } = this;
    const plan = {
      errorPrefix,
      request,
      getChange: requestRules[request.kind].hasChangeId && this.#getCurrentChange,
      signal,
      timeoutMs: ms,
      isTimeoutExtensible,
      onRevision,
      // `open` is how a program waits for the end of an outage.
      failsInOutage: this.deps.connections.failsFast && request.kind !== 'ping',
      ...overrides,
    };
    return new Call(this.deps, plan);
  }

  /** Publishes a call of the user, with the outcome of `run`. Its requests are published below it. */
  trace<T>(call: object, run: () => Promise<T>): Promise<T> {
    return this.#diagnostics === null || this.#isInTracedCall
      ? run()
      : this.#diagnostics.request(call, run);
  }

  /** Like `trace`, for a call that is sent as another kind of request. `send` must start that one synchronously. */
  traceInstead<T>(call: object, send: () => Promise<T>): Promise<T> {
    return this.trace(call, () => {
      const wasInTracedCall = this.#isInTracedCall;
      this.#isInTracedCall = true;
      try {
        return send();
      } finally {
        this.#isInTracedCall = wasInTracedCall;
      }
    });
  }

  /** Starts a call that `call` created for `request`. */
  async runCall<Kind extends RequestKind>(
    request: object,
    call: Call<Kind>,
  ): Promise<ReplyTo<Kind>> {
    this.pendingWork.begin();
    try {
      return await this.trace(request, () => call.start());
    } catch (error) {
      return rethrowWithCallerStack(error);
    } finally {
      this.pendingWork.end();
    }
  }

  async send<Kind extends RequestKind>(
    action: string,
    request: RequestFields<Kind>,
    options: CallOptions,
    overrides?: Omit<CallOverrides<Kind>, 'retryRule'>,
  ): Promise<ReplyTo<Kind>> {
    const reply = await this.runCall(request, this.createCall(action, request, options, overrides));
    const { at, revision } = reply as { readonly at?: Revision; readonly revision?: Revision };
    this.recordRevision(at ?? revision ?? 0);
    return reply;
  }

  read<Kind extends ReadKind>(
    action: string,
    request: RequestFields<Kind>,
    options: ReadOptions,
    freshness = this.#toFreshness(options),
  ): Promise<ReplyTo<Kind>> {
    const isPatient = (options.revision ?? 0) > this.#highestSeenRevision;
    return this.send(action, request, options, { freshness, isPatient });
  }

  /** Implements `Namespace.revision`. */
  async fetchRevision(options: CallOptions): Promise<number> {
    const request = { kind: 'rev' } as const;
    return this.recordRevision(
      (await this.send('Cannot get the revision', request, options)).revision,
    );
  }

  /** The first page fixes the revision of all later pages, whichever node serves them. */
  createListing<T>(
    options: ListOptions,
    keyOf: (item: T) => string,
    fetch: (part: PagePosition, of: () => Freshness) => Promise<Page<T>>,
  ): Listing<T> {
    const first = this.#toFreshness(options);
    const { after = null, limit = null } = options;
    if (limit !== null && limit !== Number.POSITIVE_INFINITY && checkInteger(limit, 'limit') < 1)
      throw new RangeError(`The limit must be at least 1, not ${limit}`);
    if (after !== null) checkString(after, 'after');
    const fetchPage = (position: PagePosition, at: number | null): Promise<Page<T>> =>
      fetch(position, at === null ? first : () => ({ rev: at, least: null }));
    return createListing(fetchPage, keyOf, after, limit ?? Number.POSITIVE_INFINITY);
  }

  /** Converts the read options to the request fields that select a state. */
  #toFreshness({ atLeast, local = false, revision }: ReadOptions): () => Freshness {
    const given = [atLeast !== undefined, local, revision !== undefined].filter(Boolean).length;
    if (given > 1) throw new TypeError('Pass at most one of "revision", "local" and "atLeast"');
    if (revision !== undefined) {
      const rev = checkInteger(revision, 'revision');
      return () => ({ rev, least: null });
    }
    if (!local && atLeast === undefined) return () => ({ rev: null, least: null });
    const least = checkInteger(atLeast ?? 0, 'atLeast');
    return () => ({ rev: null, least: Math.max(least, this.#highestSeenRevision) });
  }
}
