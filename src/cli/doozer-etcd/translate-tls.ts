import { explainUnusableCertificate } from '../../io/tls/index.ts';
import { etcdFlags } from '../node-settings/etcd-flags.ts';
import type { PeerPort } from './translate-members.ts';
import type { Translation } from './translation.ts';

const loopbackUrl = /^\w+:\/\/(localhost|127\.[\d.]+|\[::1\]):/i;

const clientFlags = [
  'cert-file',
  'key-file',
  'trusted-ca-file',
  'client-crl-file',
  'client-cert-allowed-hostname',
  'client-cert-auth',
  'auto-tls',
];
const peerFlags = [
  'peer-cert-file',
  'peer-key-file',
  'peer-client-cert-file',
  'peer-client-key-file',
  'peer-trusted-ca-file',
  'peer-crl-file',
  'peer-cert-allowed-cn',
  'peer-cert-allowed-hostname',
  'peer-client-cert-auth',
  'peer-auto-tls',
];

/** Sets the TLS options of both kinds of port. `hasTlsClients` is true if a client or metrics URL uses TLS. */
export function translateTls(t: Translation, peer: PeerPort, hasTlsClients: boolean): void {
  copy(t, ['cipher-suites', 'self-signed-cert-validity']);
  for (const flag of ['tls-min-version', 'tls-max-version'])
    t.setOption(
      flag,
      t.validatedFlagValue(flag, /^TLS1\.[23]$/, 'TLS1.2 or TLS1.3')?.replace('TLS', ''),
      flag,
    );

  if (hasTlsClients) {
    requireFlag(t, 'client-cert-auth', 'trusted-ca-file');
    copy(t, clientFlags);
    if (t.isOn('auto-tls') && !t.flagValue('cert-file'))
      t.setOption('etcd-tls-auto', 'true', 'auto-tls');
  } else reportUnused(t, clientFlags, 'no client URL uses TLS, so these have no effect');

  requireFlag(t, 'peer-client-cert-file', 'peer-client-key-file');
  requireFlag(t, 'peer-client-key-file', 'peer-client-cert-file');
  if (!peer.usesTls)
    reportUnused(
      t,
      peerFlags,
      'the peer URL does not use TLS, so these have no effect on its port',
    );
  const verifiesPeers = peer.usesTls && t.flagValue('peer-trusted-ca-file') !== undefined;
  if (t.settings.has('etcd-tls-ca') && !verifiesPeers) return protectPeerPort(t, peer);
  if (peer.usesTls) translatePeerTls(t);
  const listenUrls = t.flagList('listen-peer-urls');
  const hasSecret = t.settings.has('secret') || t.settings.has('peer-secret');
  if (!verifiesPeers && !hasSecret && listenUrls.some((url) => !loopbackUrl.test(url)))
    t.warn(
      'unless a secret is set or authentication is enabled, anyone who can reach the peer port may be able to read and write all data; restrict it with --peer-trusted-ca-file or a firewall',
    );
}

function translatePeerTls(t: Translation): void {
  copy(t, peerFlags);
  // In etcd, a CA alone makes certificates mandatory.
  if (t.flagValue('peer-trusted-ca-file'))
    t.setOption('tls-client-auth', 'true', 'peer-trusted-ca-file');
  if (t.flagValue('peer-cert-file')) return;
  requireFlag(t, 'peer-client-cert-file', 'peer-cert-file');
  requireFlag(t, 'peer-client-cert-auth', 'peer-trusted-ca-file');
  if (!t.isOn('peer-auto-tls'))
    throw t.unsupportedFlagError(
      'listen-peer-urls',
      'https needs --peer-cert-file or --peer-auto-tls',
    );
  t.setOption('tls-auto', 'unverified', 'peer-auto-tls');
}

/**
 * The peer port also serves doozer's client protocols, so it must not stay open while the client port
 * requires certificates. It takes the client port's settings if they suit a peer.
 */
function protectPeerPort(t: Translation, { address, isSoleMember, usesTls }: PeerPort): void {
  const rule = peerFlags.find(
    (flag) => /crl|allowed|client-cert-file/.test(flag) && t.flagValue(flag),
  );
  if (usesTls && rule !== undefined)
    throw t.unsupportedFlagError(rule, 'it needs --peer-trusted-ca-file');
  const [certFile, keyFile, caFile] = ['cert-file', 'key-file', 'trusted-ca-file'].map((flag) =>
    t.flagValue(flag),
  );
  const problem =
    certFile && keyFile && caFile && !t.flagValue('client-cert-allowed-hostname')
      ? explainUnusableCertificate({ certFile, keyFile, caFile }, address, Date.now())
      : 'the settings for clients do not suit peers';
  const cause = 'clients need a certificate, but peers would not';
  const remedy = 'https peer URLs with --peer-cert-file and --peer-trusted-ca-file';
  if (problem === null) {
    t.warn(`${cause}, so the peer port uses TLS with the certificate and CA of the client port`);
    t.setOption('tls-cert', certFile, 'cert-file');
    t.setOption('tls-key', keyFile, 'key-file');
    t.setOption('tls-ca', caFile, 'trusted-ca-file');
    t.setOption('tls-client-auth', 'true', 'trusted-ca-file');
  } else if (isSoleMember) {
    t.warn(`${cause}, so the peer port admits only this node; to add members, use ${remedy}`);
    t.setOption('tls-auto', 'private', 'trusted-ca-file');
  } else {
    throw t.unsupportedFlagError(
      'trusted-ca-file',
      `${cause}, and could read all data; use ${remedy} (${problem})`,
    );
  }
}

function copy(t: Translation, names: readonly string[]): void {
  for (const flag of etcdFlags) {
    if (flag.treatment === 'honoured' && flag.sameAs && names.includes(flag.name))
      t.setOption(flag.sameAs, t.flagValue(flag.name), flag.name);
  }
}

const isSet = (t: Translation, flag: string): boolean => (t.flagValue(flag) ?? 'false') !== 'false';

function requireFlag(t: Translation, flag: string, needed: string): void {
  if (isSet(t, flag) && !isSet(t, needed))
    throw t.unsupportedFlagError(flag, `it needs --${needed}`);
}

function reportUnused(t: Translation, flags: readonly string[], reason: string): void {
  const labels = flags.filter((flag) => isSet(t, flag)).map((flag) => t.flagLabel(flag));
  if (labels.length > 0) t.warn(`${reason}, as in etcd: ${labels.join(', ')}`);
}
