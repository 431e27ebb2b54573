import { limits, parseDuration } from '../../base/index.ts';
import {
  type EndpointUrl,
  formatEndpointUrl,
  nodeOptions,
} from '../../server/daemon/config/index.ts';
import type { RecordedMember } from '../../server/daemon/index.ts';
import type { EtcdDataDirectory } from './data-directory.ts';
import { type PeerPort, translateMembers } from './translate-members.ts';
import { translateTls } from './translate-tls.ts';
import { type Translation, toGoListenUrl } from './translation.ts';

/** Converts all flags to settings of `doozerd`. @throws CliError */
export function translate(
  t: Translation,
  name: string,
  directory: EtcdDataDirectory,
  recorded: RecordedMember | undefined,
): PeerPort {
  t.setOption('data-dir', directory.doozerDataPath, 'data-dir');
  t.setOption('web', 'false');
  const peer = translateMembers(t, name, directory, recorded);
  translateTls(
    t,
    peer,
    translateClientUrls(t).some(({ usesTls }) => usesTls),
  );
  translateTimes(t);
  translateStorage(t);
  translateRequestLimits(t);
  translateAuth(t);

  const level = t.validatedFlagValue(
    'log-level',
    /^(debug|info|warn|error|d?panic|fatal)$/i,
    'debug, info, warn or error',
  );
  if (t.isOn('debug')) t.setOption('log-level', 'debug', 'debug');
  else t.setOption('log-level', level?.replace(/warn|d?panic|fatal/i, 'error'), 'log-level');
  return peer;
}

/** Returns all URLs on which the node listens for clients and monitors. */
function translateClientUrls(t: Translation): EndpointUrl[] {
  const format = (urls: readonly EndpointUrl[]): string => urls.map(formatEndpointUrl).join();
  const clients = t.flagUrls('listen-client-urls', 'http://localhost:2379');
  const all = [...clients, ...t.flagUrls('listen-client-http-urls')];
  const metrics = t.flagUrls('listen-metrics-urls');
  if (clients.length === 0) throw t.invalidFlagError('listen-client-urls', 'at least one URL');
  t.setOption('etcd-listen', format(all.map(toGoListenUrl)), 'listen-client-urls');
  t.setOption('etcd-metrics', format(metrics.map(toGoListenUrl)), 'listen-metrics-urls');
  const byDefault = t.flagValue('listen-client-urls') ? '' : format(clients);
  t.setOption(
    'etcd-advertise',
    format(t.flagUrls('advertise-client-urls', byDefault)),
    'advertise-client-urls',
  );

  // etcd checks the Host header only without TLS.
  const hosts = all.every(({ usesTls }) => usesTls) ? [] : t.flagList('host-whitelist');
  t.setOption('etcd-allow-host', hosts.join() || '*', 'host-whitelist');
  const origins = t.flagList('cors');
  if (origins.includes('*'))
    t.warn(`ignoring * in ${t.flagLabel('cors')}: list the origins to allow`);
  t.setOption('allow-origin', origins.filter((origin) => origin !== '*').join(), 'cors');
  return [...all, ...metrics];
}

function translateTimes(t: Translation): void {
  for (const [flag, byDefault] of [
    ['heartbeat-interval', '100'],
    ['election-timeout', '1000'],
  ] as const)
    t.setOption(
      flag,
      `${t.validatedFlagValue(flag, /^\d+$/, 'a number of milliseconds') ?? byDefault}ms`,
      flag,
    );
  const flag = 'watch-progress-notify-interval';
  const ms = parseDuration(t.flagValue(flag) ?? '0s');
  if (ms === null) throw t.invalidFlagError(flag, 'a duration such as 5s');
  // etcd raises a shorter interval to the same minimum.
  if (ms > 0)
    t.setOption(
      'etcd-progress-interval',
      `${Math.max(ms, nodeOptions.etcdProgressMs.min)}ms`,
      flag,
    );
}

function translateStorage(t: Translation): void {
  const quota = Number(
    t.validatedFlagValue('quota-backend-bytes', /^-?\d+$/, 'a number of bytes') ?? 0,
  );
  if (quota > 0 && quota < limits.quotaBytesMin)
    t.warn(
      `raising ${t.flagLabel('quota-backend-bytes')} to ${limits.quotaBytesMin}, the least that doozer allows`,
    );
  // In etcd, a negative quota is unlimited.
  if (quota !== 0)
    t.setOption(
      'disk-quota',
      String(quota < 0 ? limits.quotaBytesMax : Math.max(quota, limits.quotaBytesMin)),
      'quota-backend-bytes',
    );

  const flag = 'auto-compaction-retention';
  const mode = t.validatedFlagValue(
    'auto-compaction-mode',
    /^(periodic|revision)$/,
    'periodic or revision',
  );
  const retention =
    mode === 'revision'
      ? t.validatedFlagValue(flag, /^\d+$/, 'a number of revisions')
      : t.flagValue(flag)?.replace(/^\d+$/, '$&h');
  if (retention && Number(retention) !== 0 && parseDuration(retention) !== 0)
    t.setOption('etcd-history', retention, flag);
}

function translateRequestLimits(t: Translation): void {
  for (const [flag, { flag: setting, max }] of [
    ['max-request-bytes', nodeOptions.etcdRequestBytesMax],
    ['max-txn-ops', nodeOptions.etcdTxnOperationsMax],
  ] as const) {
    const text = t.validatedFlagValue(flag, /^[1-9]\d*$/, 'a positive number');
    if (text === undefined) continue;
    // Operators often set these far above their needs, which must not prevent a start.
    if (Number(text) > max)
      t.warn(`lowering ${t.flagLabel(flag)} to ${max}, the most that doozer allows`);
    t.setOption(setting, String(Math.min(Number(text), max)), flag);
  }
}

function translateAuth(t: Translation): void {
  t.setOption('etcd-bcrypt-cost', t.flagValue('bcrypt-cost'), 'bcrypt-cost');
  const token = t.validatedFlagValue('auth-token', /^(simple|jwt)(,|$)/, 'simple or jwt,OPTIONS');
  if (token?.startsWith('jwt')) {
    t.warn(
      `ignoring the keys in ${t.flagLabel('auth-token')}: the cluster signs its own tokens, and accepts no others`,
    );
    t.setOption('etcd-token-ttl', /,ttl=([^,]+)/.exec(token)?.[1] ?? '5m', 'auth-token');
    return;
  }
  const seconds = Number(t.validatedFlagValue('auth-token-ttl', /^\d+$/, 'a number of seconds'));
  if (seconds > 0) t.setOption('etcd-token-ttl', `${seconds}s`, 'auth-token-ttl');
}
