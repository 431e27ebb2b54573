// Locates the cluster for a call of `connect` that names none, as the `doozer` command does.
import { ClusterError } from '../../base/index.ts';
import {
  completeTlsFiles,
  defaultAddress,
  emptyUriReason,
  ignoredSecretRemark,
  noSecretAdvicePrefix,
  parseUri,
  readEnvVariable,
  type Variables,
} from '../discovery/index.ts';
import { type ConnectOptions, connectOptionNames } from './options.ts';

/**
 * Returns true if `given` leaves the cluster to the defaults. `{ uri: undefined }` and `{ host }` do
 * not: their author meant a particular cluster, and must not write to another one.
 */
export const namesNoCluster = (given: object): boolean =>
  Object.prototype.toString.call(given) === '[object Object]' &&
  !('uri' in given || 'addresses' in given) &&
  Object.keys(given).every((name) => connectOptionNames.some((known) => known === name));

/** Adds the cluster of the environment to `options`, which take precedence. @throws TypeError */
export function withDefaultCluster(options: ConnectOptions, env: Variables): ConnectOptions {
  const uri = readEnvVariable(env, 'DOOZER_URI');
  if (uri === undefined) {
    if (env['DOOZER_URI'] !== undefined) throw new TypeError(emptyUriReason);
    return { ...options, addresses: [defaultAddress] };
  }
  const parsed = parseUri(uri);
  if (parsed.kind === 'invalid') throw new TypeError(`Invalid DOOZER_URI: ${parsed.reason}`);
  const bootUri = options.bootUri ?? readEnvVariable(env, 'DOOZER_BOOT_URI');
  const boot = bootUri === undefined || parsed.clusterName === null ? null : parseUri(bootUri);
  const isTls = parsed.tls !== null || (boot?.kind === 'uri' && boot.tls !== null);
  const { tls = true } = options;
  const files = tls === true ? {} : typeof tls === 'object' ? tls : null;
  return {
    ...options,
    ...(isTls && files !== null && { tls: completeTlsFiles({ ...parsed.tls, ...files }, env) }),
    ...(bootUri !== undefined && { bootUri }),
    uri,
  };
}

/** Adds to a connection error where its address came from. */
export function explainDefaultCluster(error: unknown, { uri }: ConnectOptions): void {
  if (!(error instanceof ClusterError) || error.code !== 'ERR_UNREACHABLE') return;
  error.message +=
    uri === undefined
      ? '; this is the default address, so start a node with "npx doozerd", or pass an address or set DOOZER_URI'
      : '; the address is from DOOZER_URI';
}

/** Returns the advice for a denied request of a client that has no secret. */
export const adviseOnSecret = (env: Variables): string =>
  `${noSecretAdvicePrefix}pass it as the "secret" option of connect(), or in the URI as "doozer:?ca=HOST:PORT&sk=SECRET"${readEnvVariable(env, 'DOOZER_SECRET') ? ignoredSecretRemark : ''}`;
