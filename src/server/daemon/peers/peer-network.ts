import type { IncomingHttpHeaders } from 'node:http';
import { listPeerAddresses } from '../../../core/roster/index.ts';
import { repeat } from '../../../io/async/index.ts';
import type { Logger, Timer } from '../../../io/interfaces/index.ts';
import { systemClock } from '../../../io/system/index.ts';
import {
  createClientTlsLoader,
  type DialRoute,
  type DialSettings,
  readSystemAuthorities,
} from '../../../io/tls/index.ts';
import { type ConnectionPurpose, purposeHeader } from '../../../protocol/native/index.ts';
import type { MemberProof, Server } from '../../api/rpc/index.ts';
import type { DaemonOptions } from '../options.ts';
import { type ConnectionRole, MemberCredentials } from './member-credentials.ts';
import type { PeerRecord } from './peer-record.ts';

export type PeerNetworkDeps = {
  readonly options: Pick<
    DaemonOptions,
    'followsMemberList' | 'isReplica' | 'mixedSchemes' | 'secrets' | 'tls' | 'tlsProtocol'
  >;
  /** `isOutdated` is true while the advertised address is about to be chosen again. */
  readonly own: { readonly address: string; readonly isOutdated: boolean };
  readonly record: PeerRecord;
  /** `null` if this node's port is plain. */
  readonly getDialCertificates: (() => DialSettings) | null;
  readonly logger: Logger;
};

const updateEveryMs = 500;

/** Decides with which scheme and credentials a node dials its peers, and checks their credentials. */
export class PeerNetwork {
  readonly #deps: PeerNetworkDeps;
  readonly #record: PeerRecord;
  /** `null` if a configured secret identifies the nodes, and on a replica. */
  readonly #credentials: MemberCredentials | null;
  #server: Server | null = null;
  #timer: Timer | null = null;
  #reportedUrls = '';
  #loadDialFiles: (() => DialSettings) | undefined;
  #systemTrust: DialSettings | undefined;

  constructor(deps: PeerNetworkDeps) {
    this.#deps = deps;
    const { isReplica, secrets } = deps.options;
    this.#record = deps.record;
    this.#credentials =
      secrets.rw !== '' || isReplica
        ? null
        : new MemberCredentials({
            getAddress: () => deps.own.address,
            getSecret: () => this.#record.secret,
            listNodeAddresses: () => this.#server?.nodeAdmission.nodeAddresses ?? [],
          });
    this.#reportOtherSchemes();
  }

  /** Returns why this node must not dial at the moment, or `null`. */
  readonly explainPause = (): string | null =>
    this.#deps.own.isOutdated ? "this machine's addresses have just changed" : null;

  /** Follows the state of a node instance until `stop`. */
  start(server: Server): void {
    if (this.#credentials === null && !this.#deps.options.followsMemberList) return;
    this.#server = server;
    this.#record.follow(server);
    this.#timer?.cancel();
    this.#timer = repeat(systemClock(), updateEveryMs, () => {
      void this.#record.update();
      this.#reportOtherSchemes();
    });
  }

  async stop(): Promise<void> {
    if (this.#server === null) return;
    this.#server = null;
    this.#timer?.cancel();
    await this.#record.update();
  }

  get listedAddresses(): string[] {
    return listPeerAddresses(this.#record.urls);
  }

  /**
   * Returns the ways to dial an address, in the order to try them. A member that is listed with the other
   * scheme may use either, because its restart and `member update` are separate steps. So may
   * every member while TLS is optional.
   */
  listRoutes(address: string, role: ConnectionRole): DialRoute[] {
    const { getDialCertificates, options } = this.#deps;
    const purpose: ConnectionPurpose = options.isReplica ? 'replica' : 'member';
    const headers = {
      ...this.#credentials?.createHeaders(address, role),
      ...(role === 'client' && { [purposeHeader]: purpose }),
    };
    const mayUseEither = options.mixedSchemes
      ? this.#record.listUrlsAt(address).some(this.#hasOtherScheme)
      : options.tls?.isOptional === true;
    if (!mayUseEither) return [{ headers, getTls: getDialCertificates }];
    return [
      { headers, getTls: getDialCertificates ?? this.#readDialFiles },
      // A secret that is being introduced has never been sent unencrypted.
      {
        headers,
        getTls: null,
        withholdsSecret: !options.mixedSchemes && options.secrets.isOptional === true,
      },
    ];
  }

  readonly examine = (headers: IncomingHttpHeaders, role: ConnectionRole): MemberProof => {
    if (this.#credentials === null) return 'notExpected';
    if (role === 'peer') this.#credentials.collectTicket(headers);
    if (this.#credentials.isFromMember(headers, role)) return 'valid';
    return this.#record.secret === null ? 'notExpected' : 'missing';
  };

  /** The files of a node with a plain port need not exist until it dials an https peer. */
  readonly #readDialFiles = (): DialSettings => {
    const { mixedSchemes, tlsProtocol } = this.#deps.options;
    const files = mixedSchemes?.dialFiles ?? {};
    if (files === 'unverified') return { ...tlsProtocol, trustsAnyServer: true };
    this.#loadDialFiles ??= createClientTlsLoader(files);
    this.#systemTrust ??= files.caFile ? {} : { ca: readSystemAuthorities(process.env) };
    return { ...tlsProtocol, ...this.#systemTrust, ...this.#loadDialFiles() };
  };

  readonly #hasOtherScheme = (url: string): boolean =>
    /^https:/i.test(url) !== (this.#deps.getDialCertificates !== null);

  #reportOtherSchemes(): void {
    const { logger, options } = this.#deps;
    const urls = options.mixedSchemes ? this.#record.urls.filter(this.#hasOtherScheme) : [];
    if (urls.join() === this.#reportedUrls) return;
    this.#reportedUrls = urls.join();
    if (urls.length === 0) logger.info({}, "all peer URLs have the scheme of this node's port");
    else
      logger.error(
        { urls },
        'these peer URLs have another scheme than this node, so connections to them may be unencrypted; each member needs both "etcdctl member update" and a restart with the new scheme',
      );
  }
}
