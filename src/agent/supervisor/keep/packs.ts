import { createHash, randomBytes } from 'node:crypto';
import { setImmediate as turn } from 'node:timers/promises';
import { concatBytes, limits } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import { packsPrefix } from './names.ts';

/** Compresses, checksums and optionally encrypts objects. */
export type ObjectSealer = {
  /** `null` if objects are not encrypted. */
  readonly keyFingerprint: string | null;
  readonly seal: (name: string, body: Uint8Array) => Uint8Array;
  /** @throws ERR_BACKUP_CORRUPT, ERR_STORE_REFUSED */
  readonly unseal: (name: string, bytes: Uint8Array) => Uint8Array;
};

/** The location of one part of a file: its pack, offset and length. */
export type FilePart = readonly [pack: string, from: number, bytes: number];

export const hashPart = (bytes: Uint8Array): string =>
  createHash('sha256').update(bytes).digest('base64').slice(0, 24);

/** Combines file parts into objects of about `keptPackBytes`. */
export class PackWriter {
  readonly #store: ObjectStore;
  readonly #sealing: ObjectSealer;
  #packId = randomPackId();
  #currentPackParts: Uint8Array[] = [];
  #currentPackBytes = 0;
  readonly #uploads = new Set<Promise<void>>();
  #failure: { readonly error: unknown } | null = null;

  constructor(store: ObjectStore, sealing: ObjectSealer) {
    this.#store = store;
    this.#sealing = sealing;
  }

  async add(part: Uint8Array): Promise<FilePart> {
    const location: FilePart = [this.#packId, this.#currentPackBytes, part.length];
    this.#currentPackParts.push(part);
    this.#currentPackBytes += part.length;
    if (this.#currentPackBytes >= limits.keptPackBytes) await this.#uploadPack();
    return location;
  }

  /** Resolves when all packs are in the store. */
  async end(): Promise<void> {
    if (this.#currentPackBytes > 0) await this.#uploadPack();
    await Promise.all(this.#uploads);
    this.#throwIfFailed();
  }

  async #uploadPack(): Promise<void> {
    const name = packsPrefix + this.#packId;
    const sealed = this.#sealing.seal(name, concatBytes(this.#currentPackParts));
    [this.#packId, this.#currentPackParts, this.#currentPackBytes] = [randomPackId(), [], 0];
    const sending = this.#store
      .create(name, sealed)
      .catch((error: unknown) => {
        this.#failure ??= { error };
      })
      .finally(() => this.#uploads.delete(sending));
    this.#uploads.add(sending);
    // Yield, because the watchdog kills this process if its event loop is blocked for too long.
    await turn();
    if (this.#uploads.size >= limits.keptCallsMax) await Promise.race(this.#uploads);
    this.#throwIfFailed();
  }

  #throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure.error;
  }
}

const randomPackId = (): string => randomBytes(8).toString('hex');
