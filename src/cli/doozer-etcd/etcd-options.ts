// The options that follow from etcd's flags and have no counterpart among the settings of `doozerd`.
import { isLoopback } from '../../base/index.ts';
import type { DaemonOptions } from '../../server/daemon/index.ts';
import type { EtcdDataDirectory } from './data-directory.ts';
import { extendPeerTls } from './peer-dialling.ts';
import type { PeerPort } from './translate-members.ts';
import type { Translation } from './translation.ts';

export function addEtcdOptions(
  t: Translation,
  options: DaemonOptions,
  peer: PeerPort,
  directory: EtcdDataDirectory,
): DaemonOptions {
  const peerTls = extendPeerTls(t, options, peer.usesTls, directory);
  const ignoresUserCertificates =
    t.flagValue('trusted-ca-file') !== undefined && !t.isOn('client-cert-auth');
  return {
    ...options,
    ...peerTls,
    etcdPeerUrls: [peer.url],
    ...(peer.seedUrls.size > 1 && { seedUrls: peer.seedUrls }),
    server: { ...options.server, ignoresUserCertificates },
    // A certificate from the system's CAs must not give access to the data.
    servesOnlyLocalClients: peerTls.tls?.clientsCertified
      ? peerTls.tls.usesSystemAuthorities === true
      : hasOnlyLocalClientPorts(options),
  };
}

function hasOnlyLocalClientPorts({ etcdListenUrls = [], listen, web }: DaemonOptions): boolean {
  const addresses = etcdListenUrls.filter(({ isUnix }) => !isUnix).map(({ address }) => address);
  if (web !== null) addresses.push(web === 'default' ? listen : web);
  return addresses.every((address) => isLoopback(address.replace(/:\d+$/, '')));
}
