/**
 * Returns true if an outsider cannot control the host name in a request: an IP address, a
 * single-label name, or a local domain. This guards against DNS rebinding, in which an attacker
 * points their own domain at this machine so that their page becomes same-origin.
 */
export function isLocalHostName(host: string): boolean {
  const name = host
    .toLowerCase()
    .replace(/:[0-9]*$/, '')
    .replace(/\.$/, '');
  return (
    !name.includes('.') ||
    name.startsWith('[') ||
    /^[0-9.]+$/.test(name) ||
    /\.(?:local|internal|svc|localhost)$/.test(name)
  );
}

export const isLoopback = (host: string): boolean =>
  /^(127[.][0-9.]+|\[(::1|::ffff:127[.][0-9.]+)\]|(.+[.])?localhost)$/i.test(host);
