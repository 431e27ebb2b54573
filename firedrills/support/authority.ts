import { copyFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { run } from './root.ts';

const ecKey = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];

/** The files that one end of a mutual TLS connection needs. */
export type Credentials = {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
};

type ServerIps = string | readonly string[];

export const readCredentials = ({ caFile, certFile, keyFile }: Credentials) => ({
  ca: readFileSync(caFile),
  cert: readFileSync(certFile),
  key: readFileSync(keyFile),
});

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
   * Issues a certificate for a server at `ips`, or for a client if that is `null`. Replaces the key
   * file and then the certificate file, each atomically.
   */
  issue(
    certFile: string,
    keyFile: string,
    subject = '/CN=node',
    ips: ServerIps | null = '127.0.0.1',
  ): void {
    const base = `${this.file}.${this.#issued++}`;
    const [request, cert, key, extensions] = ['csr', 'pem', 'key', 'ext'].map(
      (ending) => `${base}.${ending}`,
    ) as [string, string, string, string];
    writeFileSync(
      extensions,
      ips === null
        ? 'extendedKeyUsage=clientAuth\n'
        : `subjectAltName=IP:${[ips].flat().join(',IP:')}\nextendedKeyUsage=serverAuth,clientAuth\n`,
    );
    run('openssl', 'req', ...ecKey, '-subj', subject, '-keyout', key, '-out', request);
    const by = ['-CA', this.file, '-CAkey', this.#key, '-days', '365', '-extfile', extensions];
    run('openssl', 'x509', '-req', '-in', request, ...by, '-out', cert);
    renameSync(key, keyFile);
    renameSync(cert, certFile);
  }

  /** Issues a certificate into files beside that of the CA. */
  create(name: string, subject: string, ips: ServerIps | null): Credentials {
    const base = join(dirname(this.file), name);
    const [certFile, keyFile] = [`${base}.pem`, `${base}-key.pem`];
    this.issue(certFile, keyFile, subject, ips);
    return { caFile: this.file, certFile, keyFile };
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
