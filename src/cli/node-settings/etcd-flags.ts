// What `doozer-etcd` does with each server flag of etcd 3.4 to 3.6. Every flag may also have the
// prefix `experimental-`, which 3.6 dropped from most.

export type EtcdFlag = { readonly name: string; readonly isSwitch: boolean } & (
  | {
      readonly treatment: 'honoured';
      /** The option of `doozerd` that takes the same value. Other flags need translation. */
      readonly sameAs?: string;
    }
  | {
      readonly treatment: 'ignored' | 'refused';
      readonly reason: string;
      readonly harmlessValue: string;
    }
);

/** Splits a list of names, in which a switch ends with `?`. */
const parseNames = (list: string) =>
  list.split(/\s+/).map((word) => ({ name: word.replace('?', ''), isSwitch: word.endsWith('?') }));

const translated = (names: string): EtcdFlag[] =>
  parseNames(names).map((flag) => ({ ...flag, treatment: 'honoured' }));
const same = (name: string, sameAs: string): EtcdFlag[] =>
  parseNames(name).map((flag) => ({ ...flag, treatment: 'honoured', sameAs }));
const ignored = (names: string, reason: string, harmlessValue = ''): EtcdFlag[] =>
  parseNames(names).map((flag) => ({ ...flag, treatment: 'ignored', reason, harmlessValue }));
const refused = (names: string, harmlessValue: string, reason: string): EtcdFlag[] =>
  parseNames(names).map((flag) => ({ ...flag, treatment: 'refused', reason, harmlessValue }));

export const etcdFlags: readonly EtcdFlag[] = [
  translated('config-file name data-dir quota-backend-bytes heartbeat-interval election-timeout'),
  translated(
    'listen-client-urls listen-client-http-urls listen-metrics-urls advertise-client-urls',
  ),
  translated('listen-peer-urls initial-advertise-peer-urls'),
  translated('initial-cluster initial-cluster-state initial-cluster-token force-new-cluster?'),
  translated('max-request-bytes max-txn-ops'),
  translated('auto-compaction-mode auto-compaction-retention watch-progress-notify-interval'),
  translated('log-level debug? log-outputs log-output log-format cors host-whitelist'),
  translated('client-cert-auth? auto-tls? peer-client-cert-auth? peer-auto-tls?'),
  translated('peer-client-cert-file peer-client-key-file'),
  translated('auth-token auth-token-ttl bcrypt-cost'),
  translated('tls-min-version tls-max-version'),
  same('cert-file', 'etcd-tls-cert'),
  same('key-file', 'etcd-tls-key'),
  same('trusted-ca-file', 'etcd-tls-ca'),
  same('client-crl-file', 'etcd-tls-crl'),
  same('client-cert-allowed-hostname', 'etcd-tls-allowed-host'),
  same('peer-cert-file', 'tls-cert'),
  same('peer-key-file', 'tls-key'),
  same('peer-trusted-ca-file', 'tls-ca'),
  same('peer-crl-file', 'tls-crl'),
  same('peer-cert-allowed-cn', 'tls-allowed-name'),
  same('peer-cert-allowed-hostname', 'tls-allowed-host'),
  same('cipher-suites', 'tls-cipher-suites'),
  same('self-signed-cert-validity', 'tls-auto-years'),

  ignored(
    'snapshot-count snapshot-catchup-entries max-snapshots max-wals',
    'doozer takes snapshots and trims its log by size',
  ),
  ignored(
    `backend-batch-interval backend-batch-limit backend-bbolt-freelist-type memory-mlock?
     bootstrap-defrag-threshold-megabytes stop-grpc-service-on-defrag? compaction-batch-limit
     compaction-sleep-interval txn-mode-write-with-shared-buffer?`,
    'doozer has no bbolt database',
  ),
  ignored(
    'initial-corrupt-check? corrupt-check-time compact-hash-check-enabled? compact-hash-check-time',
    'members always verify their files and compare their states',
  ),
  ignored(
    'enable-lease-checkpoint? enable-lease-checkpoint-persist?',
    'the deadlines of long leases are always stored',
  ),
  ignored('feature-gates', 'each gate is always on, or tunes something that doozer does not have'),
  ignored('unsafe-no-fsync?', 'doozer always syncs'),
  ignored('pre-vote? strict-reconfig-check?', 'this check is always on'),
  ignored('max-learners', 'spares have a fixed limit, and never affect the quorum'),
  ignored(
    'peer-skip-client-san-verification?',
    "a member's certificate is checked against its advertised address, not the source address",
  ),
  ignored(
    `initial-election-tick-advance? raft-read-timeout raft-write-timeout max-concurrent-streams
     grpc-keepalive-min-time grpc-keepalive-interval grpc-keepalive-timeout socket-reuse-address?
     socket-reuse-port?`,
    'doozer has its own settings for connections',
  ),
  ignored('client-cert-file client-key-file', 'the JSON gateway makes no connections'),
  ignored(
    `logger log-package-levels warning-apply-duration warning-unary-request-duration metrics
     enable-pprof? enable-distributed-tracing? distributed-tracing-address
     distributed-tracing-service-name distributed-tracing-instance-id distributed-tracing-sampling-rate`,
    'doozer has its own logs and metrics, and no profiler or tracing',
  ),
  ignored(
    'enable-log-rotation? log-rotation-config-json',
    "doozer does not rotate logs; use logrotate's copytruncate",
  ),
  ignored(
    `v2-deprecation downgrade-check-time next-cluster-version-compatible? proxy-failure-wait
     proxy-refresh-interval proxy-dial-timeout proxy-write-timeout proxy-read-timeout
     discovery-fallback discovery-proxy discovery-srv-name discovery-dial-timeout
     discovery-request-timeout discovery-keepalive-time discovery-keepalive-timeout
     discovery-insecure-transport? discovery-insecure-skip-tls-verify? discovery-cert discovery-key
     discovery-cacert discovery-user discovery-password`,
    'it tunes a feature that doozer does not have',
  ),
  ignored('wal-dir', 'the log is part of the data directory; put --data-dir on the fast disk'),
  ignored('enable-v2? enable-v2v3', 'doozer serves only version 3 of the API', 'false'),
  ignored(
    'enable-grpc-gateway?',
    'the JSON gateway is always on, and needs the same credentials as gRPC',
    'true',
  ),

  refused(
    'discovery discovery-srv discovery-token discovery-endpoints',
    '',
    'list the members in --initial-cluster',
  ),
  refused('proxy', 'off', 'run "doozerd --replica --etcd" instead'),
].flat();

export const findEtcdFlag = (name: string): EtcdFlag | undefined =>
  etcdFlags.find((flag) => flag.name === name.replace(/^experimental-/, ''));

export const findEtcdVariable = (name: string): EtcdFlag | undefined =>
  /^ETCD_[A-Z0-9_]+$/.test(name)
    ? findEtcdFlag(name.slice('ETCD_'.length).toLowerCase().replaceAll('_', '-'))
    : undefined;
