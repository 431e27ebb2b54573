import type { ResponseKeyValue } from './response-size.ts';

type Version = ResponseKeyValue | null | undefined;
type Event = { readonly kv?: Version; readonly prevKv?: Version };

const isSameVersion = (a: Version, b: Version): boolean =>
  a === b ||
  (Boolean(a?.file) &&
    a?.file === b?.file &&
    a?.modRevision === b?.modRevision &&
    a?.key === b?.key);

const isSameEvent = (a: Event, b: Event | undefined): boolean =>
  a === b || (isSameVersion(a.kv, b?.kv) && isSameVersion(a.prevKv, b?.prevKv));

/**
 * Returns true if the encoding of `a` can be reused for `b`, without reading a value. Watches that
 * are behind have their own event objects, but those refer to the same stored files.
 */
export const areSameEvents = (a: readonly Event[], b: readonly Event[]): boolean =>
  a.length === b.length && a.every((event, i) => isSameEvent(event, b[i]));
