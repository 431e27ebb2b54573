// Decides which clients may use what is private by default: the implicit names of services, and the
// registry on the admin port.
import type { IncomingHttpHeaders } from 'node:http';
import { ClusterError } from '../../../base/index.ts';
import { addressHeaders, isForwarded } from './headers.ts';
import { createNetworkTest } from './trust.ts';

export type ClientPolicy = (address: string, headers: IncomingHttpHeaders) => boolean;

const loopback = ['127.0.0.0/8', '::1'];
const namedNetworks = new Map([
  ['loopback', loopback],
  [
    'private',
    [
      ...loopback,
      '10.0.0.0/8',
      '172.16.0.0/12',
      '192.168.0.0/16',
      '169.254.0.0/16',
      'fc00::/7',
      'fe80::/10',
    ],
  ],
]);

/**
 * Creates the policy for the values of `option`. A forwarded request is allowed only if its
 * forwarding headers name the client and every address in them is allowed. The headers can only
 * restrict access, so they are honoured even from untrusted peers.
 * @throws ERR_BAD_ARGUMENT
 */
export function createClientPolicy(
  values: readonly string[] = [],
  option = '--implicit',
): ClientPolicy {
  const exclusive = values.find((value) => value === 'all' || value === 'none');
  if (exclusive !== undefined) {
    if (values.every((value) => value === exclusive)) return () => exclusive === 'all';
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot combine ${option} ${exclusive} with other values`,
    );
  }
  const isAllowed = createNetworkTest(
    (values.length > 0 ? values : ['loopback']).flatMap(
      (value) => namedNetworks.get(value) ?? value,
    ),
    (text) =>
      `Invalid ${option} "${text}": expected loopback, private, none, all, an IP address or a network such as 10.1.0.0/16`,
  );
  return (address, headers) => {
    if (!isAllowed(address)) return false;
    if (!isForwarded(headers)) return true;
    const clients = forwardedFor(headers);
    return clients.length > 0 && clients.every(isAllowed);
  };
}

/** Every client that the headers name, without its port. Entries such as `unknown` are kept, and match no network. */
function forwardedFor(headers: IncomingHttpHeaders): string[] {
  // Quotes are not parsed: an unclosed one from the client must not hide the entry that the proxy appended.
  const standard = [...(headers.forwarded ?? '').matchAll(/\bfor=([^;,]*)/gi)].map(
    ([, node = '']) => node.replaceAll('"', ''),
  );
  const others = addressHeaders.flatMap((name) => headers[name]?.toString().split(',') ?? []);
  return [...standard, ...others].map((entry) =>
    entry.trim().replace(/^(?:\[(.*)\]|([0-9.]+))(?::[\w.-]+)?$/, '$1$2'),
  );
}
