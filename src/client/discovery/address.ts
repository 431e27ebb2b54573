import { trimBlanks } from '../../base/index.ts';

/** The default port of a node. */
export const defaultPort = 8046;
/** The first port that the web view tries. */
export const defaultWebPort = 8000;

/**
 * Returns `text` as host:port, or `null` if it is not a valid address to connect to. `otherPort` is
 * the default port. An IPv6 host needs brackets if a port follows. Zones are rejected, because a
 * zone is meaningful on one machine only.
 */
export function parseAddress(text: string, otherPort: number = defaultPort): string | null {
  const { host, port } = splitHostPort(trimBlanks(text), otherPort);
  return port > 0 && isHost(host) ? `${host}:${port}` : null;
}

/**
 * Like `parseAddress`, for a listen address: port 0 picks a free port, an empty host means all
 * interfaces, and an IPv6 host may have a zone.
 */
export function parseListenAddress(text: string, otherPort: number = defaultPort): string | null {
  const { host, port } = splitHostPort(trimBlanks(text), otherPort);
  if (host === '') return text.includes(':') && port >= 0 ? `0.0.0.0:${port}` : null;
  return port >= 0 && isHost(host.replace(/%[^%\]]+\]$/, ']')) ? `${host}:${port}` : null;
}

/** Like `parseAddress`, for an address advertised to other machines. Rejects wildcard hosts. */
export function parseAdvertisedAddress(text: string): string | null {
  const address = parseAddress(text);
  return address !== null && /^(0[.]0[.]0[.]0|\[::\]):/.test(address) ? null : address;
}

/** A cluster name appears in paths (`/ctl/ns/NAME`) and in the name of the data directory. */
export const isClusterName = (text: string): boolean => /^[A-Za-z0-9.\-_:@+=~,]{1,255}$/.test(text);

/** Returns port -1 if the text is malformed or the port is outside 0 to 65,535. */
function splitHostPort(
  text: string,
  otherPort: number,
): { readonly host: string; readonly port: number } {
  const isBare = !text.startsWith('[') && text.split(':').length > 2;
  const [, host = '', port] = /^(\[.*\]|[^:]*)(?::([0-9]{1,5}))?$/.exec(
    isBare ? `[${text}]` : text,
  ) ?? [null, '', '-1'];
  const number = Number(port ?? otherPort);
  return { host, port: number <= 65_535 ? number : -1 };
}

/**
 * Returns true for an origin as browsers send it, such as `https://app.example`. Browsers never
 * send a wildcard.
 */
export const isOrigin = (text: string): boolean =>
  URL.canParse(text) && new URL(text).origin === text && !text.includes('*');

/** Returns true for a lowercase host name without a port. */
export const isHostName = (text: string): boolean => /^[a-z0-9_-]+(\.[a-z0-9_-]+)*$/.test(text);

/**
 * Returns true if `host` is valid in a URL. A bare number is rejected: URL parsers read it as an IP
 * address, but it is probably a port without a host.
 */
const isHost = (host: string): boolean =>
  /^(\[[^%]+\]|[^\s/\\?#@%[\]]+)$/.test(host) &&
  // URL parsers silently drop some control characters.
  !/^[0-9]+$|\p{Cc}/u.test(host) &&
  URL.canParse(`ws://${host}`);
