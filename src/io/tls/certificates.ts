import { constants } from 'node:crypto';
import type { Duplex } from 'node:stream';
import { TLSSocket, type TlsOptions } from 'node:tls';
import { ClusterError, limits, truncateForMessage } from '../../base/index.ts';
import type { Alarms } from '../../core/health/index.ts';
import type { Clock, Logger, Timer, TlsFiles, TlsTexts } from '../interfaces/index.ts';
import { type AdmissionCheck, type AdmissionRules, loadAdmissionCheck } from './admission.ts';
import { readFilesSignature, readTlsFiles, type TextFile } from './files.ts';
import { IssuedCertificate, type IssuedCertificateDeps } from './issued-certificate.ts';
import {
  type CertificateExpiry,
  type CertificateRequirements,
  findEarliest,
  matchesAddress,
  type TlsMaterial,
  validateTlsMaterial,
} from './material.ts';
import {
  type DialSettings,
  publicAuthorities,
  serverOptions,
  type TlsProtocol,
  toClientTlsTexts,
  toPeerTlsTexts,
} from './options.ts';
import { describeCertificateError } from './reasons.ts';
import { withoutDuplicates } from './system-authorities.ts';

export type CertificatesDeps = {
  /** Has a certificate and a key, unless `issuer` is set. */
  readonly files: TlsFiles;
  /** If set, the node issues and renews its own certificate, and trusts the CA file in addition. */
  readonly issuer?: IssuedCertificateDeps | undefined;
  /**
   * The address that the certificate must be valid for, or `null` if the names that clients use are
   * unknown.
   */
  readonly address: string | null;
  /** True if clients must present a certificate, which any CA in the file may have signed. */
  readonly requiresClientCertificates?: boolean;
  /** True if the certificate is never presented to a server, so that any CA may have signed it. */
  readonly isServerOnly?: boolean;
  /** Returns true while no connection depends on the certificate, so that its expiry is only a warning. */
  readonly isUnused?: (() => boolean) | undefined;
  /** The certificate to present to servers, if that is a separate one. */
  readonly clientFiles?: { readonly certFile: string; readonly keyFile: string } | undefined;
  /** Without a CA file, these verify servers, and also clients if those need a certificate. */
  readonly systemAuthorities?: readonly string[] | undefined;
  readonly admission?: AdmissionRules;
  readonly protocol?: TlsProtocol | undefined;
  readonly trustsAnyServer?: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Receives alarms about expiring or rejected certificates. */
  readonly alarms: Pick<Alarms, 'raise' | 'clear'>;
  /** The wall clock. Overridden in tests. */
  readonly wallMs?: () => number;
  /** The polling interval. Defaults to `limits.tlsReloadCheckMs`. */
  readonly pollMs?: number;
};

type NodeMaterial = TlsMaterial & {
  /** The separate certificate for dialling. */
  readonly client?: TlsTexts;
  /** The last valid CA file of a node that issues its certificate, so that a bad one cannot stop renewals. */
  readonly caFile?: TextFile | null;
};

const expiryAlarm = 'certificate-ends';
/** A node is not ready while this alarm is active. */
const expiredAlarm = 'certificate-expired';
const rejectedAlarm = 'certificate-not-taken';
const dayMs = 86_400_000;
/** Rejected clients reconnect in a loop. */
const rejectionLogIntervalMs = 5000;

/**
 * A node's certificate, key, CA and revocation lists, reloaded while it runs. The files are polled,
 * because no notification mechanism covers every way of replacing a file. New files apply to new connections
 * only. Invalid files are ignored and reported once.
 */
export class Certificates {
  readonly #deps: CertificatesDeps;
  #requirements: CertificateRequirements;
  readonly #listeners = new Set<() => void>();
  readonly #dialAuthorities: readonly string[] | undefined;
  readonly #issued: IssuedCertificate | undefined;
  #material: NodeMaterial;
  #checkAdmission: AdmissionCheck;
  /**
   * The files' signature (metadata that changes whenever they are modified) at the last check,
   * whether or not they were accepted.
   */
  #filesSignature: string;
  #wasLastReloadRejected = false;
  /**
   * The signature of files that were invalid at the last poll. They are only reported if they stay
   * invalid, because two files cannot be replaced atomically.
   */
  #unconfirmedBadSignature: string | null = null;
  #timer: Timer | null = null;
  #isStopped = false;
  #nextRejectionLogAtMs = 0;

  /** @throws ERR_BAD_ARGUMENT naming the file, the problem and the remedy. */
  constructor(deps: CertificatesDeps) {
    this.#deps = deps;
    const { clientFiles, requiresClientCertificates = false, systemAuthorities } = deps;
    this.#issued = deps.issuer && new IssuedCertificate(deps.issuer, this.#wallMs());
    const hasCa = this.#hasOwnCa || (requiresClientCertificates && systemAuthorities !== undefined);
    this.#requirements = {
      address: deps.address,
      isMutualTls: hasCa && deps.isServerOnly !== true,
      ...(clientFiles && { onlyUsage: 'server' }),
      ...(deps.address !== null && {
        getDefaultAuthorities: () => this.#dialAuthorities ?? publicAuthorities(),
      }),
    };
    this.#dialAuthorities =
      systemAuthorities && withoutDuplicates([...publicAuthorities(), ...systemAuthorities]);
    const read = this.#read(this.#isUnused());
    this.#material = read.material;
    this.#checkAdmission = read.checkAdmission;
    this.#filesSignature = read.signature;
  }

  /** Polls the files until `stop`. */
  start(): void {
    this.#logCertificate('certificate');
    this.#updateExpiryAlarms();
    this.#schedulePoll();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#listeners.clear();
  }

  /** True if peers must present a certificate. */
  get isMutual(): boolean {
    return this.#requirements.isMutualTls;
  }

  /** True if a peer's certificate says who it is. Anyone can get one from the system's CAs. */
  get hasPeerCa(): boolean {
    return this.isMutual && this.#hasOwnCa;
  }

  get #hasOwnCa(): boolean {
    return this.#deps.files.caFile !== undefined || this.#issued !== undefined;
  }

  /** True if peers may dial, like this node, with a certificate that does not suit their own port. */
  get acceptsClientOnlyPeers(): boolean {
    return this.#deps.clientFiles !== undefined;
  }

  /** Returns true if the current certificate is valid for the DNS name `host`. */
  isValidForHost(host: string, options: { readonly wildcards: boolean }): boolean {
    // `checkHost` throws on a NUL character.
    if (host.includes('\0')) return false;
    return (
      this.#material.leaf?.checkHost(host, { ...options, partialWildcards: false }) !== undefined
    );
  }

  /** Replaces the address that certificates must be valid for. Returns false if the current one is not. */
  trySetAddress(address: string): boolean {
    this.#renewIfDue();
    const { leaf } = this.#material;
    if (!leaf || !matchesAddress(leaf, address)) return false;
    this.#requirements = { ...this.#requirements, address };
    return true;
  }

  /** Returns the options for a TLS server. Call it again after `onChange` fires. */
  serverOptions(): TlsOptions {
    const { admission, protocol } = this.#deps;
    return {
      ...serverOptions(this.#material),
      ...protocol,
      // A resumed session lacks the client's intermediate certificates, which may be revoked.
      ...(admission?.revocation && { secureOptions: constants.SSL_OP_NO_TICKET }),
    };
  }

  readonly checkAdmission: AdmissionCheck = (certificate) => this.#checkAdmission(certificate);

  /** Returns true if the CA has signed the client's certificate, and no rule excludes it. */
  admitsClient(socket: Duplex): boolean {
    if (!(socket instanceof TLSSocket && socket.authorized)) return false;
    const certificate = socket.getPeerCertificate(true);
    // A resumed session counts as authorised even if it has no certificate.
    if (certificate?.raw === undefined) return false;
    const reason = this.#checkAdmission(certificate);
    if (reason === null) return true;
    const fields = { from: socket.remoteAddress ?? null, serial: certificate.serialNumber };
    this.#deps.logger.info(fields, `rejected a certificate that ${reason}`);
    return false;
  }

  /** Returns true, and logs why, if the client has presented a certificate that cannot be verified. */
  reportIfUnverified(socket: TLSSocket): boolean {
    const leaf = socket.authorized ? undefined : socket.getPeerX509Certificate();
    if (leaf === undefined) return false;
    const { subject = '', validTo } = leaf;
    this.#logRejection(
      { from: socket.remoteAddress ?? null, subject: truncateForMessage(subject), validTo },
      `rejected a certificate that is ${describeCertificateError(String(socket.authorizationError))}`,
    );
    return true;
  }

  /** Logs a connection that was closed without an explanation, because `admitsClient` was false. */
  reportUnadmitted(from: string | null): void {
    this.#logRejection(
      { from },
      'rejected a client whose certificate is missing, revoked or excluded',
    );
  }

  #logRejection(...line: Parameters<Logger['error']>): void {
    const { clock, logger } = this.#deps;
    const isDue = clock.now() >= this.#nextRejectionLogAtMs;
    if (isDue) this.#nextRejectionLogAtMs = clock.now() + rejectionLogIntervalMs;
    logger[isDue ? 'error' : 'debug'](...line);
  }

  /** Returns the TLS settings for one connection to another node. */
  readonly getDialCertificates = (): DialSettings => ({
    ...this.#deps.protocol,
    ...(this.#deps.trustsAnyServer
      ? { trustsAnyServer: true }
      : toPeerTlsTexts(this.#material, this.#dialAuthorities)),
    ...this.#material.client,
  });

  /** Calls `then` after each replacement. Returns a function that unsubscribes. */
  onChange(then: () => void): () => void {
    this.#listeners.add(then);
    return () => this.#listeners.delete(then);
  }

  /** Checks the files immediately, without waiting for the next poll. */
  reload(): void {
    if (this.#isStopped) return;
    // An explicit reload reports the error again, even if the files are unchanged.
    if (this.#wasLastReloadRejected) this.#filesSignature = '';
    this.#renewIfDue();
    this.#reloadIfChanged(true);
  }

  #schedulePoll(): void {
    if (this.#isStopped) return;
    this.#timer = this.#deps.clock.after(this.#deps.pollMs ?? limits.tlsReloadCheckMs, () => {
      this.#renewIfDue();
      this.#reloadIfChanged(false);
      this.#updateExpiryAlarms();
      this.#schedulePoll();
    });
  }

  #renewIfDue(): void {
    if (!this.#issued?.renewIfDue(this.#wallMs())) return;
    this.#material = this.#combineIssued(this.#issued, this.#material.caFile ?? null);
    this.#logCertificate('certificate renewed');
    for (const then of this.#listeners) then();
  }

  /** An authority that expires while the node runs only raises an alarm, because the clock may be wrong. */
  #combineIssued(issued: IssuedCertificate, caFile: TextFile | null): NodeMaterial {
    const requirements = { ...this.#requirements, mayBeExpired: true };
    const material = validateTlsMaterial(
      issued.getContents(caFile),
      { ...requirements, isIssued: true },
      this.#wallMs(),
    );
    return { ...material, expiry: issued.authorityExpiry, optionalExpiry: null, caFile };
  }

  #reloadIfChanged(reportImmediately: boolean): void {
    const sign = this.#readSignature();
    if (sign === this.#filesSignature) return;
    try {
      // An expired certificate never replaces a valid one.
      const read = this.#read(this.#isUnused() && this.#findExpired() !== null);
      this.#filesSignature = read.signature;
      this.#wasLastReloadRejected = false;
      this.#unconfirmedBadSignature = null;
      this.#material = read.material;
      this.#checkAdmission = read.checkAdmission;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (!reportImmediately && this.#unconfirmedBadSignature !== sign) {
        this.#unconfirmedBadSignature = sign;
        return;
      }
      this.#filesSignature = sign;
      this.#wasLastReloadRejected = true;
      this.#deps.alarms.raise({
        name: rejectedAlarm,
        cause: `the new certificate was rejected and the old one stays in use: ${error.message}`,
        next: 'fix the file; this node reloads it automatically, or immediately on SIGHUP',
      });
      return;
    }
    this.#deps.alarms.clear(rejectedAlarm);
    this.#logCertificate('certificate replaced');
    this.#updateExpiryAlarms();
    for (const then of this.#listeners) then();
  }

  #readSignature(): string {
    const { admission, clientFiles = {}, files } = this.#deps;
    const lists = admission?.revocation?.files ?? [];
    return readFilesSignature([
      files.caFile,
      files.certFile,
      files.keyFile,
      ...Object.values<string>(clientFiles),
      ...lists,
    ]);
  }

  #read(mayBeExpired: boolean): {
    material: NodeMaterial;
    checkAdmission: AdmissionCheck;
    signature: string;
  } {
    // This comes first, so that the next poll notices a change during the read.
    const signature = this.#readSignature();
    const material = this.#readMaterial({ ...this.#requirements, mayBeExpired });
    return { material, checkAdmission: loadAdmissionCheck(this.#deps.admission ?? {}), signature };
  }

  #readMaterial(requirements: CertificateRequirements): NodeMaterial {
    const { clientFiles, files, systemAuthorities = [] } = this.#deps;
    const texts = readTlsFiles(files);
    if (this.#issued) return this.#combineIssued(this.#issued, texts.ca);
    const usesSystem = this.isMutual && texts.ca === null;
    const ca = usesSystem
      ? { path: "the system's CA store", text: systemAuthorities.join('') }
      : texts.ca;
    const server = {
      ...validateTlsMaterial({ ...texts, ca }, requirements, this.#wallMs()),
      // The store usually contains unrelated CAs that have expired.
      ...(usesSystem && { earliestCaExpiry: null }),
    };
    if (clientFiles === undefined) return server;
    const client = validateTlsMaterial(
      { ...readTlsFiles(clientFiles), ca },
      { ...requirements, address: null, onlyUsage: 'client' },
      this.#wallMs(),
    );
    const expiry = findEarliest([server, client].flatMap((each) => each.expiry ?? []));
    const optionalExpiry = findEarliest(
      [server, client].flatMap((each) => each.optionalExpiry ?? []),
    );
    return { ...server, expiry, optionalExpiry, client: toClientTlsTexts(client) };
  }

  #isUnused(): boolean {
    return this.#deps.isUnused?.() === true;
  }

  #findExpired(): CertificateExpiry | null {
    const { expiry } = this.#material;
    return expiry !== null && expiry.atMs <= this.#wallMs() ? expiry : null;
  }

  #wallMs(): number {
    return (this.#deps.wallMs ?? Date.now)();
  }

  #logCertificate(message: string): void {
    const { leaf, expiry } = this.#material;
    const { certFile = null, caFile = null } = this.#deps.files;
    const serial = leaf?.serialNumber ?? null;
    const endsAt = expiry === null ? null : new Date(expiry.atMs).toISOString();
    const fields =
      this.#issued && leaf
        ? {
            authority: expiry?.caSubject ?? null,
            hosts: leaf.subjectAltName ?? null,
            caFile,
            serial,
            endsAt: new Date(leaf.validTo).toISOString(),
          }
        : { certFile, caFile, serial, endsAt };
    this.#deps.logger.info(fields, message);
  }

  #updateExpiryAlarms(): void {
    const { alarms, requiresClientCertificates = false } = this.#deps;
    const { earliestCaExpiry, expiry, optionalExpiry } = this.#material;
    const nowMs = this.#wallMs();
    const isNear = (each: CertificateExpiry | null): each is CertificateExpiry =>
      each !== null &&
      each.atMs - nowMs <=
        (each.isOwnAuthority ? limits.tlsAuthorityExpiryDays : limits.tlsExpiryDays) * dayMs;
    const clientCaExpiry = requiresClientCertificates ? earliestCaExpiry : null;
    const near = [expiry, clientCaExpiry, optionalExpiry].find(isNear);
    if (near === undefined) alarms.clear(expiryAlarm);
    else
      alarms.raise({ name: expiryAlarm, ...describeExpiry(near, nowMs, near === optionalExpiry) });
    const expired = this.#findExpired();
    if (expired === null || this.#isUnused()) return alarms.clear(expiredAlarm);
    const { cause, next } = describeExpiry(expired, nowMs);
    alarms.raise({ name: expiredAlarm, cause: `new connections fail: ${cause}`, next });
  }
}

function describeExpiry(
  { atMs, caSubject, isOwnAuthority, path }: CertificateExpiry,
  nowMs: number,
  isOptional = false,
) {
  const which = caSubject === null ? 'the certificate' : `the CA certificate "${caSubject}"`;
  const remedy =
    caSubject === null
      ? 'replace the certificate'
      : isOptional
        ? 'replace it if clients need it to reach a CA that they trust, and otherwise remove it from the file'
        : 'replace the CA certificate on all nodes and clients, or remove it if it has signed nothing in use';
  return {
    cause: `${which} in ${path} ${atMs > nowMs ? 'expires' : 'expired'} at ${new Date(atMs).toISOString()}`,
    next: isOwnAuthority
      ? 'check this machine\'s clock, and then follow "Replacing the authority" in docs/operations/tls-and-secrets.md'
      : `${remedy}; this node reloads it automatically, or at its next start if its unit has LoadCredential=`,
  };
}
