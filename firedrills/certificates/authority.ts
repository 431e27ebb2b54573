import { spawnSync } from 'node:child_process';
import { copyFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CannotRun } from '../support/cannot-run.ts';
import { run } from '../support/root.ts';

const ecKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];

/** @throws CannotRun if openssl is not installed. */
export function requireOpenssl(): void {
  if (spawnSync('openssl', ['version']).status !== 0) throw new CannotRun('needs openssl');
}

/**
 * A certificate authority, created with the commands shown in docs/operations/tls-and-secrets.md.
 */
export class Authority {
  readonly file: string;
  readonly #key: string;
  #issued = 0;

  constructor(directory: string, name: string) {
    this.file = join(directory, `${name}.pem`);
    this.#key = join(directory, `${name}-key.pem`);
    const subject = ['-subj', `/CN=${name}`, '-days', '3650'];
    run('openssl', 'req', '-x509', ...ecKey, ...subject, '-keyout', this.#key, '-out', this.file);
  }

  /**
   * Issues a certificate for a node at 127.0.0.1. Replaces the key file and then the certificate
   * file, each atomically.
   */
  issue(certFile: string, keyFile: string): void {
    const base = `${this.file}.${this.#issued++}`;
    const [request, cert, key, extensions] = ['csr', 'pem', 'key', 'ext'].map(
      (ending) => `${base}.${ending}`,
    ) as [string, string, string, string];
    writeFileSync(
      extensions,
      'subjectAltName=IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n',
    );
    run('openssl', 'req', ...ecKey, '-subj', '/CN=node', '-keyout', key, '-out', request);
    const by = ['-CA', this.file, '-CAkey', this.#key, '-days', '365', '-extfile', extensions];
    run('openssl', 'x509', '-req', '-in', request, ...by, '-out', cert);
    renameSync(key, keyFile);
    renameSync(cert, certFile);
  }

  /** Atomically writes a bundle of these CAs to `path`. */
  static bundle(path: string, authorities: readonly Authority[]): void {
    const text = authorities.map(({ file }) => readFileSync(file, 'latin1')).join('');
    writeFileSync(`${path}.new`, text);
    renameSync(`${path}.new`, path);
  }

  copyTo(path: string): void {
    copyFileSync(this.file, path);
  }
}
