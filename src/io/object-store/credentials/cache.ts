// Caches the credentials for S3 and renews them. The SDK's own cache would serve expired ones for
// minutes after one failure, and would wait indefinitely for a provider that hangs.
import { limits } from '../../../base/index.ts';
import type { Credentials } from './values.ts';

type Entry = { readonly credentials: Credentials; readonly usableUntilMs: number };

export class CredentialCache {
  readonly #fetch: () => Promise<Credentials>;
  #entry: Entry | null = null;
  #pending: Promise<Credentials> | null = null;
  #renewAtMs = 0;

  constructor(fetch: () => Promise<Credentials>) {
    this.#fetch = fetch;
  }

  /** @throws ERR_STORE_REFUSED, ERR_STORE_UNREACHABLE */
  async get(): Promise<Credentials> {
    const entry = this.#entry;
    if (entry === null || Date.now() >= entry.usableUntilMs) return this.#renew();
    // A failure matters only once the cached credentials have expired.
    if (Date.now() >= this.#renewAtMs) this.#renew().catch(() => {});
    return entry.credentials;
  }

  /** Renews the credentials after the store rejected `old`. Returns true if they changed. */
  async renewAfterRejection(old: Credentials): Promise<boolean> {
    const isCached = this.#entry?.credentials === old;
    const { accessKeyId, secretAccessKey, sessionToken } = await (isCached
      ? this.#renew()
      : this.get());
    return (
      accessKeyId !== old.accessKeyId ||
      secretAccessKey !== old.secretAccessKey ||
      sessionToken !== old.sessionToken
    );
  }

  #renew(): Promise<Credentials> {
    this.#pending ??= this.#fetchAndStore().finally(() => {
      this.#pending = null;
    });
    return this.#pending;
  }

  async #fetchAndStore(): Promise<Credentials> {
    this.#renewAtMs = Date.now() + limits.storeRenewRetryMs;
    const credentials = await this.#fetch();
    const { expiresAtMs } = credentials;
    // If this machine's clock is ahead, new credentials seem expired. The store decides.
    const earliestMs = Date.now() + limits.storeRenewRetryMs;
    this.#entry = { credentials, usableUntilMs: Math.max(earliestMs, expiresAtMs) };
    this.#renewAtMs = Math.max(earliestMs, expiresAtMs - limits.storeRenewMs);
    return credentials;
  }
}
