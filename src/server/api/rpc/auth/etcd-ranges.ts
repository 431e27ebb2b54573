import { etcdKeyToPath, etcdPathPrefix, type Path } from '../../../../core/paths/index.ts';
import type { EtcdKeyRange } from '../../../../core/tree/index.ts';

/** The paths of a range of etcd keys: one path, or text with which all of them start. */
export type RangePaths =
  | { readonly isExact: true; readonly pathOrPrefix: Path }
  | { readonly isExact: false; readonly pathOrPrefix: string };

export function toRangePaths({ key, rangeEnd }: EtcdKeyRange): RangePaths {
  if (rangeEnd === '' || (key !== '' && rangeEnd === `${key}\0`)) {
    return { isExact: true, pathOrPrefix: etcdKeyToPath(key) };
  }
  return { isExact: false, pathOrPrefix: etcdPathPrefix(findCommonPrefix(key, rangeEnd)) };
}

/** Returns the longest prefix that all possible keys in the range share. */
function findCommonPrefix(key: string, rangeEnd: string): string {
  let length = 0;
  if (rangeEnd !== '\0') {
    while (length < key.length && key[length] === rangeEnd[length]) length += 1;
    const endsAtNextByte =
      rangeEnd.length === length + 1 && rangeEnd.charCodeAt(length) === key.charCodeAt(length) + 1;
    if (!endsAtNextByte) return key.slice(0, length);
    length += 1;
  }
  // No byte is greater than 0xff, so every later key in the range has these bytes too.
  while (key[length] === '\xff') length += 1;
  return key.slice(0, length);
}
