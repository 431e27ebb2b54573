import { percentEncode } from './bucket.ts';
import { storeRefused } from './store-errors.ts';

/**
 * Returns the URL at which to repeat a request for `key` that was redirected from `from`.
 *
 * @throws ERR_STORE_REFUSED if following the redirect would be unsafe
 */
export function redirectTarget(from: URL, location: string, key: string): URL {
  const to = URL.canParse(location, from.href) ? new URL(location, from) : null;
  if (to === null || !/^https?:$/.test(to.protocol) || to.username + to.password !== '')
    throw storeRefused('the server redirects to an invalid location: correct AWS_ENDPOINT_URL');
  if (from.protocol === 'https:' && to.protocol === 'http:')
    throw storeRefused(
      `the server redirects from HTTPS to unencrypted ${to.origin}: correct the server or AWS_ENDPOINT_URL`,
    );
  // Otherwise a PUT or DELETE could reach another object, or the bucket itself.
  if (key !== '' && !decodedPath(to).endsWith(`/${key}`))
    throw storeRefused(
      `the server redirects to another object at ${to.origin}: correct AWS_ENDPOINT_URL`,
    );
  // A listing without its parameters would return other objects.
  const missing = [...from.searchParams].filter(([name]) => !to.searchParams.has(name));
  const added = missing.map(([name, value]) => `${percentEncode(name)}=${percentEncode(value)}`);
  to.search = [to.search.slice(1), ...added].filter((part) => part !== '').join('&');
  return to;
}

function decodedPath({ pathname }: URL): string {
  try {
    return decodeURIComponent(pathname);
  } catch {
    return pathname;
  }
}
