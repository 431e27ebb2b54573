/**
 * Parses an IP address into 4 or 16 bytes, or returns `null` if it is invalid. An IPv4-mapped IPv6
 * address gives 4 bytes.
 */
export function parseIp(text: string): readonly number[] | null {
  const four = parseIpv4(text);
  if (four !== null || !/^[0-9a-f:.]+$/i.test(text)) return four;
  const [head = '', tail, ...more] = text.split('::');
  if (more.length > 0) return null;
  const before = parseGroups(head, tail === undefined);
  const after = parseGroups(tail ?? '', true);
  if (before === null || after === null) return null;
  const missing = 16 - before.length - after.length;
  if (tail === undefined ? missing !== 0 : missing < 2) return null;
  const bytes = [...before, ...Array.from({ length: missing }, () => 0), ...after];
  return isMapped(bytes) ? bytes.slice(12) : bytes;
}

/** Formats an IP address in canonical form (RFC 5952 for IPv6). */
export function formatIp(bytes: readonly number[]): string {
  if (bytes.length === 4) return bytes.join('.');
  const groups: number[] = [];
  for (let i = 0; i < 16; i += 2) groups.push(((bytes[i] ?? 0) << 8) | (bytes[i + 1] ?? 0));
  const words = groups.map((group) => group.toString(16)).join(':');
  const zeros = [...words.matchAll(/(?<![0-9a-f])0(?::0)+(?![0-9a-f])/g)];
  const longest = zeros.reduce<string>(
    (best, [run]) => (run.length > best.length ? run : best),
    '',
  );
  if (longest === '') return words;
  const at = zeros.find(([run]) => run === longest)?.index ?? 0;
  return `${words.slice(0, at).replace(/:$/, '')}::${words.slice(at + longest.length).replace(/^:/, '')}`;
}

function parseIpv4(text: string): readonly number[] | null {
  const parts = text.split('.');
  // Reject leading zeros, which some parsers treat as octal.
  if (parts.length !== 4 || !parts.every((part) => /^(0|[1-9][0-9]{0,2})$/.test(part))) return null;
  const bytes = parts.map(Number);
  return bytes.every((byte) => byte < 256) ? bytes : null;
}

/**
 * Parses IPv6 groups such as `1:2:3`. If `allowIpv4` is true, the last group may be an IPv4
 * address.
 */
function parseGroups(text: string, allowIpv4: boolean): number[] | null {
  if (text === '') return [];
  const bytes: number[] = [];
  const groups = text.split(':');
  for (const [i, group] of groups.entries()) {
    const four = allowIpv4 && i === groups.length - 1 ? parseIpv4(group) : null;
    if (four !== null) bytes.push(...four);
    else if (/^[0-9a-f]{1,4}$/i.test(group)) {
      const number = Number.parseInt(group, 16);
      bytes.push(number >> 8, number & 0xff);
    } else return null;
  }
  return bytes;
}

const isMapped = (bytes: readonly number[]): boolean =>
  bytes.slice(0, 10).every((byte) => byte === 0) && bytes[10] === 0xff && bytes[11] === 0xff;
