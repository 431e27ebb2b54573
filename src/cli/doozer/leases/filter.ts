// The options that select leases for `doozer lease list` and `doozer lease revoke`.
import { isIP, SocketAddress } from 'node:net';
import { truncateForMessage, unmapIpv4Address } from '../../../base/index.ts';
import type { LeaseFilter } from '../../../operations/leases.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import type { LeaseContext } from './options.ts';

/** Stands for an empty owner or address, in tables and in options. */
const none = '-';
export const orNone = (text: string | null): string => text || none;

/** @throws CliError */
export function parseFilter({ options, leaseLengthMs }: LeaseContext): LeaseFilter {
  const { from, kind = null, owner = null } = options;
  // An unset variable in a script must not select the leases of all anonymous clients.
  if (owner === '') throw invalid('owner', owner, `a client's name, or "${none}"`);
  if (kind !== null && !['lease', 'session', 'etcd'].includes(kind)) {
    throw invalid('kind', kind, 'lease, session or etcd');
  }
  return {
    owner: owner === none ? '' : owner,
    address: from === undefined ? null : parseAddress(from),
    kind,
    lengthMs: leaseLengthMs,
    files: options.empty ? 0 : null,
  };
}

function parseAddress(text: string): string {
  if (text === none) return '';
  const family = isIP(text);
  if (family === 0) throw invalid('from', text, `an IP address without a port, or "${none}"`);
  // An IPv6 address has many spellings, so convert it to the one that the nodes use.
  const { address } = new SocketAddress({ address: text, family: family === 6 ? 'ipv6' : 'ipv4' });
  return unmapIpv4Address(address);
}

const invalid = (flag: string, text: string, expected: string): CliError =>
  new CliError(
    `doozer: invalid value "${truncateForMessage(text)}" for --${flag}: expected ${expected}`,
  );

/** Returns the options that `parseFilter` turns into `filter`. */
export const formatFilter = ({ owner, address, kind, lengthMs, files }: LeaseFilter): string[] => [
  ...(owner === null ? [] : ['--owner', orNone(owner)]),
  ...(address === null ? [] : ['--from', orNone(address)]),
  ...(kind === null ? [] : ['--kind', kind]),
  ...(lengthMs === null ? [] : ['--length', `${lengthMs / 1000}s`]),
  ...(files === null ? [] : ['--empty']),
];
