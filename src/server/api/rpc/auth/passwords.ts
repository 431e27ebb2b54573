import {
  ClusterError,
  encodeBase32,
  type InternalErrors,
  internalError,
  limits,
  must,
  toThrottleKey,
} from '../../../../base/index.ts';
import type { PasswordHasher, Random } from '../../../../io/interfaces/index.ts';
import { isUsablePasswordHash } from '../../../../protocol/index.ts';

export type PasswordsDeps = {
  readonly random: Random;
  readonly errors: InternalErrors;
  /** Passwords need both of these. */
  readonly passwordHasher?: PasswordHasher | undefined;
  readonly sha256?: ((text: string) => string) | undefined;
};

/** Calls `retry` once the check has a result. Returns a function that cancels the wait. */
export type PendingCheck = (retry: () => void) => () => void;

type Job = () => Promise<void>;

const overloadedError = (): ClusterError =>
  new ClusterError(
    'ERR_OVERLOADED',
    'Too many passwords are waiting to be checked: try again later',
  );

/**
 * Hashes and verifies one password at a time. Addresses take turns, so that a flood from one does not
 * lock out the others. Results are cached, because many clients log in for every request.
 */
export class Passwords {
  readonly #deps: PasswordsDeps;
  readonly #results = new Map<string, boolean | ClusterError>();
  readonly #retriesByCheck = new Map<string, Set<() => void>>();
  readonly #jobsByAddress = new Map<string, Job[]>();
  #jobCount = 0;
  #cacheSalt: string | null = null;

  constructor(deps: PasswordsDeps) {
    this.#deps = deps;
  }

  /** Returns a function that cancels the request. `done` must not throw. */
  hash(password: string, address: string, done: (hash: string | ClusterError) => void): () => void {
    let isCancelled = false;
    const isQueued = this.#enqueue(address, async () => {
      if (!isCancelled) done(await this.#useHasher((hasher) => hasher.hash(password)));
    });
    if (!isQueued) done(overloadedError());
    return () => {
      isCancelled = true;
    };
  }

  check(given: string, hash: string, address: string): boolean | ClusterError | PendingCheck {
    const { random, sha256 } = this.#deps;
    if (sha256 === undefined || !isUsablePasswordHash(hash)) return false;
    // bcrypt ignores the rest. The extra character keeps a surrogate pair whole, and the copy frees the request.
    const password = [...given.slice(0, limits.passwordBytesMax + 1)].join('');
    this.#cacheSalt ??= encodeBase32(random.bytes(20));
    const id = sha256(`${this.#cacheSalt}${hash}${password}`);
    const known = this.#results.get(id);
    if (known !== undefined) return known;
    const retries = this.#retriesByCheck.get(id) ?? new Set();
    if (
      !this.#retriesByCheck.has(id) &&
      !this.#enqueue(address, () => this.#verify(id, password, hash, retries))
    )
      return overloadedError();
    this.#retriesByCheck.set(id, retries);
    return (retry) => {
      retries.add(retry);
      return () => void retries.delete(retry);
    };
  }

  async #verify(
    id: string,
    password: string,
    hash: string,
    retries: ReadonlySet<() => void>,
  ): Promise<void> {
    const results = this.#results;
    if (retries.size > 0)
      results.set(id, await this.#useHasher((hasher) => hasher.verify(password, hash)));
    this.#retriesByCheck.delete(id);
    for (const retry of retries)
      this.#deps.errors.runCatching('connection', 'login', retry, () => {});
    if (results.get(id) instanceof ClusterError) results.delete(id);
    const [oldest = id] = results.keys();
    if (results.size > limits.passwordCacheMax) results.delete(oldest);
  }

  async #useHasher<T>(use: (hasher: PasswordHasher) => Promise<T>): Promise<T | ClusterError> {
    try {
      return await use(must(this.#deps.passwordHasher, 'passwords need a hasher'));
    } catch (error) {
      this.#deps.errors.report('connection', error, 'password hash');
      return internalError('none');
    }
  }

  #enqueue(address: string, job: Job): boolean {
    const key = toThrottleKey(address);
    const jobs = this.#jobsByAddress.get(key) ?? [];
    if (
      this.#jobCount >= limits.passwordQueueMax ||
      jobs.length >= limits.passwordQueuePerAddressMax
    )
      return false;
    jobs.push(job);
    this.#jobsByAddress.set(key, jobs);
    // The caller must be able to wait for the job before it starts.
    if (++this.#jobCount === 1) void Promise.resolve().then(() => this.#runJobs());
    return true;
  }

  async #runJobs(): Promise<void> {
    for (const [key, jobs] of this.#jobsByAddress) {
      await jobs.shift()?.();
      this.#jobCount--;
      // The iteration reaches the address again after all others.
      this.#jobsByAddress.delete(key);
      if (jobs.length > 0) this.#jobsByAddress.set(key, jobs);
    }
  }
}
