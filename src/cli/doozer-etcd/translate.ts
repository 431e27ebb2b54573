import { limits, parseDuration } from '../../base/index.ts';
import {
  type EndpointUrl,
  formatEndpointUrl,
  nodeOptions,
} from '../../server/daemon/config/index.ts';
import type { EtcdDataDirectory } from './data-directory.ts';
import { type PeerPort, translateMembers } from './translate-members.ts';
import { translateTls } from './translate-tls.ts';
import { type Translation, toGoListenUrl } from './translation.ts';

const knownGate =
  /^(InitialCorruptCheck|CompactHashCheck|LeaseCheckpoint(Persist)?|StopGRPCServiceOnDefrag|TxnModeWriteWithSharedBuffer|AllAlpha|AllBeta)\s*=|=\s*false$/;

/** Converts all flags to settings of `doozerd`. @throws CliError */
export function translate(t: Translation, name: string, directory: EtcdDataDirectory): PeerPort {
  t.set('data-dir', directory.nodePath, 'data-dir');
  t.set('web', 'false');
  const peer = translateMembers(t, name, directory);
  translateTls(
    t,
    peer,
    translateClientUrls(t).some(({ usesTls }) => usesTls),
  );
  translateTimes(t);
  translateStorage(t);
  translateRequestLimits(t);

  const level = t.matching(
    'log-level',
    /^(debug|info|warn|error|d?panic|fatal)$/i,
    'debug, info, warn or error',
  );
  if (t.isOn('debug')) t.set('log-level', 'debug', 'debug');
  else t.set('log-level', level?.replace(/warn|d?panic|fatal/i, 'error'), 'log-level');

  const gate = t.list('feature-gates').find((item) => !knownGate.test(item));
  if (gate !== undefined) throw t.refuse('feature-gates', `doozer does not have ${gate}`);
  for (const flag of ['auth-token', 'auth-token-ttl']) {
    if (t.settings.has('secret') && (t.text(flag) ?? 'simple') !== 'simple')
      throw t.refuse(flag, 'the secret signs the tokens, and they do not expire');
  }
  return peer;
}

/** Returns all URLs on which the node listens for clients and monitors. */
function translateClientUrls(t: Translation): EndpointUrl[] {
  const format = (urls: readonly EndpointUrl[]): string => urls.map(formatEndpointUrl).join();
  const clients = t.urls('listen-client-urls', 'http://localhost:2379');
  const all = [...clients, ...t.urls('listen-client-http-urls')];
  const metrics = t.urls('listen-metrics-urls');
  if (clients.length === 0) throw t.invalid('listen-client-urls', 'at least one URL');
  t.set('etcd-listen', format(all.map(toGoListenUrl)), 'listen-client-urls');
  t.set('etcd-metrics', format(metrics.map(toGoListenUrl)), 'listen-metrics-urls');
  const byDefault = t.text('listen-client-urls') ? '' : format(clients);
  t.set(
    'etcd-advertise',
    format(t.urls('advertise-client-urls', byDefault)),
    'advertise-client-urls',
  );

  // etcd checks the Host header only without TLS.
  const hosts = all.every(({ usesTls }) => usesTls) ? [] : t.list('host-whitelist');
  t.set('etcd-allow-host', hosts.join() || '*', 'host-whitelist');
  const origins = t.list('cors');
  if (origins.includes('*')) t.warn(`ignoring * in ${t.label('cors')}: list the origins to allow`);
  t.set('allow-origin', origins.filter((origin) => origin !== '*').join(), 'cors');
  return [...all, ...metrics];
}

function translateTimes(t: Translation): void {
  for (const [flag, byDefault] of [
    ['heartbeat-interval', '100'],
    ['election-timeout', '1000'],
  ] as const)
    t.set(flag, `${t.matching(flag, /^\d+$/, 'a number of milliseconds') ?? byDefault}ms`, flag);
  const flag = 'watch-progress-notify-interval';
  const ms = parseDuration(t.text(flag) ?? '0s');
  if (ms === null) throw t.invalid(flag, 'a duration such as 5s');
  // etcd raises a shorter interval to the same minimum.
  if (ms > 0)
    t.set('etcd-progress-interval', `${Math.max(ms, nodeOptions.etcdProgressMs.min)}ms`, flag);
}

function translateStorage(t: Translation): void {
  const quota = Number(t.matching('quota-backend-bytes', /^-?\d+$/, 'a number of bytes') ?? 0);
  // In etcd, a negative quota is unlimited.
  if (quota !== 0)
    t.set('disk-quota', String(quota < 0 ? limits.quotaBytesMax : quota), 'quota-backend-bytes');

  const flag = 'auto-compaction-retention';
  const mode = t.matching('auto-compaction-mode', /^(periodic|revision)$/, 'periodic or revision');
  const retention =
    mode === 'revision'
      ? t.matching(flag, /^\d+$/, 'a number of revisions')
      : t.text(flag)?.replace(/^\d+$/, '$&h');
  if (retention && Number(retention) !== 0 && parseDuration(retention) !== 0)
    t.set('etcd-history', retention, flag);
}

function translateRequestLimits(t: Translation): void {
  for (const [flag, { flag: setting, max }] of [
    ['max-request-bytes', nodeOptions.etcdRequestBytesMax],
    ['max-txn-ops', nodeOptions.etcdTxnOperationsMax],
  ] as const) {
    const text = t.matching(flag, /^[1-9]\d*$/, 'a positive number');
    if (text === undefined) continue;
    // Operators often set these far above their needs, which must not prevent a start.
    if (Number(text) > max)
      t.warn(`lowering ${t.label(flag)} to ${max}, the most that doozer allows`);
    t.set(setting, String(Math.min(Number(text), max)), flag);
  }
}
