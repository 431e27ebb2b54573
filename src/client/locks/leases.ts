import { ClusterError, isExpiry, type LeaseId, rethrowAsPartial } from '../../base/index.ts';
import type { CallOptions } from '../common/index.ts';
import { checkLeaseLength, warn } from '../common/index.ts';
import { type Lease, toLeaseId } from '../data/index.ts';
import type { Cleanups, ClientKeepAlives, ReplyTo, Requests } from '../transport/index.ts';
import { pageLimit } from '../transport/index.ts';
import { HeldLease, mayBeReissued } from './lease.ts';

const warnOfExpiry = (): void =>
  warn(
    'A lease is lost, so its files are deleted, and nothing listens to its "lost" signal; use that signal to grant a new lease and write them again',
  );

/** Implements the lease methods of `Client`, where they are documented. */
export class ClientLeases {
  readonly #requests: Requests;
  readonly #keepAlives: ClientKeepAlives;
  readonly #cleanups: Cleanups;

  constructor(requests: Requests, keepAlives: ClientKeepAlives, cleanups: Cleanups) {
    this.#cleanups = cleanups;
    this.#requests = requests;
    this.#keepAlives = keepAlives;
  }

  /** @param isObserved  true if the caller handles a loss, even one that precedes the result. */
  async grant(lengthMs: number, options: GrantOptions, isObserved = false): Promise<HeldLease> {
    checkLeaseLength(lengthMs, 'lengthMs');
    const request = { kind: 'grant', lengthMs, window: 0 } as const;
    const action = `Cannot grant a lease of ${lengthMs} ms`;
    const call = this.#requests.createCall(action, request, options);
    const { lease: id, leftMs } = await this.#requests.runCall(request, call);
    // L3: any attempt may have granted the lease, so count from when the first was sent.
    const goodUntilMs = call.sentAt.firstMs + Math.min(leftMs, lengthMs);
    const onExpiry = isObserved ? undefined : warnOfExpiry;
    return this.createHeldLease(id, lengthMs, goodUntilMs, options.keep !== false, onExpiry);
  }

  /** Grants a lease that this client neither renews nor revokes by itself, and returns its id. */
  async grantUnheld(lengthMs: number): Promise<LeaseId> {
    const request = { kind: 'grant', lengthMs, window: 0 } as const;
    return (await this.#requests.send(`Cannot grant a lease of ${lengthMs} ms`, request, {})).lease;
  }

  createHeldLease(
    id: LeaseId,
    lengthMs: number,
    goodUntilMs: number,
    autoRenew: boolean,
    onUnobservedExpiry?: () => void,
  ): HeldLease {
    const deps = {
      clock: this.#requests.deps.clock,
      rollback: this.#requests.rollback,
      release: this.release,
      // A lease that is not renewed automatically may still be renewed by a registration.
      ...(autoRenew && { onEnded: () => this.#keepAlives.remove(id) }),
      ...(autoRenew && onUnobservedExpiry && { onUnobservedExpiry }),
    };
    const lease = new HeldLease(deps, id, lengthMs, goodUntilMs);
    if (autoRenew && !lease.isLost) this.#keepAlives.add(lease);
    return lease;
  }

  async revoke(lease: Lease | number, options: CallOptions): Promise<number> {
    return (await this.#revoke(lease, options)).revision;
  }

  async #revoke(
    lease: Lease | number,
    options: CallOptions,
    path?: string,
  ): Promise<ReplyTo<'revoke'>> {
    const id = toLeaseId(lease);
    if (isExpiry(id)) throw expiryError(`Cannot revoke lease ${id}`, 'delete the file');
    if (typeof lease === 'object' && mayBeReissued(lease))
      throw new ClusterError(
        'ERR_NO_LEASE',
        `Cannot revoke lease ${id}: the cluster went back to an earlier state`,
      );
    const request = { kind: 'revoke', lease: id, path } as const;
    const reply = await this.#requests.send(`Cannot revoke lease ${id}`, request, options);
    this.#keepAlives.onRevoked(id);
    if (lease instanceof HeldLease) lease.markLost('revoked');
    return reply;
  }

  /** Revokes a lease that its holder has given up. `options` bound the first attempt, but not the retries. */
  readonly release = async (id: LeaseId, options: CallOptions): Promise<void> => {
    await this.#release(id, options);
  };

  /**
   * Like `lease.release()`. Returns true if the node has verified that no file remains at the absolute
   * `path`, and false if one may.
   */
  async releaseAndCheckFile(lease: Lease, path: string): Promise<boolean> {
    if (lease instanceof HeldLease) lease.markLost('released');
    if (mayBeReissued(lease)) return false;
    return this.#release(toLeaseId(lease), {}, path).catch(rethrowAsPartial);
  }

  async #release(id: LeaseId, options: CallOptions, path?: string): Promise<boolean> {
    let isGone = false;
    const revoke = async (bounds: CallOptions): Promise<void> => {
      try {
        isGone = (await this.#revoke(id, bounds, path)).isGone === true;
      } catch (error) {
        if (!(error instanceof ClusterError) || error.code !== 'ERR_NO_LEASE') throw error;
      }
    };
    await this.#cleanups.runWithBackgroundRetries(
      `lease ${id}`,
      () => revoke(options),
      () => revoke({}),
    );
    return isGone;
  }

  /** Returns the minimum remaining time of a lease, or `null` if it does not exist. */
  async renewOrQueryRemainingMs(
    action: string,
    lease: Lease | number,
    renew: boolean,
    options: CallOptions,
  ): Promise<number | null> {
    if (renew && isExpiry(toLeaseId(lease))) throw expiryError(action, 'write the file again');
    const request = { kind: 'keepAlive', leases: [toLeaseId(lease)], renew } as const;
    const call = this.#requests.createCall(
      action,
      request,
      options,
      renew ? {} : { retryRule: 'read' },
    );
    const [leftMs = 0] = (await this.#requests.runCall(request, call)).leftMs;
    const held = lease instanceof HeldLease ? lease : null;
    if (leftMs === 0) {
      held?.markLost('it has expired or was revoked');
      return null;
    }
    const goodUntilMs = call.sentAt.lastMs + leftMs;
    held?.onRenewed(goodUntilMs);
    return Math.max(0, goodUntilMs - this.#requests.deps.clock.now());
  }

  async getReport(lease: Lease | number, options: CallOptions): Promise<LeaseReport | null> {
    const id = toLeaseId(lease);
    const action = `Cannot get lease ${id}`;
    const leftMs = await this.renewOrQueryRemainingMs(action, id, false, options);
    const paths: string[] = [];
    while (leftMs !== null) {
      const request = { kind: 'lease', lease: id, offset: paths.length, limit: pageLimit } as const;
      const page = await this.#requests.send(action, request, options).catch((error: unknown) => {
        if (error instanceof ClusterError && error.code === 'ERR_NO_LEASE') return null;
        throw error;
      });
      if (page === null) break;
      paths.push(...page.paths);
      if (!page.more || page.paths.length === 0) return { leftMs, lengthMs: page.lengthMs, paths };
    }
    return null;
  }
}

const expiryError = (action: string, advice: string): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `${action}: it is the expiry of a file with a ttl; ${advice}`,
  );

/** The options of `Namespace.grant`. */
export type GrantOptions = CallOptions & {
  /**
   * If `true` (the default), the client keeps the lease alive and revokes it on close. If `false`,
   * the lease lasts at least one length after its grant or the last `renew` by any client.
   */
  readonly keep?: boolean;
};

/** The state of a lease in the cluster. */
export type LeaseReport = {
  readonly lengthMs: number;
  /** The minimum remaining time without another keep-alive, counted from the call. */
  readonly leftMs: number;
  /** The paths of the attached files that this client may read, in the order of `walk`. */
  readonly paths: readonly string[];
};
