// Keeps a node from serving clients without credentials on an address that other machines can reach.
import { ClusterError } from '../../base/index.ts';
import { getAddressHost, isLoopback } from '../../io/system/index.ts';
import type { BoundEtcdPort } from './etcd-ports.ts';
import type { DaemonOptions } from './options.ts';

/** The numeric addresses of a node's listeners. The default web view has the host of `listen`. */
type BoundAddresses = {
  readonly listen: string;
  readonly web: string | null;
  readonly etcdPorts: readonly BoundEtcdPort[];
};

/** The peers' secret does not restrict clients. An optional secret is the operator's explicit choice. */
export const hasClientSecret = ({ secrets }: DaemonOptions): boolean =>
  secrets.rw !== '' && (secrets.isPeerOnly !== true || secrets.isOptional === true);

/** @throws ERR_BAD_ARGUMENT naming the first address that would be open to other machines. */
export function rejectOpenListeners(options: DaemonOptions, bound: BoundAddresses): void {
  // doozer-etcd has the defaults of etcd.
  if (options.isInsecure || options.program === 'doozer-etcd' || hasClientSecret(options)) return;
  const open = listUncertifiedAddresses(options, bound).find(
    (address) => !isLoopback(getAddressHost(address)),
  );
  if (open === undefined) return;
  throw new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot listen on ${open} without a secret, because other machines could read and change all data. For a new cluster, run "doozer init", which writes a secure configuration, or give all nodes the same DOOZERD_SECRET. To run without a secret, or until a running cluster has one (docs/operations/secure-rollout.md), add --insecure. In startNode, these options are "secret" and "insecure"`,
  );
}

function listUncertifiedAddresses(
  { etcdTls, tls }: DaemonOptions,
  { etcdPorts, listen, web }: BoundAddresses,
): string[] {
  const isMainCertified = tls?.clientsCertified === true;
  const isEtcdCertified = (etcdTls ?? tls)?.clientsCertified === true;
  // On a node that requires certificates, a port for metrics shows no stored names.
  const isProtected = ({ isUnix, servesApi, usesTls }: BoundEtcdPort): boolean =>
    isUnix || (servesApi ? usesTls && isEtcdCertified : isMainCertified);
  const main = web === null || web === 'default' ? [listen] : [listen, web];
  return [
    ...(isMainCertified ? [] : main),
    ...etcdPorts.filter((port) => !isProtected(port)).map((port) => port.boundAddress),
  ];
}
