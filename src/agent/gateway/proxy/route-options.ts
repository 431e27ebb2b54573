// Applies the options of a route that change or answer a request: `strip` and `https`.
import type { ProxyRejection, RequestHead } from './head.ts';

/** What `normaliseRoutePath` treats as a slash. */
const separator = /[/\\]|%2f|%5c/i;

/** Removes the segments that matched `prefix`, and leaves the encoding of the rest unchanged. */
export function stripPrefix(head: RequestHead, prefix: string): RequestHead {
  let left = prefix.split('/').filter((segment) => segment !== '').length;
  if (left === 0) return head;
  const [path = ''] = head.target.split('?', 1);
  let rest = path;
  while (left > 0 && rest !== '') {
    const match = separator.exec(rest);
    if (match?.index !== 0) left--;
    rest = match === null ? '' : rest.slice(match.index + match[0].length);
  }
  const target = `/${rest}${head.target.slice(path.length)}`;
  return { ...head, target, strippedPrefix: prefix.replace(/\/$/, '') };
}

/** Returns the port of an authority, or `null` if it has none. */
export function portOfAuthority(authority: string): string | null {
  return /:([0-9]+)$/.exec(authority)?.[1] ?? null;
}

/**
 * Returns the redirect to the same URL with HTTPS. If the client addressed another port than
 * `localPort`, something in front of the gateway maps ports, and presumably offers 443.
 */
export function httpsRedirect(
  { authority, target }: RequestHead,
  localPort: number | undefined,
  tlsPort: number | null,
): ProxyRejection {
  const host = authority.replace(/:[0-9]*$/, '');
  if (host === '') return { status: 400, text: 'This route requires HTTPS and a Host header.' };
  const isDirect = Number(portOfAuthority(authority) ?? 80) === localPort;
  const port = isDirect && tlsPort !== null && tlsPort !== 443 ? `:${tlsPort}` : '';
  const path = target.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`);
  const location = `https://${host}${port}${path === '*' ? '' : path}`;
  return { status: 308, text: 'This route requires HTTPS.', location };
}
