// Checks that a store still has the objects that a save needs.
import { ClusterError, limits } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import { readObject, type Source } from './load.ts';
import { packsFolder } from './names.ts';
import { readOwn, writeOwn } from './own-files.ts';
import { objectsOf, type Saved } from './saved.ts';

export const exists = async (store: ObjectStore, name: string): Promise<boolean> =>
  (await store.read(name, { from: 0, bytes: 1 })) !== null;

/** Returns the ids of all packs in the store. */
export async function listPacks(store: ObjectStore): Promise<Set<string>> {
  const packs = new Set<string>();
  for await (const { name } of store.list(packsFolder)) packs.add(name.slice(packsFolder.length));
  return packs;
}

/** Returns `null` for an object that is missing or corrupt. Other errors propagate. */
export const unlessCorrupt = <T>(reading: Promise<T>): Promise<T | null> =>
  reading.catch((error: unknown) => {
    if (error instanceof ClusterError && error.code === 'ERR_BACKUP_CORRUPT') return null;
    throw error;
  });

/** Reads a save back and verifies its checksums, in short steps so that saves are not delayed. */
export class Verifier {
  /** Objects that failed verification. A save treats them as missing. */
  readonly damaged = new Set<string>();
  readonly #source: Source;
  readonly #root: string;
  #pending: string[] = [];

  constructor(source: Source, root: string) {
    this.#source = source;
    this.#root = root;
  }

  /** Continues the current pass, or starts one if it is due. Returns the damaged objects found. */
  async step(saved: Saved, signal: AbortSignal): Promise<readonly string[]> {
    const needed = objectsOf(saved);
    if (this.#pending.length === 0) {
      // The absolute value keeps a clock that was set back from postponing verification.
      const sinceMs = Math.abs(Date.now() - (readOwn<number>(this.#root, 'verified') ?? 0));
      if (sinceMs < limits.keptVerifyMs) return [];
      this.#pending = [...needed];
    }
    const endMs = performance.now() + limits.keptVerifyStepMs;
    const found: string[] = [];
    for (let name = this.#pending.at(-1); name !== undefined; name = this.#pending.at(-1)) {
      if (signal.aborted || performance.now() >= endMs) return found;
      if (needed.has(name) && (await unlessCorrupt(readObject(this.#source, name))) === null) {
        this.damaged.add(name);
        found.push(name);
      }
      this.#pending.pop();
    }
    // The pass counts only once the damage is repaired, in case this process exits before then.
    if (![...this.damaged].some((name) => needed.has(name))) this.markVerified();
    return found;
  }

  markVerified(): void {
    writeOwn(this.#root, 'verified', Date.now());
  }
}
