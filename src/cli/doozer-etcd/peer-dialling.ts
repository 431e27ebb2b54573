// The TLS settings for peers that have no counterpart among the options of `doozerd`.
import type { TlsFiles } from '../../io/interfaces/index.ts';
import type { DaemonOptions, DaemonTls } from '../../server/daemon/index.ts';
import type { EtcdDataDirectory } from './data-directory.ts';
import type { Translation } from './translation.ts';

/** Completes the options that `translateTls` has set. `usesTls` is true if the peer URL says https. */
export function extendPeerTls(
  t: Translation,
  { tls }: DaemonOptions,
  usesTls: boolean,
  { restoredPeerUrls }: EtcdDataDirectory,
): Pick<DaemonOptions, 'tls' | 'mixedSchemes'> {
  // A port that uses TLS despite its URL cannot infer anything from the URLs of the others.
  if (tls !== null && !usesTls) return { tls };
  const initialUrls =
    restoredPeerUrls?.flat() ??
    t.flagList('initial-cluster').map((entry) => entry.replace(/^[^=]*=/, ''));
  return {
    tls: tls && extendPortTls(t, tls),
    mixedSchemes: { initialUrls, dialFiles: findDialFiles(t) },
  };
}

function extendPortTls(t: Translation, tls: DaemonTls): DaemonTls {
  if (!('certFile' in tls) || tls.certFile !== t.flagValue('peer-cert-file')) return tls;
  const clientFiles = findKeyPair(t, 'peer-client');
  return {
    ...tls,
    ...(clientFiles && { clientFiles }),
    ...(tls.caFile === undefined && {
      usesSystemAuthorities: true,
      clientsCertified: t.isOn('peer-client-cert-auth'),
    }),
  };
}

function findDialFiles(t: Translation): TlsFiles | 'unverified' {
  const caFile = t.flagValue('peer-trusted-ca-file');
  const pair = findKeyPair(t, 'peer-client') ?? findKeyPair(t, 'peer');
  return !pair && !caFile && t.isOn('peer-auto-tls')
    ? 'unverified'
    : { ...pair, ...(caFile && { caFile }) };
}

function findKeyPair(t: Translation, prefix: string): DaemonTls['clientFiles'] {
  const [certFile, keyFile] = [
    t.flagValue(`${prefix}-cert-file`),
    t.flagValue(`${prefix}-key-file`),
  ];
  return certFile && keyFile ? { certFile, keyFile } : undefined;
}
