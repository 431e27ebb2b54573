import { join } from 'node:path';
import { ClusterError, errorMessage } from '../../base/index.ts';
import type { Alarm, Alarms } from '../../core/health/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import { getAddressHost, stripHostBrackets, systemClock } from '../../io/system/index.ts';
import {
  type Authority,
  Certificates,
  type IssuedCertificateDeps,
  readSystemAuthorities,
} from '../../io/tls/index.ts';
import type { ListenerTls } from '../api/listeners/index.ts';
import { listCertifiedHosts } from './certified-hosts.ts';
import type { DaemonOptions, DaemonTls } from './options.ts';
import { ensureSelfSigned } from './self-signed.ts';

type NodeCertificatesDeps = {
  readonly options: DaemonOptions;
  /** The advertised address of the main port. */
  readonly address: string;
  /** The numeric addresses of all TCP ports. */
  readonly boundAddresses: readonly string[];
  /** The hosts at which etcd clients reach the node. */
  readonly etcdHosts: readonly string[];
  /** Returns true while no connection depends on the main port's certificate. */
  readonly isMainUnused: () => boolean;
  readonly logger: Logger;
  readonly alarms: Alarms;
};

type PortKind = 'node' | 'etcd';

const renewalCheckMs = 3_600_000;

/** The certificates of all ports of a node. */
export class NodeCertificates {
  /** For the main port, the web view and connections to peers. */
  main: ListenerTls | null = null;
  /** `null` if the etcd API has no certificate of its own. */
  etcd: ListenerTls | null = null;
  readonly #deps: NodeCertificatesDeps;
  readonly #selfSignedRenewers: (() => Promise<void>)[] = [];
  readonly #raisedAlarms: Record<PortKind, Map<string, Alarm>> = {
    node: new Map(),
    etcd: new Map(),
  };
  #renewalTimer: NodeJS.Timeout | undefined;

  private constructor(deps: NodeCertificatesDeps) {
    this.#deps = deps;
  }

  /** @throws ERR_BAD_ARGUMENT naming the file and the problem. */
  static async open(deps: NodeCertificatesDeps): Promise<NodeCertificates> {
    const { etcdTls, tls } = deps.options;
    const opened = new NodeCertificates(deps);
    if (tls) opened.main = await opened.#open('node', tls);
    if (etcdTls) opened.etcd = await opened.#open('etcd', etcdTls);
    return opened;
  }

  start(): void {
    for (const tls of [this.main, this.etcd]) tls?.certificates.start();
    this.#renewalTimer = setInterval(() => this.#renewSelfSigned(), renewalCheckMs);
  }

  #renewSelfSigned(): void {
    const report = (error: unknown): void =>
      this.#deps.logger.error({ error: errorMessage(error) }, 'cannot renew a certificate');
    for (const renew of this.#selfSignedRenewers) renew().catch(report);
  }

  reload(): void {
    for (const tls of [this.main, this.etcd]) tls?.certificates.reload();
  }

  stop(): void {
    clearInterval(this.#renewalTimer);
    for (const tls of [this.main, this.etcd]) tls?.certificates.stop();
  }

  async #open(kind: PortKind, tls: DaemonTls): Promise<ListenerTls> {
    const { address, logger, options } = this.#deps;
    const { allowedHosts, allowedNames, clientsCertified, crlFiles } = tls;
    const isSelfSigned = 'selfSignedYears' in tls;
    const pair = isSelfSigned
      ? await this.#ensureSelfSignedFiles(kind, tls.selfSignedYears)
      : 'certFile' in tls
        ? { certFile: tls.certFile, keyFile: tls.keyFile }
        : null;
    const caFile = tls.caFile ?? (isSelfSigned && clientsCertified ? pair?.certFile : undefined);
    const revocation = crlFiles && {
      files: crlFiles,
      parse: (await import('../../io/x509/index.ts')).parseRevocationList,
    };
    const certificates = new Certificates({
      files: { ...pair, ...(caFile !== undefined && { caFile }) },
      issuer:
        'authority' in tls ? await this.#createIssuer(tls.authority, tls.lifetimeMs) : undefined,
      address: kind === 'node' ? address : null,
      clientFiles: tls.clientFiles,
      systemAuthorities: tls.usesSystemAuthorities ? readSystemAuthorities(process.env) : undefined,
      isServerOnly: kind === 'etcd',
      isUnused: kind === 'node' ? this.#deps.isMainUnused : undefined,
      requiresClientCertificates: clientsCertified,
      admission: { allowedHosts, allowedNames, ...(revocation && { revocation }) },
      protocol: options.tlsProtocol,
      trustsAnyServer: isSelfSigned && caFile === undefined,
      clock: systemClock(),
      logger,
      alarms: this.#shareAlarms(kind),
    });
    return { certificates, clientsCertified, isOptional: tls.isOptional === true };
  }

  async #createIssuer(authority: Authority, lifetimeMs: number): Promise<IssuedCertificateDeps> {
    return {
      authority,
      optionName: 'tls-authority',
      lifetimeMs,
      listHosts: () => listCertifiedHosts(this.#deps),
      issue: (await import('../../io/x509/index.ts')).issueNodeCertificate,
    };
  }

  async #ensureSelfSignedFiles(
    kind: PortKind,
    years: number,
  ): Promise<{ certFile: string; keyFile: string }> {
    const { address, etcdHosts, options } = this.#deps;
    if (options.dataDirectory === null) {
      const reason = 'Cannot store a self-signed certificate: give --data-dir a directory';
      throw new ClusterError('ERR_BAD_ARGUMENT', reason);
    }
    const base = join(options.dataDirectory, 'tls', kind);
    const files = { certFile: `${base}.pem`, keyFile: `${base}-key.pem` };
    const hosts = ['localhost', '127.0.0.1', getAddressHost(address), ...etcdHosts];
    const renew = () => ensureSelfSigned(files, hosts.map(stripHostBrackets), years);
    this.#selfSignedRenewers.push(renew);
    await renew();
    return files;
  }

  /** Both certificates use the same alarms, so one must not clear what the other has raised. */
  #shareAlarms(kind: PortKind): Pick<Alarms, 'raise' | 'clear'> {
    const raised = this.#raisedAlarms;
    const update: Alarms['clear'] = (name) => {
      const alarm = raised.node.get(name) ?? raised.etcd.get(name);
      if (alarm === undefined) this.#deps.alarms.clear(name);
      else this.#deps.alarms.raise(alarm);
    };
    return {
      raise: (alarm) => {
        raised[kind].set(alarm.name, alarm);
        update(alarm.name);
        // The cause may be a self-signed certificate that was removed or damaged.
        this.#renewSelfSigned();
      },
      clear: (name) => {
        raised[kind].delete(name);
        update(name);
      },
    };
  }
}
