/**
 * The format of the keys in a key space, which cannot be changed later. docs/guides/keys.md explains how
 * to choose.
 */
export type KeyForm = 'uuid' | 'number' | 'short';
export const keyForms: readonly KeyForm[] = ['uuid', 'number', 'short'];

/** A batch of keys that were allocated together. */
export type KeySet = {
  readonly form: KeyForm;
  /** The first number. For `uuid`, the revision of the operation that allocated the set. */
  readonly first: number;
  /** For `uuid`, the set's 49 random bits. Otherwise 0. */
  readonly random: number;
  readonly count: number;
};

/**
 * The number of random bits in a UUID set. `positionDigits` hex digits encode a key's position in
 * the set.
 */
export const keyRandomBits = 49;
const positionDigits = 5;

/** Returns a function that maps a zero-based position to the key at that position in the set. */
export function createKeyGetter({
  first,
  form,
  random,
}: KeySet): (position: number) => string | number {
  if (form !== 'uuid') return (position) => first + position;
  const head = uuidHead(first, random);
  // Only the last three digits change within 4096 keys, so each key costs one concatenation.
  let stem = '';
  let stemAt = -1;
  return (position) => {
    const at = position >>> 12;
    if (at !== stemAt) {
      stem = `${head}${hex(at, positionDigits - 3)}`;
      stemAt = at;
    }
    return stem + getSuffixes()[position & 0xfff];
  };
}

/**
 * Returns a UUID without the position digits. The revision and then the random bits fill the free
 * bits of a version 8 UUID, most significant first (RFC 9562, 5.8), so keys sort in allocation
 * order.
 */
function uuidHead(revision: number, random: number): string {
  const time = hex(Math.floor(revision / 2 ** 5), 12);
  const third = hex((revision % 2 ** 5) * 2 ** 7 + Math.floor(random / 2 ** 42), 3);
  const fourth = hex(0x8000 + (Math.floor(random / 2 ** 28) % 2 ** 14), 4);
  const last = hex(random % 2 ** 28, 7);
  return `${time.slice(0, 8)}-${time.slice(8)}-8${third}-${fourth}-${last}`;
}

const hex = (n: number, digits: number): string => n.toString(16).padStart(digits, '0');

let cachedSuffixes: readonly string[] | null = null;

function getSuffixes(): readonly string[] {
  cachedSuffixes ??= Array.from({ length: 0x1000 }, (_, n) => hex(n, 3));
  return cachedSuffixes;
}
