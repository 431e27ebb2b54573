import { trimmed } from '../../base/index.ts';

/** Where a node listens by default. */
export const defaultPort = 8046;
/** Where its web view begins to look for a port. */
export const defaultWebPort = 8000;

/**
 * `text` as host:port with `otherPort` filled in where none stands, or `null` when nobody can connect to it.
 * An IPv6 host stands in brackets; without a port it may stand bare. It has no zone: that means something on one machine.
 */
export function parseAddress(text: string, otherPort: number = defaultPort): string | null {
  const { host, port } = split(trimmed(text), otherPort);
  return port > 0 && isHost(host) ? `${host}:${port}` : null;
}

/** The same to listen on: port 0 takes any free one, no host means all of them, and an IPv6 host may have a zone. */
export function parseListenAddress(text: string, otherPort: number = defaultPort): string | null {
  const { host, port } = split(trimmed(text), otherPort);
  if (host === '') return text.includes(':') && port >= 0 ? `0.0.0.0:${port}` : null;
  return port >= 0 && isHost(host.replace(/%[^%\]]+\]$/, ']')) ? `${host}:${port}` : null;
}

/** The same under which other machines reach a node: a wildcard leads nowhere. */
export function parseSharedAddress(text: string): string | null {
  const address = parseAddress(text);
  return address !== null && /^(0[.]0[.]0[.]0|\[::\]):/.test(address) ? null : address;
}

/** It stands in paths (`/ctl/ns/NAME`) and in the name of the data folder. */
export const isClusterName = (text: string): boolean => /^[A-Za-z0-9.\-_:@+=~,]{1,255}$/.test(text);

/** Port -1: none, or not one of 0 to 65,535. */
function split(text: string, otherPort: number): { readonly host: string; readonly port: number } {
  const isBare = !text.startsWith('[') && text.split(':').length > 2;
  const [, host = '', port] = /^(\[.*\]|[^:]*)(?::([0-9]{1,5}))?$/.exec(
    isBare ? `[${text}]` : text,
  ) ?? [null, '', '-1'];
  const number = Number(port ?? otherPort);
  return { host, port: number <= 65_535 ? number : -1 };
}

/** As browsers say where a page is from, such as `https://app.example`. They never send a wildcard. */
export const isOrigin = (text: string): boolean =>
  URL.canParse(text) && new URL(text).origin === text && !text.includes('*');

/** A name without a port, in small letters. */
export const isHostName = (text: string): boolean => /^[a-z0-9_-]+(\.[a-z0-9_-]+)*$/.test(text);

/** Whether a URL can lead there. It takes a mere number, where the host was forgotten, for an address: not so here. */
const isHost = (host: string): boolean =>
  /^(\[[^%]+\]|[^\s/\\?#@%[\]]+)$/.test(host) &&
  // URL parsers silently drop some control characters.
  !/^[0-9]+$|\p{Cc}/u.test(host) &&
  URL.canParse(`ws://${host}`);
