// Checks that a store still has the objects that a save needs.
import { ClusterError, limits, utf8 } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import { readObject, type SaveSource } from './load.ts';
import { readMetadata, writeMetadataAsync } from './metadata.ts';
import { packsPrefix } from './names.ts';
import { referencedObjects, type SaveRecord } from './save-record.ts';

export const objectExists = async (store: ObjectStore, name: string): Promise<boolean> =>
  (await store.read(name, { from: 0, bytes: 1 })) !== null;

/** Returns the ids of all packs in the store. */
export async function listPacks(store: ObjectStore): Promise<Set<string>> {
  const packs = new Set<string>();
  for await (const { name } of store.list(packsPrefix)) packs.add(name.slice(packsPrefix.length));
  return packs;
}

/** Returns `null` for an object that is missing or corrupt. Other errors propagate. */
export const unlessCorrupt = <T>(reading: Promise<T>): Promise<T | null> =>
  reading.catch((error: unknown) => {
    if (error instanceof ClusterError && error.code === 'ERR_BACKUP_CORRUPT') return null;
    throw error;
  });

/** Reads a save back and verifies its checksums, in short steps so that saves are not delayed. */
export class SaveVerifier {
  /** Objects that failed verification. A save treats them as missing. */
  readonly damagedObjects = new Set<string>();
  readonly #source: SaveSource;
  readonly #root: string;
  #pendingObjects: string[] = [];

  constructor(source: SaveSource, root: string) {
    this.#source = source;
    this.#root = root;
  }

  /** Continues the current pass, or starts one if it is due. Returns the damaged objects found. */
  async verifyNextObjects(saved: SaveRecord, signal: AbortSignal): Promise<readonly string[]> {
    const needed = referencedObjects(saved);
    if (this.#pendingObjects.length === 0) {
      // The absolute value keeps a clock that was set back from postponing verification.
      const sinceMs = Math.abs(Date.now() - (readMetadata<number>(this.#root, 'verified') ?? 0));
      if (sinceMs < limits.keptVerifyMs) return [];
      this.#pendingObjects = [...needed];
    }
    const endMs = performance.now() + limits.keptVerifyStepMs;
    const found: string[] = [];
    for (
      let name = this.#pendingObjects.at(-1);
      name !== undefined;
      name = this.#pendingObjects.at(-1)
    ) {
      if (signal.aborted || performance.now() >= endMs) return found;
      if (needed.has(name) && (await unlessCorrupt(readObject(this.#source, name))) === null) {
        this.damagedObjects.add(name);
        found.push(name);
      }
      this.#pendingObjects.pop();
    }
    // Record the verification as complete only once the damage is repaired, so that it is repeated
    // if this process exits before then.
    if (![...this.damagedObjects].some((name) => needed.has(name))) await this.markVerified();
    return found;
  }

  markVerified(): Promise<void> {
    return writeMetadataAsync(this.#root, 'verified', utf8(String(Date.now())));
  }
}
