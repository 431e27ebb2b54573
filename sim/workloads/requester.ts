import { ClusterError, type KeyForm, keyForms } from '../../src/base/index.ts';
import type {
  ClientRequest,
  ClientResponse,
  HistoryOperation,
  LockHold,
  RequestedCompare,
  RequestedOperation,
} from '../history.ts';
import { PlainRequester } from './plain-requester.ts';
import type { Task } from './tasks.ts';

const sharedPaths = ['/hot/a', '/hot/b', '/hot/deep/c', '/new/x', '/eph/y'] as const;
const deletedDirectories = ['/hot', '/seq', '/eph', '/new', '/hot/deep'] as const;
const locks = ['/lock/a', '/lock/b'] as const;
/** Client numbers are below this limit. */
const workloadsMax = 16;

/**
 * Extends `PlainRequester` with the requests that the legacy protocol lacks. Each request contains
 * a unique value that identifies it in the log.
 */
export class Requester extends PlainRequester {
  /** This client's number. */
  readonly #clientNumber = Number(this.name.slice(1)) % workloadsMax;
  /** True if the client sends commands directly, not through the library. */
  readonly #sendsCommandsDirectly = this.name.startsWith('c');
  #uniqueMarkCounter = 0;
  /** The lease that this client believes it has, or 0. */
  #lease = 0;
  #lockHold: LockHold | null = null;

  override buildRequest(task: Task): ClientRequest {
    const asked = this.#buildNativeRequest(task) ?? super.buildRequest(task);
    this.#recordLockRelease(asked);
    return asked;
  }

  #buildNativeRequest({ verb, randomChoice, paddingBytes }: Task): ClientRequest | null {
    switch (verb) {
      case 'sequence': {
        const prefix = ['/seq/a-', '/seq/b/'][randomChoice % 2] as string;
        const lease = randomChoice % 4 === 0 ? this.#lease : 0;
        return { kind: 'create', prefix, body: this.createUniqueBody(paddingBytes), lease };
      }
      case 'count': {
        const path = ['/n/a', '/n/b'][randomChoice % 2] as string;
        const delta = this.#nextUniqueMark() * (randomChoice % 3 === 0 ? -1 : 1);
        const count = {
          kind: 'count',
          path,
          delta,
          guard: randomChoice % 7 === 0 ? 0 : -1,
        } as const;
        // The library may count with transactions instead, which the checkers could not identify.
        const expires = this.#sendsCommandsDirectly && randomChoice % 5 < 2;
        return expires ? { ...count, path: '/n/expiring', lengthMs: 1500 } : count;
      }
      case 'expiring':
        return this.#buildExpiringWrite(randomChoice, paddingBytes);
      case 'keys': {
        const form = keyForms[randomChoice % 3] as KeyForm;
        // Build a 49-bit random value whose lowest bits are unique to this request. For library
        // clients, the node draws the value instead.
        const random = this.#sendsCommandsDirectly
          ? (randomChoice % 2 ** 29) * 2 ** 20 + this.#nextUniqueMark()
          : 0;
        return { kind: 'keys', form, count: 1 + ((randomChoice >>> 4) % 300), random };
      }
      case 'transact':
        return this.#buildRandomTransaction(randomChoice);
      case 'get':
      case 'near':
        // A caller cannot read, so it would otherwise skip these tasks.
        return this.#sendsCommandsDirectly && randomChoice % 5 < 2
          ? this.#buildDeleteTree(randomChoice)
          : null;
      case 'grant':
        return this.#buildGrant(randomChoice);
      case 'revoke':
        return this.#lease === 0
          ? this.#buildGrant(randomChoice)
          : { kind: 'revoke', lease: this.#lease };
      case 'renew':
        if (this.#lease === 0) return this.#buildGrant(randomChoice);
        return { kind: 'renew', lease: this.#lease, isQuestion: randomChoice % 4 === 0 };
      case 'leased': {
        if (this.#lease === 0) return this.#buildGrant(randomChoice);
        const path =
          randomChoice % 3 === 0 ? (sharedPaths[randomChoice % 4] as string) : `/eph/${this.name}`;
        return {
          kind: 'set',
          path,
          body: this.createUniqueBody(paddingBytes),
          guard: -1,
          lease: this.#lease,
        };
      }
      case 'lock':
        return this.#lease === 0
          ? this.#buildGrant(randomChoice)
          : this.#buildLockTransaction(randomChoice);
      default:
        return null;
    }
  }

  /** Marks the lock as released as soon as the client sends a request that releases it. */
  #recordLockRelease(asked: ClientRequest): void {
    const hold = this.#lockHold;
    const isEnd = asked.kind === 'revoke' || (asked.kind === 'transact' && isUnlock(asked));
    if (hold === null || !isEnd) return;
    hold.releasedAtMs ??= this.history.nowMs;
    this.#lockHold = null;
  }

  override recordResponse(operation: HistoryOperation, response: ClientResponse): void {
    super.recordResponse(operation, response);
    const { asked } = operation;
    if (asked.kind === 'revoke') this.#lease = 0;
    if (response.kind === 'granted') this.#lease = response.lease;
    if (response.kind === 'left' && response.leftMs === null) this.#lease = 0;
    if (response.kind === 'refused' && response.code === 'ERR_NO_LEASE') this.#lease = 0;
    if (asked.kind === 'transact' && response.kind === 'decided')
      this.#recordLockIfAcquired(asked, response);
  }

  #recordLockIfAcquired(
    { ifTrue: [first] }: Extract<ClientRequest, { kind: 'transact' }>,
    response: Extract<ClientResponse, { kind: 'decided' }>,
  ): void {
    const { history, name } = this;
    const [result] = response.results;
    if (first?.kind !== 'set' || !isLock(first.path) || !response.succeeded) return;
    const holder = history.holdersByLease.get(first.lease ?? 0);
    if (holder === undefined || result?.kind !== 'written') return;
    this.#lockHold = {
      workload: name,
      path: first.path,
      fencingToken: result.revision,
      holder,
      acquiredAtMs: history.nowMs,
      releasedAtMs: null,
    };
    history.lockHolds.push(this.#lockHold);
  }

  /** Returns a number that is unique across all clients. */
  #nextUniqueMark(): number {
    return 1 + this.#clientNumber + workloadsMax * this.#uniqueMarkCounter++;
  }

  #buildExpiringWrite(choice: number, paddingBytes: number): ClientRequest {
    const ttlMs = 1000 + ((choice >>> 8) % 1500);
    const body = this.createUniqueBody(paddingBytes);
    this.history.promisedLivesByBody.set(body, { sentAtMs: this.history.nowMs, validForMs: ttlMs });
    const path = [...sharedPaths, '/ttl/a', '/ttl/b', '/ttl/c'][(choice >>> 3) % 8] as string;
    const set = { kind: 'set', path, body, guard: choice % 5 === 0 ? 0 : -1, ttlMs } as const;
    const count = {
      kind: 'count',
      path: '/n/t',
      delta: this.#nextUniqueMark(),
      guard: -1,
      ttlMs,
    } as const;
    // Before the upgrade, the library would grant leases for a `set` or `count`, which no request explains.
    switch (choice % (this.#sendsCommandsDirectly ? 6 : 3)) {
      case 0:
        return { kind: 'create', prefix: '/seq/e-', body, ttlMs };
      case 1:
        return this.#buildMarkedTransaction(
          [this.#buildCompare(choice >>> 5)],
          [set],
          [{ kind: 'get', path }],
        );
      case 2:
        return this.#buildMarkedTransaction([], [{ ...count, isWindow: true }, set], []);
      case 3:
        return { ...count, isWindow: choice % 4 === 1 };
      default:
        return set;
    }
  }

  #buildGrant(choice: number): ClientRequest {
    // Use an even length, because odd lengths identify the leases of locks.
    const lengthMs = 1000 + 2 * this.#nextUniqueMark();
    return { kind: 'grant', lengthMs, keep: choice % 4 > 0, isForOneFile: choice % 5 === 0 };
  }

  #buildDeleteTree(choice: number): ClientRequest {
    const path = deletedDirectories[(choice >>> 3) % deletedDirectories.length] as string;
    // A name that starts with "+" precedes all files, and one with "a0" precedes some.
    const from = `${path}/${choice % 4 === 0 ? 'a0' : '+'}${this.#nextUniqueMark()}`;
    const upTo = choice % 3 === 0 ? this.getKnownRevision('/hot/a') : null;
    const limit = 1 + ((choice >>> 7) % 6);
    return { kind: 'deleteTree', path, from, upTo, limit, isCheck: choice % 7 === 0 };
  }

  #buildMarkedTransaction(
    compares: RequestedCompare[],
    ifTrue: RequestedOperation[],
    ifFalse: RequestedOperation[],
  ): Extract<ClientRequest, { kind: 'transact' }> {
    const mark = `/mark/${this.#nextUniqueMark()}`;
    const always: RequestedCompare = { kind: 'exists', path: mark, exists: false };
    return { kind: 'transact', mark, compares: [always, ...compares], ifTrue, ifFalse };
  }

  /** Builds a transaction that acquires the lock, makes a guarded write, or releases the lock. */
  #buildLockTransaction(choice: number): ClientRequest {
    const hold = this.#lockHold;
    if (hold !== null) {
      const { path, fencingToken: revision } = hold;
      const isHeld: RequestedCompare = { kind: 'created', path, relation: 'equal', revision };
      const act: RequestedOperation =
        choice % 3 === 0
          ? { kind: 'delete', path, guard: -1 }
          : { kind: 'set', path: '/fenced', body: this.createUniqueBody(0), guard: -1 };
      return this.#buildMarkedTransaction([isHeld], [act], [{ kind: 'get', path }]);
    }
    const path = locks[choice % 2] as string;
    const isFree: RequestedCompare = { kind: 'created', path, relation: 'equal', revision: 0 };
    const take: RequestedOperation = {
      kind: 'set',
      path,
      body: this.createUniqueBody(0),
      guard: -1,
      lease: this.#lease,
    };
    return this.#buildMarkedTransaction([isFree], [take], [{ kind: 'get', path }]);
  }

  #buildRandomTransaction(choice: number): ClientRequest {
    const some = <T>(count: number, shift: number, of: (n: number) => T): T[] =>
      Array.from({ length: count }, (_, i) => of((choice >>> (shift + 3 * i)) ^ (i * 5)));
    return this.#buildMarkedTransaction(
      some(choice % 3, 2, (n) => this.#buildCompare(n)),
      some(1 + ((choice >>> 4) % 4), 5, (n) => this.#buildOperation(n)),
      some((choice >>> 6) % 3, 9, (n) => this.#buildOperation(n)),
    );
  }

  #buildCompare(n: number): RequestedCompare {
    const path = sharedPaths[n % sharedPaths.length] as string;
    const relation = (['equal', 'unequal', 'less', 'greater'] as const)[(n >>> 3) % 4] ?? 'equal';
    const known = this.getKnownRevision(path);
    switch ((n >>> 5) % 5) {
      case 0:
        return { kind: 'exists', path, exists: n % 2 === 0 };
      case 1:
        return { kind: 'value', path, relation, body: this.name };
      case 2:
        return { kind: 'lease', path, lease: this.#lease, equal: n % 2 === 0 };
      case 3:
        return { kind: 'created', path, relation, revision: known };
      default:
        return { kind: 'changed', path, relation, revision: known };
    }
  }

  #buildOperation(n: number): RequestedOperation {
    const path = sharedPaths[n % sharedPaths.length] as string;
    const guard = n % 11 === 0 ? this.getKnownRevision(path) : -1;
    switch ((n >>> 3) % 6) {
      case 0:
      case 1: {
        const lease = n % 3 === 0 ? this.#lease : 0;
        return { kind: 'set', path, body: this.createUniqueBody(0), guard, lease };
      }
      case 2:
        return { kind: 'delete', path, guard };
      case 3:
        return { kind: 'create', prefix: '/seq/t-', body: this.createUniqueBody(0), lease: 0 };
      case 4:
        return { kind: 'count', path: '/n/t', delta: n % 100, guard: -1 };
      default:
        return { kind: 'get', path };
    }
  }
}

const isLock = (path: string): boolean => path.startsWith('/lock/');

const isUnlock = ({ ifTrue: [first] }: Extract<ClientRequest, { kind: 'transact' }>): boolean =>
  first?.kind === 'delete' && isLock(first.path);

/**
 * Converts a cluster error to a response with either no effect or an unknown outcome. Any other
 * error is a bug and is rethrown.
 */
export function errorToClientResponse(error: unknown): ClientResponse {
  if (!(error instanceof ClusterError)) throw error;
  const { code, effect } = error;
  return effect === 'none' ? { kind: 'refused', code } : { kind: 'unknown', code };
}
