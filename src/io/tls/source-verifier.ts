import type { X509Certificate } from 'node:crypto';
import { lookup, lookupService } from 'node:dns/promises';
import { isIP } from 'node:net';
import { limits } from '../../base/index.ts';
import { listDnsNames, matchesHost } from './material.ts';

export type SourceVerifierDeps = {
  /** Returns the addresses of a name, or the names of an address. */
  readonly resolve: (host: string) => Promise<readonly string[]>;
  readonly now: () => number;
};

const systemDeps: SourceVerifierDeps = {
  resolve: async (host) =>
    isIP(host) === 0
      ? (await lookup(host, { all: true })).map(({ address }) => address)
      : [(await lookupService(host, 0)).hostname],
  now: () => performance.now(),
};

/** Longer than a resolver's timeouts, so that the retries of a peer get past a name that hangs. */
const retainSlowMs = 60_000;
const retainMs = 5000;
const resultsMax = 1024;

/**
 * Checks a certificate against the address that it connects from. The system's lookups cannot be
 * cancelled, and each occupies a thread that dialling and the disk need too. So only one runs at a time,
 * none starts after its check has timed out, and all checks share the results.
 */
export class SourceVerifier {
  readonly #deps: SourceVerifierDeps;
  readonly #results = new Map<
    string,
    { readonly found: readonly string[]; readonly untilMs: number }
  >();
  #running: Promise<void> | null = null;

  constructor(deps: SourceVerifierDeps = systemDeps) {
    this.#deps = deps;
  }

  /** Follows etcd: by the address itself, by resolving the certificate's names, or by the reverse name. */
  async isValidFor(leaf: X509Certificate, source: string): Promise<boolean> {
    const ip = source.replace(/%.*/, '');
    if (isIP(ip) === 0) return false;
    if (matchesHost(leaf, ip)) return true;
    const deadlineMs = this.#deps.now() + limits.peerIdentificationMs;
    const names = listDnsNames(leaf.subjectAltName);
    const exact = names.filter((name) => !name.includes('*')).slice(0, limits.membersMax);
    for (const name of exact) if ((await this.#resolve(name, deadlineMs)).includes(ip)) return true;
    if (exact.length === names.length) return false;
    // The owner of an address chooses its reverse name, so that name must resolve to it.
    const [name] = await this.#resolve(ip, deadlineMs);
    return (
      name !== undefined &&
      matchesHost(leaf, name) &&
      (await this.#resolve(name, deadlineMs)).includes(ip)
    );
  }

  async #resolve(host: string, deadlineMs: number): Promise<readonly string[]> {
    const { now } = this.#deps;
    while (now() < deadlineMs) {
      const result = this.#results.get(host);
      if (result !== undefined && now() < result.untilMs) return result.found;
      this.#running ??= this.#lookUp(host);
      await this.#running;
    }
    return [];
  }

  async #lookUp(host: string): Promise<void> {
    const { now, resolve } = this.#deps;
    const startMs = now();
    const found = await resolve(host).catch(() => []);
    const isSlow = now() - startMs > limits.peerIdentificationMs / 2;
    if (this.#results.size >= resultsMax) this.#results.clear();
    this.#results.set(host, { found, untilMs: now() + (isSlow ? retainSlowMs : retainMs) });
    this.#running = null;
  }
}
