// Compares a kept directory with its store, by the numbers of their saves.

/** A save in the store of a kept directory: the number of its holder, and its number under that holder. */
export type SaveNumber = { readonly holder: number; readonly count: number };

/**
 * Returns true if the store has a save that the directory has not attempted. A directory records
 * each attempt before the store can show it, so only an older copy of the directory is behind.
 */
export const isBehind = (attempted: SaveNumber, stored: SaveNumber): boolean =>
  stored.holder === attempted.holder
    ? stored.count > attempted.count
    : stored.holder > attempted.holder;
