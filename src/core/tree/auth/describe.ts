import type { EtcdKeyRange } from '../etcd/types.ts';
import type { AuthChange, EtcdPermission } from './types.ts';

const verbs = { READ: 'read', WRITE: 'write', READWRITE: 'read and write' } as const;

const quoteKey = (key: string): string =>
  `"${key.replace(/[^ -~]|["\\]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)}"`;

function formatEtcdRange({ key, rangeEnd }: EtcdKeyRange): string {
  if (rangeEnd === '') return quoteKey(key);
  if (rangeEnd === '\0') return key <= '\0' ? 'all keys' : `from ${quoteKey(key)}`;
  const prefixEnd = key.slice(0, -1) + String.fromCharCode(key.charCodeAt(key.length - 1) + 1);
  return rangeEnd === prefixEnd
    ? `prefix ${quoteKey(key)}`
    : `[${quoteKey(key)}, ${quoteKey(rangeEnd)})`;
}

export const formatEtcdPermission = (permission: EtcdPermission): string =>
  `${verbs[permission.permType]} ${formatEtcdRange(permission)}`;

/** Omits password hashes and the token key. */
export function formatAuthChange(change: AuthChange): string {
  const words = ['auth', change.kind];
  if ('user' in change) words.push(JSON.stringify(change.user));
  if ('role' in change) words.push(JSON.stringify(change.role));
  if ('key' in change)
    words.push('permType' in change ? formatEtcdPermission(change) : formatEtcdRange(change));
  return words.join(' ');
}
