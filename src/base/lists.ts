/**
 * Appends `item` to `list`, treating `null` as empty. This saves memory for lists that usually have
 * one item, because pushing to an empty array allocates 17 slots.
 */
export function appended<T>(list: T[] | null, item: T): T[] {
  if (list === null) return [item];
  list.push(item);
  return list;
}

/** Removes the first entries of a map or set until one more fits within `sizeMax`. */
export function evictOldest<Key>(entries: Map<Key, unknown> | Set<Key>, sizeMax: number): void {
  for (const key of entries.keys()) {
    if (entries.size < sizeMax) return;
    entries.delete(key);
  }
}

/**
 * Returns the first position in [from, to) that satisfies `isReached`, or `to`. It searches by
 * halving, so every later position must satisfy it too.
 */
export function findFirst(
  from: number,
  to: number,
  isReached: (position: number) => boolean,
): number {
  let [low, high] = [from, to];
  while (low < high) {
    // A shift would overflow, because a position can exceed 32 bits.
    const middle = Math.floor((low + high) / 2);
    if (isReached(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
