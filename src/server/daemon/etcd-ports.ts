// Decides where a node serves the etcd API, and which URLs it advertises for it.
import { type Advice, must } from '../../base/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import { getAddressHost, isLoopback, isWildcard } from '../../io/system/index.ts';
import type { EtcdEndpoint } from '../api/etcd/listener/index.ts';
import { advertisedSecondAddress } from './address.ts';
import { type EndpointUrl, formatEndpointUrl, parseEndpointUrl } from './config/index.ts';
import type { DaemonOptions } from './options.ts';
import type { NodeCertificates } from './tls.ts';

type EtcdPort = EndpointUrl & { readonly servesApi: boolean };
/** `boundAddress` is numeric, and has the port that was chosen for port 0. */
export type BoundEtcdPort = EtcdPort & { readonly boundAddress: string };

export function listEtcdPorts(options: DaemonOptions): EtcdPort[] {
  const { etcd, etcdListenUrls = [], etcdMetricsUrls = [] } = options;
  const usesTls = (options.etcdTls ?? options.tls) !== null;
  const api = etcd === undefined ? etcdListenUrls : [{ address: etcd, isUnix: false, usesTls }];
  return [
    ...api.map((url) => ({ ...url, servesApi: true })),
    ...etcdMetricsUrls.map((url) => ({ ...url, servesApi: false })),
  ];
}

const isLocal = ({ address, isUnix }: EndpointUrl): boolean =>
  isUnix || isLoopback(getAddressHost(address));

/** Returns the URLs that other machines can reach, or the local ones if there are no others. */
export function deriveClientUrls(
  ports: readonly BoundEtcdPort[],
  node: { readonly listen: string; readonly address: string },
  logger: Logger,
  { option }: Advice,
): string[] {
  const api = ports.filter(({ servesApi }) => servesApi);
  const all = api.map((port) =>
    port.isUnix
      ? port
      : { ...port, address: advertisedSecondAddress(port.address, port.boundAddress, node) },
  );
  const remote = all.filter((url) => !isLocal(url));
  const urls = [...new Set((remote.length > 0 ? remote : all).map(formatEndpointUrl))];
  if (remote.length === 0 && api.some((port) => isWildcard(getAddressHost(port.boundAddress))))
    logger.error(
      { urls },
      `etcd clients on other machines cannot reach the advertised URL; set ${option('etcd-advertise')}`,
    );
  return urls;
}

export const listUrlHosts = (urls: readonly string[]): string[] =>
  urls
    .map(parseEndpointUrl)
    .flatMap((url) => (url?.isUnix === false ? getAddressHost(url.address).toLowerCase() : []));

export function toEtcdEndpoint(
  { boundAddress, servesApi, usesTls }: BoundEtcdPort,
  { etcd, main }: NodeCertificates,
  logger: Logger,
): EtcdEndpoint {
  const tls = usesTls ? must(etcd ?? main, 'an https URL requires a certificate') : null;
  if (servesApi && !usesTls && etcd?.clientsCertified === true)
    logger.info(
      { etcd: boundAddress },
      'clients need no certificate at this address, because it has no TLS',
    );
  // A port that shares the node's TLS settings also shares its rule: a secret suffices for metrics.
  const metricsNeedCertificate = tls?.clientsCertified === true && (etcd !== null || !servesApi);
  const hidesNames = main?.clientsCertified === true;
  return { address: boundAddress, tls, servesApi, metricsNeedCertificate, hidesNames };
}
