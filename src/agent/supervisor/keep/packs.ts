import { createHash, randomBytes } from 'node:crypto';
import { setImmediate as turn } from 'node:timers/promises';
import { joined, limits } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import { packsFolder } from './names.ts';

/** Compresses, protects and perhaps encrypts objects. */
export type Sealing = {
  /** Of the key; `null`: nothing is encrypted. */
  readonly keyFingerprint: string | null;
  readonly seal: (name: string, body: Uint8Array) => Uint8Array;
  /** @throws ERR_BACKUP_CORRUPT, ERR_STORE_REFUSED */
  readonly unseal: (name: string, bytes: Uint8Array) => Uint8Array;
};

/** A part of a file: where it lies in which pack, and how long it is. */
export type Part = readonly [pack: string, from: number, bytes: number];

export const sumOf = (bytes: Uint8Array): string =>
  createHash('sha256').update(bytes).digest('base64').slice(0, 24);

/** Puts parts of files into objects of a sane size. */
export class PackWriter {
  readonly #store: ObjectStore;
  readonly #sealing: Sealing;
  #name = newName();
  #parts: Uint8Array[] = [];
  #bytes = 0;
  readonly #sending = new Set<Promise<void>>();
  #failure: { readonly error: unknown } | null = null;

  constructor(store: ObjectStore, sealing: Sealing) {
    this.#store = store;
    this.#sealing = sealing;
  }

  async add(part: Uint8Array): Promise<Part> {
    const place: Part = [this.#name, this.#bytes, part.length];
    this.#parts.push(part);
    this.#bytes += part.length;
    if (this.#bytes >= limits.keptPackBytes) await this.#send();
    return place;
  }

  /** Resolves when all is in the store. */
  async end(): Promise<void> {
    if (this.#bytes > 0) await this.#send();
    await Promise.all(this.#sending);
    this.#check();
  }

  async #send(): Promise<void> {
    const name = packsFolder + this.#name;
    const sealed = this.#sealing.seal(name, joined(this.#parts));
    [this.#name, this.#parts, this.#bytes] = [newName(), [], 0];
    const sending = this.#store
      .create(name, sealed)
      .catch((error: unknown) => {
        this.#failure ??= { error };
      })
      .finally(() => this.#sending.delete(sending));
    this.#sending.add(sending);
    // Who watches over this process takes it for dead when it works for long without a break.
    await turn();
    if (this.#sending.size >= limits.keptCallsMax) await Promise.race(this.#sending);
    this.#check();
  }

  #check(): void {
    if (this.#failure !== null) throw this.#failure.error;
  }
}

const newName = (): string => randomBytes(8).toString('hex');
