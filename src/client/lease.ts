import { ClusterError, isRecord, type LeaseId, leaseId, noLease } from '../base/index.ts';
import type { Clock, Timer } from '../io/interfaces/index.ts';
import type { Added } from './added.ts';
import { bindMethods } from './bind-methods.ts';
import type { KeptLease } from './keep-alives.ts';
import { callRules } from './option-rules.ts';
import { captureOptions } from './options.ts';
import type { CallOptions } from './types.ts';

type LeaseParts = {
  readonly clock: Clock;
  /** Ends it in the cluster, unless it has ended already. */
  readonly release: (id: LeaseId, options: CallOptions) => Promise<void>;
  /** Called once, when it is lost, released or over with its client. */
  readonly over?: (id: LeaseId) => void;
};

/** Timers stand still while the machine sleeps: so long after waking the signal of a lost lease comes at the latest. */
const lookMs = 1000;

/** A lease of the cluster. Files that are written with it are deleted when it ends, together. */
export type Lease = {
  readonly id: number;
  /** How long it lasts beyond a keep-alive. */
  readonly lengthMs: number;
  /**
   * Aborted when the holder can no longer be sure of the lease; its reason is ERR_NO_LEASE. A process that
   * stood still hears of it late: ask `isLost` before doing what only a holder may.
   */
  readonly lost: AbortSignal;
  /** Whether the holder can no longer be sure of the lease, by the clock at this moment. */
  readonly isLost: boolean;
  /** How long it is there for certain from now on, whatever happens; 0 when it is lost. */
  readonly leftMs: () => number;
  /**
   * Ends the lease, and its files with it. The holder takes it for lost at once; one that ended already is
   * no error.
   *
   * @throws ERR_UNREACHABLE and the like. The client then keeps retrying in the background until it is closed.
   */
  readonly release: (options?: CallOptions) => Promise<void>;
} & Added<Releasable>;

/** Supports `await using`, which calls `release`. */
export type Releasable = { readonly [Symbol.asyncDispose]: () => Promise<void> };

/**
 * L3: for its holder it ends one length after the holder *sent* the last keep-alive that was answered;
 * the cluster counts from later, so it does not end there before.
 */
export class HeldLease implements Lease, KeptLease {
  readonly id: LeaseId;
  readonly lengthMs: number;
  readonly #parts: LeaseParts;
  readonly #abort = new AbortController();
  #goodUntilMs: number;
  #timer: Timer | null = null;

  constructor(parts: LeaseParts, id: LeaseId, lengthMs: number, goodUntilMs: number) {
    this.#parts = parts;
    this.id = id;
    this.lengthMs = lengthMs;
    this.#goodUntilMs = goodUntilMs;
    this.#watch();
    bindMethods(this);
  }

  get goodUntilMs(): number {
    return this.#goodUntilMs;
  }

  get lost(): AbortSignal {
    this.#check();
    return this.#abort.signal;
  }

  get isLost(): boolean {
    this.#check();
    return this.#abort.signal.aborted;
  }

  leftMs(): number {
    return this.isLost ? 0 : this.#goodUntilMs - this.#parts.clock.now();
  }

  async release(options: CallOptions = {}): Promise<void> {
    // As an event listener or in `then`, it receives a value that is not meant as options.
    const bounds = isRecord(options) ? captureOptions(options, callRules) : {};
    this.end('released');
    await this.#parts.release(this.id, bounds);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  renewed(goodUntilMs: number): void {
    if (this.isLost || goodUntilMs <= this.#goodUntilMs) return;
    this.#goodUntilMs = goodUntilMs;
    this.#watch();
  }

  #watch(): void {
    const { clock } = this.#parts;
    this.#timer?.cancel();
    const leftMs = Math.max(0, this.#goodUntilMs - clock.now());
    this.#timer = clock.after(Math.min(leftMs, lookMs), () => {
      if (!this.isLost) this.#watch();
    });
  }

  /** The timer may be late. */
  #check(): void {
    if (this.#abort.signal.aborted) return;
    if (this.#parts.clock.now() < this.#goodUntilMs) return;
    this.end(`no sign of life was answered for ${this.lengthMs} ms`);
  }

  end(reason: string): void {
    if (this.#abort.signal.aborted) return;
    this.#timer?.cancel();
    this.#abort.abort(new ClusterError('ERR_NO_LEASE', `Lease ${this.id} is lost: ${reason}`));
    this.#parts.over?.(this.id);
  }
}

/** Bounds of a write, and the lease that its file goes with. */
export type LeaseOptions = CallOptions & { readonly lease?: Lease | number };

/** The id of `lease`. @throws ERR_NO_LEASE when its holder has lost it. */
export function heldLease(action: string, lease: Lease | number | undefined): LeaseId {
  if (lease === undefined) return noLease;
  if (typeof lease === 'object' && lease?.isLost) {
    throw new ClusterError('ERR_NO_LEASE', `${action}: lease ${lease.id} is lost`);
  }
  return idOf(lease);
}

export function idOf(lease: Lease | number): LeaseId {
  const id: unknown = typeof lease === 'number' ? lease : lease?.id;
  if (Number.isSafeInteger(id) && Number(id) > 0) return leaseId(Number(id));
  throw new RangeError(
    `The lease must be one that was granted, or its id above 0, not ${JSON.stringify(lease)}`,
  );
}
