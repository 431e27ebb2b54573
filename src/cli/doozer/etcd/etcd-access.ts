// Reads how to reach etcd from the options, or from the variables of etcdctl.

import type { EtcdAccess } from '../../../agent/mirror/index.ts';
import { truncateForMessage } from '../../../base/index.ts';
import { createClientTlsLoader } from '../../../io/tls/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import type { EtcdContext } from './options.ts';

const defaultPort = '2379';
/** The endpoints are stored in the mirror's record. */
const endpointsLengthMax = 2000;

export const usageError = (problem: string): CliError =>
  new CliError(`doozer: ${problem}`, status.usage);

export function readEtcdAccess(
  { options, terminal: { env } }: EtcdContext,
  argument: string | null,
): EtcdAccess {
  const read = (name: 'Cacert' | 'Cert' | 'Key' | 'User'): string | undefined =>
    options[`etcd${name}`] ?? (env[`ETCDCTL_${name.toUpperCase()}`] || undefined);
  const [caFile, certFile, keyFile] = [read('Cacert'), read('Cert'), read('Key')];
  const files = {
    ...(caFile && { caFile }),
    ...(certFile && { certFile }),
    ...(keyFile && { keyFile }),
  };
  const hasTls = Object.keys(files).length > 0;
  const endpoints = argument ?? env['ETCDCTL_ENDPOINTS'] ?? '';
  if (endpoints.trim() === '')
    throw usageError("missing ENDPOINTS; give etcd's client URLs, such as https://10.0.0.9:2379");
  return {
    urls: parseEndpoints(endpoints, hasTls),
    loadTls: hasTls ? createClientTlsLoader(files) : null,
    user: parseUser(read('User'), env['ETCDCTL_PASSWORD']),
  };
}

/** As in etcdctl, an endpoint without a scheme uses TLS if any TLS file is given. */
export function parseEndpoints(text: string, hasTls: boolean): string[] {
  if (text.length > endpointsLengthMax)
    throw usageError(`the endpoints have more than ${endpointsLengthMax} characters; give fewer`);
  return text.split(',').map((given) => {
    const endpoint = given.trim();
    const full = endpoint.includes('://') ? endpoint : `${hasTls ? 'https' : 'http'}://${endpoint}`;
    const url = URL.canParse(full) ? new URL(full) : null;
    if (url?.username || url?.password)
      throw usageError('an endpoint contains a user; give it with --etcd-user');
    if (url === null || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/`)
      throw usageError(
        `invalid endpoint ${JSON.stringify(truncateForMessage(endpoint))}: expected HOST:PORT, or an http or https URL without a path`,
      );
    return /:\d+\/?$/.test(full) ? url.origin : `${url.origin}:${defaultPort}`;
  });
}

function parseUser(user: string | undefined, password: string | undefined): EtcdAccess['user'] {
  if (user === undefined) return null;
  if (password) return { name: user, password };
  const at = user.indexOf(':');
  if (at > 0) return { name: user.slice(0, at), password: user.slice(at + 1) };
  throw usageError('the user of etcd has no password; set ETCDCTL_PASSWORD, or give NAME:PASSWORD');
}
