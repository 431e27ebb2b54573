// User and role names are any text, but paths and the authors of commands are short and ASCII.
import { limits } from '../../../base/index.ts';

const userPrefix = 'user:';

/** Escapes bytes as the paths of etcd keys do. */
export const encodeAuthName = (name: string): string =>
  name.replace(/[^A-Za-z0-9._:@+,-]/gu, (char) =>
    char < '\x80'
      ? `=${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`
      : encodeURIComponent(char).replaceAll('%', '='),
  );

/** Lone surrogates and byte order marks would not survive the encoding of a log entry. */
export const isStorableAuthName = (name: string): boolean =>
  name.length <= limits.etcdAuthNameLengthMax &&
  !/[\p{Cs}\ufeff]/u.test(name) &&
  encodeAuthName(name).length <= limits.etcdAuthNameLengthMax;

/** Returns the name that commands and leases record. It cannot be that of a named client. */
export const toUserAuthorName = (user: string): string => userPrefix + encodeAuthName(user);

export const isUserAuthorName = (name: string): boolean => name.startsWith(userPrefix);

/** Returns an empty string if the name is malformed. */
export function parseUserAuthorName(name: string): string {
  try {
    return decodeURIComponent(name.slice(userPrefix.length).replaceAll('=', '%'));
  } catch {
    return '';
  }
}
