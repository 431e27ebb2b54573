// Finds the end of an epoch's stored log.
import { type Lineage, type LogIndex, noTerm } from '../../base/index.ts';
import { decodeIncrement } from '../../protocol/index.ts';
import {
  type FullObject,
  firstOf,
  fullsOf,
  type LogObject,
  logsOf,
  readObject,
  type Vault,
} from './catalogue.ts';
import { noHash, type Place, placeIn } from './entries.ts';
import { readFullCopy } from './full-copy.ts';
import { endName, logFolder, parseLogName } from './names.ts';
import { corrupt, isCorrupt } from './seal.ts';

export type StoredEnd = {
  /** The last stored entry. */
  readonly place: Place;
  /**
   * The entry before the last. Reading a node's log from here returns the last entry for
   * comparison.
   */
  readonly before: Place;
  readonly wallMs: number;
  /** The object that ends with the last entry, or `null` if nothing is stored. */
  readonly name: string | null;
};

const nothing: Place = { index: 0 as LogIndex, term: noTerm, hash: noHash };
const origin: StoredEnd = { place: nothing, before: nothing, wallMs: 0, name: null };

/** Returns the furthest-reaching increment among those that start at `from` or later. */
export async function newestLog(
  { store }: Vault,
  lineage: Lineage,
  from = 0,
): Promise<LogObject | null> {
  let newest: LogObject | null = null;
  for (const log of await logsOf(store, lineage, from)) {
    if (newest === null || log.last > newest.last) newest = log;
  }
  return newest;
}

/**
 * Returns true if no increment goes beyond `index`. Lists all of them, because one that starts much
 * earlier may still end later.
 */
export const isNewest = async (
  vault: Vault,
  lineage: Lineage,
  { index }: Pick<Place, 'index'>,
): Promise<boolean> => ((await newestLog(vault, lineage))?.last ?? 0) <= index;

/**
 * Finds the last stored entry, ignoring entries after `through`. Damaged objects are ignored too,
 * so their entries are copied again. The search goes backwards from the estimate `near`, because
 * one day can have 100,000 objects.
 */
export async function storedEnd(
  vault: Vault,
  lineage: Lineage,
  near = 0,
  through = Number.POSITIVE_INFINITY,
): Promise<StoredEnd> {
  let logs: LogObject[] = [];
  for (let back = 1000; logs.length === 0 && back < 10 * near; back *= 10) {
    logs = await logsOf(vault.store, lineage, Math.max(0, near - back));
  }
  if (logs.length === 0) logs = await logsOf(vault.store, lineage);
  const fulls = await fullsOf(vault.store, lineage);
  // A log that starts neither at index 1 nor at a full copy cannot be restored.
  const first = await firstOf(vault.store.list(`${logFolder(lineage)}/`));
  if (fulls.length === 0 && (first === null || parseLogName(first.name)?.first !== 1))
    return origin;
  const ends = [
    ...logs
      .filter(({ first }) => first <= through)
      .map((log) => ({ ...log, index: Math.min(log.last, through) })),
    ...fulls.filter(({ index }) => index <= through),
  ];
  for (const end of ends.sort((a, b) => b.index - a.index)) {
    try {
      return 'full' in end ? await endOfFull(vault, end) : await endOfLog(vault, end);
    } catch (error) {
      if (!isCorrupt(error)) throw error;
    }
  }
  return origin;
}

async function endOfFull(vault: Vault, { full, wallMs }: FullObject): Promise<StoredEnd> {
  const { meta, entryHash } = await readFullCopy(vault, full);
  const place = { index: meta.index, term: meta.term, hash: entryHash };
  return { place, before: place, wallMs, name: endName(full) };
}

async function endOfLog(
  vault: Vault,
  { name, index, wallMs }: LogObject & { readonly index: number },
): Promise<StoredEnd> {
  const increment = await readObject(vault, name, decodeIncrement);
  const place = increment && placeIn(increment, index);
  const before = increment && placeIn(increment, index - 1);
  if (place === null || before === null) throw corrupt(name, `it does not contain entry ${index}`);
  return { place, before, wallMs, name };
}
