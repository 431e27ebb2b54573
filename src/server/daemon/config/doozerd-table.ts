import {
  etcdApiVersion,
  etcdVersionMin,
  isReportableEtcdVersion,
  limits,
} from '../../../base/index.ts';
import { toOpenSslSuite } from './cipher-suites.ts';
import { file, matching, type OptionSpec, type ValueFormat } from './spec.ts';
import { formatEndpointUrl, parseEndpointUrl } from './urls.ts';

const dayMs = 86_400_000;

const url: ValueFormat = {
  expected: 'http://HOST:PORT, https://HOST:PORT, unix://PATH or unixs://PATH',
  parse: (text) => {
    const parsed = parseEndpointUrl(text);
    return parsed && formatEndpointUrl(parsed);
  },
};
const name: ValueFormat = {
  expected: '1 to 255 characters',
  parse: (text) => (/^.{1,255}$/.test(text.trim()) ? text.trim() : null),
};
const urls = { type: 'list', placeholder: 'urls', format: url } as const;
const names = { type: 'list', placeholder: 'names', format: name } as const;
const path = { type: 'string', placeholder: 'file', format: file } as const;
const tlsVersion = {
  type: 'string',
  placeholder: 'version',
  format: matching('1.2 or 1.3', (text) => /^1\.[23]$/.test(text)),
} as const;

const needsCa = 'without a CA, no certificate is requested';
const keyPair = 'TLS needs a certificate and its key';
const withOptionalSecret = 'everyone has full access while the secret is optional';
const oneCertificate = 'a port has one certificate';

/** The options that `doozerd` has and `startNode` lacks. Most have a counterpart in etcd. */
export const doozerdOnlyOptions = {
  heartbeatMs: {
    type: 'duration',
    flag: 'heartbeat-interval',
    placeholder: 'time',
    help: "the interval between the leader's heartbeats, identical on all members",
    min: limits.tickMs,
    max: 10_000,
    default: limits.heartbeatTicks * limits.tickMs,
  },
  electionTimeoutMs: {
    type: 'duration',
    flag: 'election-timeout',
    placeholder: 'time',
    help: 'how long a follower waits for the leader before it starts an election; at least five heartbeats, and identical on all members',
    min: 5 * limits.tickMs,
    max: 50_000,
    default: limits.electionTimeoutTicks * limits.tickMs,
  },
  tlsCrlFile: {
    ...path,
    flag: 'tls-crl',
    help: 'reject the certificates in this revocation list (PEM or DER)',
    requires: { 'tls.caFile': needsCa },
  },
  tlsAllowedNames: {
    ...names,
    flag: 'tls-allowed-name',
    help: 'accept only certificates with one of these common names',
    requires: { 'tls.caFile': needsCa },
  },
  tlsAllowedHosts: {
    ...names,
    flag: 'tls-allowed-host',
    help: 'accept only certificates that are valid for one of these hosts',
    requires: { 'tls.caFile': needsCa },
  },
  tlsOptional: {
    type: 'boolean',
    flag: 'tls-optional',
    help: 'also accept plaintext from clients and nodes, and fall back to it for peers, while you introduce TLS',
    requires: {
      'tls.certFile': 'it only makes TLS with that certificate, or with tls-authority, optional',
    },
    conflicts: {
      'tls.clientsCertified':
        'a client without TLS has no certificate; require those once TLS is no longer optional',
    },
  },
  tlsAuto: {
    type: 'string',
    flag: 'tls-auto',
    placeholder: 'mode',
    help: 'use a self-signed certificate: "unverified" encrypts but lets anyone connect or pose as a node, and "private" admits only that certificate, so that no node can join',
    format: matching('unverified or private', (text) => /^(unverified|private)$/.test(text)),
    conflicts: { 'tls.certFile': oneCertificate },
  },
  tlsAutoYears: {
    type: 'count',
    flag: 'tls-auto-years',
    placeholder: 'count',
    help: 'how long self-signed certificates are valid; the node renews them',
    min: 1,
    max: 1000,
    default: 1,
  },
  tlsCipherSuites: {
    ...names,
    flag: 'tls-cipher-suites',
    help: 'the cipher suites of all TLS connections, by their IANA names',
    format: {
      expected: 'an AES or ChaCha20 suite, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256',
      parse: (text) => toOpenSslSuite(text.trim()),
    },
  },
  tlsMinVersion: {
    ...tlsVersion,
    flag: 'tls-min-version',
    help: 'the oldest TLS version to use',
    default: '1.2',
  },
  tlsMaxVersion: {
    ...tlsVersion,
    flag: 'tls-max-version',
    help: 'the latest TLS version to use',
    default: '1.3',
  },
  etcdListenUrls: {
    ...urls,
    flag: 'etcd-listen',
    help: 'serve the etcd v3 API at these http, https, unix or unixs URLs, instead of at --etcd',
    conflicts: { etcd: 'give all addresses as URLs' },
  },
  etcdAdvertisedUrls: {
    ...urls,
    flag: 'etcd-advertise',
    help: "this node's client URLs in etcd's member list (default: derived from the addresses that it listens on)",
  },
  etcdMetricsUrls: {
    ...urls,
    flag: 'etcd-metrics',
    help: 'serve only metrics and health checks at these URLs, without a secret',
  },
  peerSecret: {
    type: 'string',
    flag: 'peer-secret',
    help: "a secret for nodes, which does not restrict clients until etcd's authentication is enabled",
    secret: 'whole',
    conflicts: { secret: 'the read-write secret already identifies the nodes' },
  },
  backupSecret: {
    type: 'string',
    flag: 'backup-secret',
    help: 'the key that encrypts the backup, as text',
    secret: 'whole',
    requires: { 'backup.store': 'the key encrypts the backup' },
    conflicts: { 'backup.keyFile': 'a backup has one key' },
  },
  secretOptional: {
    type: 'boolean',
    flag: 'secret-optional',
    help: 'also give full access to clients and nodes without a secret, while you introduce one',
    requires: { secret: 'it only makes that secret optional' },
    conflicts: { readOnlySecret: withOptionalSecret, oldSecret: withOptionalSecret },
  },
  etcdName: {
    type: 'string',
    flag: 'etcd-name',
    placeholder: 'name',
    help: "this node's name in etcd's member list (default: its id)",
    format: name,
  },
  etcdVersion: {
    type: 'string',
    flag: 'etcd-version',
    placeholder: 'version',
    help: 'the version of etcd that this node reports, for programs that demand a minimum; it changes no behaviour',
    format: matching(
      `a version of etcd 3 from ${etcdVersionMin} on, such as 3.7.1`,
      isReportableEtcdVersion,
    ),
    default: etcdApiVersion,
  },
  etcdHosts: {
    ...names,
    flag: 'etcd-allow-host',
    help: 'like --allow-host, but only for the etcd API; * allows all names',
  },
  etcdCertFile: {
    ...path,
    flag: 'etcd-tls-cert',
    help: 'a separate certificate for the etcd API, to which --tls-ca and its rules then do not apply',
    requires: { etcdKeyFile: keyPair },
  },
  etcdKeyFile: {
    ...path,
    flag: 'etcd-tls-key',
    help: 'the key of --etcd-tls-cert',
    requires: { etcdCertFile: keyPair },
  },
  etcdTlsAuto: {
    type: 'boolean',
    flag: 'etcd-tls-auto',
    help: 'use a self-signed certificate instead of --etcd-tls-cert',
    conflicts: { etcdCertFile: oneCertificate },
  },
  etcdCaFile: {
    ...path,
    flag: 'etcd-tls-ca',
    help: 'require etcd clients that use TLS to present a certificate signed by this CA',
  },
  etcdCrlFile: {
    ...path,
    flag: 'etcd-tls-crl',
    help: 'the revocation list of --etcd-tls-ca, which applies to all ports',
    requires: { etcdCaFile: needsCa },
  },
  etcdAllowedHosts: {
    ...names,
    flag: 'etcd-tls-allowed-host',
    help: 'accept only etcd clients whose certificate is valid for one of these hosts',
    requires: { etcdCaFile: needsCa },
  },
  etcdHistoryMs: {
    type: 'duration',
    flag: 'etcd-history',
    placeholder: 'time',
    help: 'compact the etcd history to a duration such as 1h, or to a number of revisions (default: only at its size limit)',
    min: 1000,
    max: 3650 * dayMs,
  },
  etcdHistoryRevisions: {
    type: 'count',
    flag: 'etcd-history',
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
  },
  etcdProgressMs: {
    type: 'duration',
    flag: 'etcd-progress-interval',
    placeholder: 'time',
    help: 'the interval of progress notifications for idle etcd watches',
    min: 100,
    max: 7 * dayMs,
    default: limits.etcdWatchProgressMs,
  },
  etcdTokenTtlMs: {
    type: 'duration',
    flag: 'etcd-token-ttl',
    placeholder: 'time',
    help: 'the time after which the unused token of an etcd user expires (default: never)',
    min: 1000,
    max: 3650 * dayMs,
  },
  etcdBcryptCost: {
    type: 'count',
    flag: 'etcd-bcrypt-cost',
    placeholder: 'cost',
    help: "the cost of the hashes of etcd users' new passwords",
    min: 4,
    max: limits.bcryptCostMax,
    default: limits.bcryptCost,
  },
  etcdRequestBytesMax: {
    type: 'bytes',
    flag: 'etcd-max-request-size',
    placeholder: 'size',
    help: 'the limit for the keys and values of one etcd request, at most 10M',
    min: 1,
    max: limits.etcdRequestBytesCeiling,
    default: limits.etcdRequestBytesMax,
  },
  etcdTxnOperationsMax: {
    type: 'count',
    flag: 'etcd-max-txn-ops',
    placeholder: 'count',
    help: 'the limit for the compares, and the operations of each branch, of an etcd transaction',
    min: 1,
    max: limits.etcdTxnOperationsCeiling,
    default: limits.etcdTxnOperationsMax,
  },
} as const satisfies Readonly<Record<string, OptionSpec>>;
