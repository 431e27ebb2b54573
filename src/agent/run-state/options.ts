// Compares a machine's `--keep` and `--save` options with those of the last start.
import type { LastRun } from './last-run.ts';

/** The address and the id of the store of `--save`, whose command may contain secrets. */
export const commandStore = 'command';

export type GivenStore = {
  readonly address: string;
  /** Its id and that of a store that it replaces, none if it is empty, or why it cannot be read. */
  readonly ids: readonly string[] | string;
};

/** Returns true if the ids are those of a store that the run has saved to. */
export function isStoreOf({ saves }: LastRun, ids: GivenStore['ids']): boolean {
  const saved = Object.keys(saves);
  return typeof ids !== 'string' && ids.some((id) => saved.length === 0 || saved.includes(id));
}

/**
 * Returns how the options differ, or `null`. Machines may mount one store at different paths, so
 * either its address or its id must match.
 */
export function findOptionMismatch(last: LastRun, given: readonly GivenStore[]): string | null {
  const { host, saves, stores } = last;
  const recorded = stores ?? Object.keys(saves);
  if (stores === undefined && recorded.length === 0) return null;
  const addresses = given.map(({ address }) => address);
  const describe = (all: readonly string[], hasAddresses = true): string => {
    if (all.length === 0) return 'neither --keep nor --save';
    if (all.includes(commandStore)) return '--save and --load';
    return all.map((one) => `--keep DIR=${hasAddresses ? one : 'STORE'}`).join(' ');
  };
  const difference = `it ran on ${host} with ${describe(recorded, stores !== undefined)}, but this command has ${describe(addresses)}`;
  const isSameKind = recorded.includes(commandStore) === addresses.includes(commandStore);
  if (!isSameKind || recorded.length !== given.length) return difference;
  for (const { address, ids } of given) {
    if (recorded.includes(address) || isStoreOf(last, ids)) continue;
    const finding = typeof ids === 'string' ? `cannot be read (${ids})` : 'does not have its saves';
    return `${difference}, and ${given.length === 1 ? 'that store' : address} ${finding}`;
  }
  return null;
}
