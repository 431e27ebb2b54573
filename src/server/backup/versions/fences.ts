// Stops releases up to 0.4.0 from restoring entries of a behaviour version that they lack. Such a
// release rejects the entry that raises the version, stays at the old one, and skips the commands
// that it cannot decode. However, it compares its state with every stored digest of the version
// that it is at. A fence is a digest that no state has, for a version that the cluster has left:
// it fails exactly those readers, and all others ignore it.
import { sessionsVersion } from '../../../core/tree/index.ts';
import { type DigestPoint, decodeEntry, findRaisedVersion } from '../../../protocol/index.ts';

/** The cluster has at least this behaviour version after the entry at `index`. */
export type VersionPoint = { readonly index: number; readonly version: number };

const impossibleDigest = 'f'.repeat(32);

/**
 * Places the fences of consecutive increments. An entry can carry one. The entry that raises the
 * version carries that of the preceding version, and the next entries those of all earlier ones.
 * Each instance repeats them all, because an earlier copier may have placed none.
 */
export class VersionFences {
  /** The cluster has at least this version, from `#sinceIndex` on. */
  #version = 0;
  #sinceIndex = 0;
  /** The versions up to this one still need a fence. */
  #unfencedVersion = 0;
  readonly #fencedIndexes = new Set<number>();

  constructor(known: readonly VersionPoint[] = []) {
    this.#learnVersion(known);
  }

  /** Returns the digests to store with `entries`, given those that the voters agreed on. */
  addTo(agreed: readonly DigestPoint[], entries: readonly Uint8Array[]): DigestPoint[] {
    this.#learnVersion(agreed);
    const fences: DigestPoint[] = [];
    for (const bytes of entries) {
      const entry = decodeEntry(bytes);
      const { index } = entry;
      const raised = findRaisedVersion(entry);
      if (raised !== null) this.#raise(raised, index);
      const isDue = index >= this.#sinceIndex && this.#unfencedVersion >= sessionsVersion;
      if (raised === null && !isDue) continue;
      const version = raised === null ? this.#unfencedVersion : raised - 1;
      if (version === this.#unfencedVersion) this.#unfencedVersion--;
      fences.push({ index, version, digest: impossibleDigest });
      this.#fencedIndexes.add(index);
    }
    // Readers retain one digest per index, so a true one would replace the fence.
    return [...agreed.filter(({ index }) => !this.#fencedIndexes.has(index)), ...fences];
  }

  #learnVersion(points: readonly VersionPoint[]): void {
    for (const { index, version } of points) this.#raise(version, index);
  }

  #raise(version: number, index: number): void {
    if (version === this.#version) this.#sinceIndex = Math.min(this.#sinceIndex, index);
    if (version <= this.#version) return;
    this.#version = version;
    this.#sinceIndex = index;
    this.#unfencedVersion = version - 1;
  }
}
