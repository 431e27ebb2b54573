import { limits } from '../../base/index.ts';

const urlPattern = /^https?:\/\/((?:[\w.-]+|\[[\w:.%]+\]):([1-9]\d{0,4}))$/i;

function toAddress(url: string): string | null {
  const [, address, port] = urlPattern.exec(url) ?? [];
  const isValid =
    address !== undefined && address.length <= limits.addressLengthMax && Number(port) <= 65_535;
  return isValid ? address.toLowerCase() : null;
}

/** Returns the HOST:PORT of each URL, in lower case. */
export const listPeerAddresses = (urls: readonly string[]): string[] =>
  urls.flatMap((url) => toAddress(url) ?? []);

/** Trims and sorts a member's peer URLs, as etcd does. Returns `null` if they are invalid. */
export function normalisePeerUrls(urls: readonly string[]): string[] | null {
  if (urls.length === 0 || urls.length > limits.etcdPeerUrlsMax) return null;
  const trimmed = urls.map((url) => url.trim());
  return trimmed.every((url) => toAddress(url) !== null) ? trimmed.sort() : null;
}
