import { createSecureContext, type SecureContext, type TlsOptions } from 'node:tls';
import { Alarms } from '../../core/health/index.ts';
import type { Clock, Logger } from '../../io/interfaces/index.ts';
import { Certificates } from '../../io/tls/index.ts';

export type CertificateFiles = { readonly certFile: string; readonly keyFile: string };

/** The gateway's certificates, selected by the server name that a client sends (SNI). Each is reloaded independently. */
export class CertificateSet {
  readonly #default: Certificates;
  readonly #all: readonly Certificates[];
  readonly #contexts = new Map<Certificates, SecureContext>();

  /** The first pair is the default. @throws ERR_BAD_ARGUMENT if a file cannot be used. */
  constructor(
    pairs: readonly [CertificateFiles, ...CertificateFiles[]],
    clock: Clock,
    logger: Logger,
  ) {
    const [first, ...others] = pairs;
    this.#default = load(first, clock, logger);
    this.#all = [this.#default, ...others.map((files) => load(files, clock, logger))];
    for (const certificates of this.#all) {
      const update = (): void => {
        this.#contexts.set(certificates, createSecureContext(certificates.serverOptions()));
      };
      update();
      certificates.onChange(update);
      certificates.start();
    }
  }

  serverOptions(): TlsOptions {
    return {
      ...this.#default.serverOptions(),
      SNICallback: (name, done) => done(null, this.#contexts.get(this.#select(name))),
    };
  }

  /** Calls `listener` when `serverOptions` has changed. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#default.onChange(listener);
  }

  reload(): void {
    for (const certificates of this.#all) certificates.reload();
  }

  stop(): void {
    for (const certificates of this.#all) certificates.stop();
  }

  #select(name: string): Certificates {
    const host = name.replace(/\.$/, '');
    const find = (wildcards: boolean) =>
      this.#all.find((each) => each.isValidForHost(host, { wildcards }));
    return find(false) ?? find(true) ?? this.#default;
  }
}

function load(files: CertificateFiles, clock: Clock, logger: Logger): Certificates {
  const { certFile } = files;
  const alarms = new Alarms(({ cause, name, next }, state) => {
    if (state === 'raised') logger.error({ alarm: name, certFile, cause, next }, 'alarm');
    else logger.info({ alarm: name, certFile }, 'alarm cleared');
  });
  return new Certificates({ files, address: null, clock, logger, alarms });
}
