/** Returns the name in a `Host` header, in lower case and without its port or final dot. */
export const toHostName = (host: string): string =>
  host
    .toLowerCase()
    .replace(/:[0-9]*$/, '')
    .replace(/\.$/, '');

/**
 * Returns true if an outsider cannot control the host name in a request: an IP address, a
 * single-label name, or a local domain. This guards against DNS rebinding, in which an attacker
 * points their own domain at this machine so that their page becomes same-origin.
 */
export function isLocalHostName(host: string): boolean {
  const name = toHostName(host);
  return (
    !name.includes('.') ||
    name.startsWith('[') ||
    /^[0-9.]+$/.test(name) ||
    /\.(?:local|internal|svc|localhost)$/.test(name)
  );
}

/**
 * Returns true if any machine on the local network can claim the host name, through mDNS, LLMNR or
 * NetBIOS. By rebinding it, that machine could reach a port on loopback.
 */
export function isClaimableHostName(host: string): boolean {
  const name = toHostName(host);
  return name.endsWith('.local') || (name !== 'localhost' && /^[^.[]+$/.test(name));
}

export const isLoopback = (host: string): boolean =>
  /^(127[.][0-9.]+|\[(::1|::ffff:127[.][0-9.]+)\]|(.+[.])?localhost)$/i.test(host);
