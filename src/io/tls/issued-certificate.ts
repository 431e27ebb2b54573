import { limits } from '../../base/index.ts';
import type { TlsFiles, TlsTexts } from '../interfaces/index.ts';
import type { Authority } from './authority.ts';
import { readTlsFiles, type TextFile, type TlsFileContents } from './files.ts';
import {
  type CertificateExpiry,
  parseCertificates,
  toCaExpiry,
  validateTlsMaterial,
} from './material.ts';
import { toClientTlsTexts } from './options.ts';

export type IssuedCertificateDeps = {
  readonly authority: Authority;
  /** The name of the authority's option, which messages give in place of a file. */
  readonly optionName: string;
  readonly lifetimeMs: number;
  /** Is called at each poll, because a machine can gain addresses. */
  readonly listHosts: () => readonly string[];
  /** Is passed in, so that the client library does not include it. */
  readonly issue: (
    authority: Authority,
    hosts: readonly string[],
    validity: { readonly notBefore: Date; readonly notAfter: Date },
  ) => { readonly cert: string; readonly key: string };
};

type Issue = {
  readonly atMs: number;
  readonly hosts: readonly string[];
  readonly cert: string;
  readonly key: string;
};

/** The certificate that a node issues to itself. Its key exists only in memory. */
export class IssuedCertificate {
  readonly #deps: IssuedCertificateDeps;
  #current: Issue;

  constructor(deps: IssuedCertificateDeps, nowMs: number) {
    this.#deps = deps;
    this.#current = this.#issue(deps.listHosts(), nowMs);
  }

  /**
   * Replaces the certificate and returns true if the wall clock has passed a third of its lifetime or has
   * been set back, or if a host is new. The other two thirds allow for clocks that are ahead.
   */
  renewIfDue(nowMs: number): boolean {
    const { atMs, hosts: certified } = this.#current;
    const hosts = this.#deps.listHosts();
    const isFresh = atMs <= nowMs && nowMs < atMs + this.#deps.lifetimeMs / 3;
    if (isFresh && hosts.every((host) => certified.includes(host))) return false;
    this.#current = this.#issue(hosts, nowMs);
    return true;
  }

  /** The expiry that matters to the operator, because the node renews its own certificate. */
  get authorityExpiry(): CertificateExpiry {
    const { authority, optionName: path } = this.#deps;
    return { ...toCaExpiry(path, authority.certificate), isOwnAuthority: true };
  }

  /**
   * Returns the certificate and key, and the authority's certificates together with those of
   * `caFile`.
   *
   * @throws ERR_BAD_ARGUMENT if that file is invalid.
   */
  getContents(caFile: TextFile | null): TlsFileContents {
    const { authority, optionName: path } = this.#deps;
    const { certificate } = authority;
    const trusted = authority.trusted.join('');
    // A client may trust only the root above an intermediate authority.
    const chain = certificate.checkIssued(certificate) ? '' : trusted;
    if (caFile !== null) parseCertificates(caFile);
    return {
      ca: { path: caFile?.path ?? path, text: trusted + (caFile?.text ?? '') },
      cert: { path, text: this.#current.cert + chain },
      key: { path, text: this.#current.key },
    };
  }

  #issue(hosts: readonly string[], atMs: number): Issue {
    const { authority, issue, lifetimeMs } = this.#deps;
    const notBefore = new Date(atMs - limits.tlsBackdateMs);
    const notAfter = new Date(atMs + lifetimeMs);
    return { atMs, hosts, ...issue(authority, hosts, { notBefore, notAfter }) };
  }
}

/** Returns the TLS settings for a command that dials nodes with a node's own options. @throws ERR_BAD_ARGUMENT */
export function createIssuedTlsLoader(
  deps: IssuedCertificateDeps,
  files: Pick<TlsFiles, 'caFile'>,
): () => TlsTexts {
  const nowMs = Date.now();
  const contents = new IssuedCertificate(deps, nowMs).getContents(readTlsFiles(files).ca);
  const material = validateTlsMaterial(contents, { address: null, isMutualTls: false }, nowMs);
  return () => toClientTlsTexts(material);
}
