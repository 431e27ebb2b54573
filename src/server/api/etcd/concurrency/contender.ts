import { assert, ClusterError } from '../../../../base/index.ts';
import {
  checkEtcdTxn,
  EtcdKeyValue,
  type EtcdTxn,
  type Reply,
} from '../../../../core/tree/index.ts';
import { type EtcdError, etcdErrors, grpcCodes } from '../../../../protocol/etcd/index.ts';
import { submit } from '../../rpc/index.ts';
import type { EtcdCall } from '../call.ts';
import type { ServiceContext } from '../context.ts';
import { etcdEstimates } from '../flow/estimates.ts';
import { EventOption } from '../watch/changes.ts';
import { WatchSet } from '../watch/watch-set.ts';
import { ifRevision, put, remove, scanQueue, toQueueRange } from './operations.ts';

export type Candidacy = {
  readonly name: string;
  readonly lease: bigint;
  readonly value?: Uint8Array;
  /** The error if the key disappears during the wait. */
  readonly keyLostError: EtcdError;
  /** Receives the key once it is the oldest, and the revision at which that was verified. */
  readonly onAcquired: (kv: EtcdKeyValue, revision: number) => void;
};

/** The TTL of the lease that a request without one gets, as in etcd. */
const defaultTtlSeconds = 60;
/** A key that stays in the queue blocks all later ones, so its removal outlasts a failover. */
const removalAttemptsMax = 60;
const removalRetryMs = 1000;

export const unknownError = (message: string): EtcdError => ({ code: grpcCodes.unknown, message });

/** Counts a waiting call as a watch. Returns false after failing the call if there are too many. */
export function countAsWatch(call: EtcdCall<never>): boolean {
  const wait = { abandon: () => {} };
  if (call.client.registerWait(wait)) call.onEnd(() => call.client.unregisterWait(wait));
  else call.fail(call.client.account?.checkWatch() ?? etcdErrors.tooManyRequests);
  return !call.isEnded;
}

/** Adds the caller's key to the queue of a lock or election, and waits until it is the oldest. */
export function contend(
  context: ServiceContext,
  call: EtcdCall<never>,
  candidacy: Candidacy,
): void {
  const { key, rangeEnd } = toQueueRange(candidacy.name);
  const check = () => (call.mayRead(key, rangeEnd) ? undefined : call.fail(call.permissionError));
  call.onPermissionsChanged = check;
  check();
  if (call.isEnded || !countAsWatch(call)) return;
  if (candidacy.lease !== 0n) return new Contender(context, call, candidacy).enqueue();
  const grant = { kind: 'grant', id: 0n, ttlSeconds: defaultTtlSeconds } as const;
  call.propose(grant, (outcome) => {
    assert(outcome.kind === 'granted', 'a grant has the outcome of a grant');
    new Contender(context, call, { ...candidacy, lease: outcome.id }).enqueue();
  });
}

class Contender {
  readonly #context: ServiceContext;
  readonly #call: EtcdCall<never>;
  readonly #candidacy: Candidacy;
  readonly #key: string;
  readonly #watches: WatchSet;
  /** The revision of this call's put. */
  #putRevision = 0;
  /** False while the client may consider itself the owner, after this call or an earlier one. */
  #mayRemoveKey = false;

  constructor(context: ServiceContext, call: EtcdCall<never>, candidacy: Candidacy) {
    this.#context = context;
    this.#call = call;
    this.#candidacy = candidacy;
    this.#key = `${candidacy.name}/${candidacy.lease.toString(16)}`;
    this.#watches = new WatchSet({ context, call, hasCapacity: () => true });
  }

  /**
   * Writes the key even if it exists, which keeps its place. The new mod revision protects it from
   * the late removal by an earlier call that the client has given up.
   */
  enqueue(): void {
    const call = this.#call;
    const write = put(this.#key, this.#candidacy.lease, this.#candidacy.value);
    const isNew = ifRevision('create', this.#key, 0);
    const txn: EtcdTxn = { kind: 'txn', compares: [], success: [isNew, write], failure: [] };
    const reason = checkEtcdTxn(txn, this.#call.requestLimits);
    if (reason !== null) return call.reject(reason);
    if (!call.beginWrite()) return;
    // `call.propose` would not report a key that is created after the call was cancelled.
    this.#submit(
      txn,
      (reply) => this.#onEnqueued(reply),
      (error) => this.#onEnqueueFailed(error),
      call.isPastDeadline,
    );
  }

  #onEnqueueFailed(error: ClusterError): void {
    const call = this.#call;
    if (error.effect === 'none') call.onWriteWithoutEffect();
    call.fail(error.code === 'ERR_ACCESS_DENIED' ? call.permissionError : error);
  }

  #onEnqueued(reply: Reply): void {
    const call = this.#call;
    if (reply.kind === 'refused')
      return this.#onEnqueueFailed(new ClusterError(reply.code, reply.detail));
    assert(reply.kind === 'etcd', 'an etcd command has an etcd reply');
    const { outcome } = reply;
    if (outcome.kind === 'rejected') {
      call.onWriteWithoutEffect();
      return call.reject(outcome.reason);
    }
    this.#putRevision = reply.etcdRevision;
    this.#mayRemoveKey = outcome.kind === 'decided' && outcome.branches[1] === true;
    call.onEnd(() => {
      if (this.#mayRemoveKey) this.#removeKey(1);
    });
    this.#acquireOrWaitForPredecessor();
  }

  /** Must run on a current state: right after the put, or after a read barrier. */
  #acquireOrWaitForPredecessor(): void {
    const { name, keyLostError, onAcquired } = this.#candidacy;
    const etcd = this.#context.etcdState();
    const own = etcd.keys.get(this.#key);
    if (own === undefined) return this.#call.fail(keyLostError);
    this.#call.runScanInSlices(scanQueue(etcd, name, own.createRevision), (predecessor) => {
      this.#mayRemoveKey = predecessor !== null;
      this.#call.isQueued = predecessor !== null;
      if (predecessor === null) onAcquired(new EtcdKeyValue(own), etcd.revision);
      else this.#waitForDeletion([predecessor, own]);
    });
  }

  /** Watches from the latest state on. Each waiter would otherwise search the writes of all later ones. */
  #waitForDeletion(versions: readonly Pick<EtcdKeyValue, 'key' | 'createRevision'>[]): void {
    const wake = () => {
      this.#watches.clear();
      this.#call.afterReadBarrier(() => this.#acquireOrWaitForPredecessor());
    };
    const { keys, revision } = this.#context.etcdState();
    if (
      versions.some(({ key, createRevision }) => keys.get(key)?.createRevision !== createRevision)
    )
      return wake();
    const [startRevision, eventOptions] = [revision + 1, EventOption.noPut];
    for (const { key } of versions) {
      this.#watches.add({
        key,
        rangeEnd: '',
        startRevision,
        eventOptions,
        onEvents: wake,
        onCompacted: wake,
      });
    }
  }

  #removeKey(attempt: number): void {
    const txn = ifRevision('mod', this.#key, this.#putRevision, remove(this.#key));
    const retry = ({ code }: ClusterError) => {
      const isFinal = code === 'ERR_STOPPED' || code === 'ERR_ACCESS_DENIED';
      if (isFinal || attempt === removalAttemptsMax) return;
      this.#context.clock.after(removalRetryMs, () => this.#removeKey(attempt + 1));
    };
    this.#submit(txn, () => {}, retry);
  }

  #submit(
    action: EtcdTxn,
    applied: (reply: Reply) => void,
    failed: (error: ClusterError) => void,
    isOverdue?: () => boolean,
  ): void {
    const { client } = this.#call;
    // The proposal can outlive the call and its memory.
    const bytes =
      etcdEstimates.call + 3 * (this.#key.length + (this.#candidacy.value?.length ?? 0));
    client.beginRequest(bytes);
    const onException = (error: unknown) => this.#call.onException(error);
    const guarded =
      <T>(callback: (value: T) => void) =>
      (value: T) => {
        try {
          client.endRequest(bytes);
          callback(value);
        } catch (error) {
          onException(error);
        }
      };
    const waiter = {
      onApplied: guarded(applied),
      onFailed: guarded(failed),
      onException,
      isOverdue,
      // Unlike the put, the removal of the key outlives the call.
      getDeadlineMs: isOverdue && (() => this.#call.getDeadlineMs()),
    };
    submit(client, { kind: 'etcd', action }, waiter);
  }
}
