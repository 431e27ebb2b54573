/**
 * Appends `item` to `list`, treating `null` as empty. This saves memory for lists that usually have
 * one item, because pushing to an empty array allocates 17 slots.
 */
export function appended<T>(list: T[] | null, item: T): T[] {
  if (list === null) return [item];
  list.push(item);
  return list;
}
