import { ClusterError, InternalErrors, limits } from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import { listReachableAddresses, pinoLogger, systemClock } from '../../io/system/index.ts';
import type { ClusterOptions } from '../registration/index.ts';
import { AdminPort } from './admin.ts';
import { type CertificateFiles, CertificateSet } from './certificates.ts';
import { DnsServer } from './dns.ts';
import { createRegistry, type Metric } from './metrics.ts';
import { handleOutages } from './outage.ts';
import { AccessLog } from './proxy/access-log.ts';
import { createClientPolicy } from './proxy/client-policy.ts';
import { proxyMetrics } from './proxy/metrics.ts';
import { HttpProxy } from './proxy/proxy.ts';
import { trustedProxyTest } from './proxy/trust.ts';
import { syncTable } from './sync-table.ts';
import { GatewayTable } from './table.ts';
import { TableFile } from './table-file.ts';

export type GatewayOptions = {
  readonly cluster: ClusterOptions;
  /** The HOST:PORT addresses for HTTP. */
  readonly httpAddresses: readonly string[];
  /** The addresses and certificates for HTTPS. */
  readonly tls: {
    readonly addresses: readonly string[];
    /** The first certificate is the default. */
    readonly certificates: readonly [CertificateFiles, ...CertificateFiles[]];
  } | null;
  /** The addresses or networks of proxies whose forwarding headers are trusted. */
  readonly trustedProxies: readonly string[];
  /**
   * The values of `--implicit`: the clients that may reach a service by name without a route.
   * Default: loopback.
   */
  readonly implicitRouteClients?: readonly string[];
  /** The file for the access log, or `-` for standard output. Default: no access log. */
  readonly accessLog?: string | null;
  /** The HOST:PORT addresses for DNS. */
  readonly dnsAddresses: readonly string[];
  /** The largest DNS response over UDP. Default: `limits.dnsDatagramBytes`. */
  readonly dnsDatagramBytes?: number;
  readonly answersWithOneAddress?: boolean;
  /** The file in which the table is cached. */
  readonly tableFile: string;
  /** The HOST:PORT of the admin port. */
  readonly adminAddress: string;
  /** The values of `--admin-clients`: the clients that may read the registry there. Default: loopback. */
  readonly adminClients?: readonly string[];
  /** Use a free port on the same host if `admin` is in use. */
  readonly allowsAdminPortFallback?: boolean;
  /** How long a stop fails `/readyz` first. Default: `limits.proxyUnreadyMs` if that is polled. */
  readonly drainMs?: number | null;
  /** The DOMAIN in NAME.service.DOMAIN, in lower case. */
  readonly domain: string;
  readonly logFormat: 'json' | 'pretty';
  /** Replaces the process's logger in tests. */
  readonly logger?: Logger;
};

export type Gateway = {
  /** The bound HOST:PORT addresses, in the order HTTP, TLS, DNS, admin. */
  readonly boundAddresses: readonly string[];
  /** Reloads the certificate files immediately, and reopens the access log. */
  readonly reloadCertificatesAndLog: () => void;
  /** Resolves when everything is closed. `hurry` ends the time of `drainMs`. */
  readonly stop: (hurry?: AbortSignal) => Promise<void>;
};

/** @throws ERR_ADDRESS_IN_USE or ERR_BAD_ARGUMENT if an address cannot be used. */
export async function startGateway(options: GatewayOptions): Promise<Gateway> {
  const { cluster, domain } = options;
  const clock = systemClock();
  const { logger = pinoLogger('info', {}, options.logFormat) } = options;
  const errors = new InternalErrors({ clock, logger });
  const table = new GatewayTable({ clock, logger, errors, domain });
  const isTrustedProxy = trustedProxyTest(options.trustedProxies);
  const allowsImplicitRoute = createClientPolicy(options.implicitRouteClients);
  const mayReadRegistry = createClientPolicy(options.adminClients, '--admin-clients');
  const { accessLog: logPath = null } = options;
  const accessLog = logPath === null ? null : new AccessLog(logPath, logger);
  const certificates = options.tls && new CertificateSet(options.tls.certificates, clock, logger);
  const proxy = new HttpProxy({
    directory: table,
    clock,
    logger,
    errors,
    isTrustedProxy,
    allowsImplicitRoute,
    accessLog,
    cookieKey: () => table.cluster?.id ?? '',
  });
  const dns = new DnsServer({
    directory: table,
    domain,
    datagramBytesMax: options.dnsDatagramBytes,
    answersWithOneAddress: options.answersWithOneAddress,
    logger,
    errors,
  });
  const metrics = [...gatewayMetrics(table, dns, errors), ...proxyMetrics(proxy)];
  const admin = new AdminPort(table, createRegistry(metrics), errors, mayReadRegistry);
  const stopped = new AbortController();
  const file = new TableFile(options.tableFile, clock, logger);
  const stop = async (): Promise<void> => {
    stopped.abort();
    certificates?.stop();
    await proxy.stop();
    await accessLog?.close();
    dns.close();
    admin.close();
  };
  const boundAddresses: string[] = [];
  try {
    for (const address of options.httpAddresses) boundAddresses.push(await proxy.listen(address));
    for (const address of options.tls?.addresses ?? []) {
      boundAddresses.push(await proxy.listen(address, certificates));
    }
    for (const address of options.dnsAddresses) boundAddresses.push(await dns.listen(address));
    boundAddresses.push(await listenAdmin(admin, options, logger));
  } catch (error) {
    await stop();
    throw error;
  }
  const saved = await file.read();
  if (saved !== null) table.loadSaved(saved, Date.now());
  let reason: string | null = null;
  const { signal } = stopped;
  const [adminAddress = ''] = listReachableAddresses(boundAddresses.at(-1) ?? '', [], []);
  const following = Promise.all([
    syncTable(table, clock, cluster, signal, (error) => {
      reason = error?.message ?? null;
    }),
    file.saveOnChange(table, signal),
    handleOutages({ table, clock, logger, adminAddress, getOutageReason: () => reason }, signal),
  ]);
  logger.info({ listening: boundAddresses, domain }, 'gateway started');
  return {
    boundAddresses,
    reloadCertificatesAndLog: () => {
      certificates?.reload();
      accessLog?.reopen();
    },
    stop: async (hurry = stopped.signal) => {
      admin.failReadiness();
      const ms = options.drainMs ?? (admin.isReadinessPolled ? limits.proxyUnreadyMs : 0);
      if (ms > 0) {
        logger.info({ ms }, 'failing /readyz before the ports close');
        await pause(clock, ms, hurry);
      }
      await stop();
      await following;
      logger.info({}, 'gateway stopped');
    },
  };
}

async function listenAdmin(
  admin: AdminPort,
  options: GatewayOptions,
  logger: Logger,
): Promise<string> {
  try {
    return await admin.listen(options.adminAddress);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    if (error.code !== 'ERR_ADDRESS_IN_USE' || options.allowsAdminPortFallback !== true) {
      const message = `${error.message}; use --admin to choose another address for the admin port`;
      throw new ClusterError(error.code, message, { cause: error });
    }
    const address = await admin.listen(options.adminAddress.replace(/\d+$/, '0'));
    logger.info(
      { default: options.adminAddress, admin: address },
      'the default admin port is in use, so the gateway uses a free one; set a fixed port with --admin',
    );
    return address;
  }
}

// biome-ignore format: one table row per line.
export const gatewayMetrics = (table: GatewayTable, dns: DnsServer, errors: InternalErrors): readonly Metric[] => [
  { name: 'doozer_gateway_ready', kind: 'gauge', help: '1 if the gateway has a table, as reported by /readyz', read: () => [[{}, table.isLoaded ? 1 : 0]] },
  { name: 'doozer_gateway_table_age_seconds', kind: 'gauge', help: 'Time since the cluster last confirmed the table', read: () => (table.ageMs === null ? [] : [[{}, table.ageMs / 1000]]) },
  { name: 'doozer_gateway_services', kind: 'gauge', help: 'Services in the table', read: () => [[{}, table.list().length]] },
  { name: 'doozer_gateway_held_instances', kind: 'gauge', help: 'Instances that are used although their registration has expired', read: () => [[{}, table.retainedCount]] },
  { name: 'doozer_gateway_inherited_files', kind: 'gauge', help: 'Routes and static instances of an earlier cluster that the current one lacks', read: () => [[{}, table.inherited.size]] },
  { name: 'doozer_gateway_dns_answers_total', kind: 'counter', help: 'DNS responses by transport and response code', labels: ['over', 'code'], read: () => [...dns.responseCounts()].map(([over, code, count]) => [{ over, code }, count]) },
  { name: 'doozer_gateway_internal_errors_total', kind: 'counter', help: 'Unexpected exceptions that failed one request or stored file', labels: ['source'], read: () => errors.counts.map(([source, count]) => [{ source }, count]) },
];
