import type { TlsOptions } from 'node:tls';
import { ClusterError, limits } from '../../base/index.ts';
import type { Alarms } from '../../core/health/index.ts';
import type { Clock, Logger, Timer, TlsFiles, TlsTexts } from '../interfaces/index.ts';
import { readTexts, signOfFiles } from './files.ts';
import { checkMaterial, type Demands, type Material } from './material.ts';
import { nodeTexts, serverOptions } from './options.ts';

export type CertificatesParts = {
  readonly files: TlsFiles & { readonly certFile: string; readonly keyFile: string };
  /**
   * The address that the certificate must be valid for, or `null` if the names that clients use are
   * unknown.
   */
  readonly address: string | null;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Receives alarms about expiring or rejected certificates. */
  readonly alarms: Pick<Alarms, 'raise' | 'clear'>;
  /** The wall clock. Overridden in tests. */
  readonly today?: () => number;
  /** The polling interval. Defaults to `limits.tlsLookMs`. */
  readonly lookMs?: number;
};

const endsSoon = 'certificate-ends';
const notTaken = 'certificate-not-taken';
const dayMs = 86_400_000;

/**
 * A node's certificate, key and CA, reloaded while it runs. The files are polled, because no
 * notification mechanism covers every way of replacing a file. New files apply to new connections
 * only. Invalid files are ignored and reported once.
 */
export class Certificates {
  readonly #parts: CertificatesParts;
  readonly #demands: Demands;
  readonly #listeners = new Set<() => void>();
  #material: Material;
  /** The file signature at the last check, whether or not those files were accepted. */
  #sign: string;
  #lastWasBad = false;
  /**
   * The signature of files that were invalid at the last poll. They are only reported if they stay
   * invalid, because two files cannot be replaced atomically.
   */
  #doubtful: string | null = null;
  #timer: Timer | null = null;
  #stopped = false;

  /** @throws ERR_BAD_ARGUMENT naming the file, the problem and the remedy. */
  constructor(parts: CertificatesParts) {
    this.#parts = parts;
    this.#demands = { address: parts.address, mutual: parts.files.caFile !== undefined };
    const read = this.#read();
    this.#material = read.material;
    this.#sign = read.sign;
  }

  /** Polls the files until `stop`. */
  start(): void {
    this.#tell('certificate');
    this.#watchEnd();
    this.#again();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#listeners.clear();
  }

  /** True if peers must present a certificate. */
  get mutual(): boolean {
    return this.#demands.mutual;
  }

  /** Returns true if the current certificate is valid for the DNS name `host`. */
  covers(host: string, options: { readonly wildcards: boolean }): boolean {
    // `checkHost` throws on a NUL character.
    if (host.includes('\0')) return false;
    return (
      this.#material.leaf?.checkHost(host, { ...options, partialWildcards: false }) !== undefined
    );
  }

  /** Returns the options for a TLS server. Call it again after `onChange` fires. */
  serverOptions(): TlsOptions {
    return serverOptions(this.#material);
  }

  /** Returns the TLS settings for one connection to another node. */
  readonly dialTexts = (): TlsTexts => nodeTexts(this.#material);

  /** Calls `then` after each replacement. Returns a function that unsubscribes. */
  onChange(then: () => void): () => void {
    this.#listeners.add(then);
    return () => this.#listeners.delete(then);
  }

  /** Checks the files immediately, without waiting for the next poll. */
  reload(): void {
    if (this.#stopped) return;
    // An explicit reload reports the error again, even if the files are unchanged.
    if (this.#lastWasBad) this.#sign = '';
    this.#look(true);
  }

  #again(): void {
    if (this.#stopped) return;
    this.#timer = this.#parts.clock.after(this.#parts.lookMs ?? limits.tlsLookMs, () => {
      this.#look(false);
      this.#watchEnd();
      this.#again();
    });
  }

  #look(tellAtOnce: boolean): void {
    const sign = signOfFiles(this.#parts.files);
    if (sign === this.#sign) return;
    try {
      const read = this.#read();
      this.#sign = read.sign;
      this.#lastWasBad = false;
      this.#doubtful = null;
      this.#material = read.material;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (!tellAtOnce && this.#doubtful !== sign) {
        this.#doubtful = sign;
        return;
      }
      this.#sign = sign;
      this.#lastWasBad = true;
      this.#parts.alarms.raise({
        name: notTaken,
        cause: `the new certificate was rejected and the old one stays in use: ${error.message}`,
        next: 'fix the file; this node reloads it automatically, or immediately on SIGHUP',
      });
      return;
    }
    this.#parts.alarms.clear(notTaken);
    this.#tell('certificate replaced');
    for (const then of this.#listeners) then();
  }

  #read(): { readonly material: Material; readonly sign: string } {
    const texts = readTexts(this.#parts.files);
    const material = checkMaterial(texts, this.#demands, this.#today());
    return { material, sign: texts.sign };
  }

  #today(): number {
    return (this.#parts.today ?? Date.now)();
  }

  #tell(what: string): void {
    const { leaf, endsAtMs } = this.#material;
    const endsAt = endsAtMs === null ? null : new Date(endsAtMs).toISOString();
    const { certFile, caFile = null } = this.#parts.files;
    const fields = { certFile, caFile, serial: leaf?.serialNumber ?? null, endsAt };
    this.#parts.logger.info(fields, what);
  }

  #watchEnd(): void {
    const { alarms, files } = this.#parts;
    const { endsAtMs } = this.#material;
    const leftMs = (endsAtMs ?? Number.POSITIVE_INFINITY) - this.#today();
    if (endsAtMs === null || leftMs > limits.tlsExpiryDays * dayMs) return alarms.clear(endsSoon);
    const verb = leftMs > 0 ? 'expires' : 'expired';
    alarms.raise({
      name: endsSoon,
      cause: `the certificate in ${files.certFile} ${verb} at ${new Date(endsAtMs).toISOString()}`,
      next: 'replace the certificate; this node reloads it automatically, or at its next start if its unit has LoadCredential=',
    });
  }
}
