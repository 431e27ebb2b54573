export const formatHostPort = (host: string, port: number): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

/** Returns the host of HOST:PORT. An IPv6 host keeps its brackets. */
export const getAddressHost = (address: string): string =>
  address.slice(0, address.lastIndexOf(':'));
export const getAddressPort = (address: string): number =>
  Number(address.slice(address.lastIndexOf(':') + 1));

/** Strips the brackets from an IPv6 host. */
export const stripHostBrackets = (host: string): string => host.replace(/^\[(.*)\]$/, '$1');

export { isLoopback } from '../../base/index.ts';

/** Returns true for the wildcard addresses, which can be listened on but not connected to. */
export const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '[::]';
