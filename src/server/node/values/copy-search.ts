import { errorMessage } from '../../../base/index.ts';
import type { StoredFile } from '../../../core/tree/index.ts';
import { isCopyOf, type Values } from '../../values/index.ts';
import type { CommonDeps } from '../common.ts';
import type { BackgroundWork } from './background.ts';
import { type StoredValue, toWantedValue } from './identities.ts';
import type { FindValues } from './sources.ts';

export type CopySearchDeps = Pick<CommonDeps, 'clock' | 'logger'> & {
  readonly values: Values;
  readonly valueWork: BackgroundWork;
};

const retryMsMin = 2000;
const retryMsMax = 300_000;

/** Repairs values from the disk, the backup or a source. A search is slow, so each value gets only one. */
export class CopySearch {
  readonly #deps: CopySearchDeps;
  readonly #place: string;
  readonly #find: FindValues;
  readonly #absent = new WeakSet<StoredFile>();
  #running: AbortController | null = null;
  #failure: { readonly text: string; readonly atMs: number; readonly delayMs: number } | null =
    null;

  constructor(deps: CopySearchDeps, place: string, find: FindValues) {
    this.#deps = deps;
    this.#place = place;
    this.#find = find;
  }

  get isRunning(): boolean {
    return this.#running !== null;
  }

  /** Returns why this place may still have one of the values, or `null` if it has none. */
  explainPending(wanted: readonly StoredValue[]): string | null {
    if (wanted.every(({ file }) => this.#absent.has(file))) return null;
    return this.#failure === null
      ? `${this.#place} is being searched`
      : `${this.#place} cannot be searched: ${this.#failure.text}`;
  }

  /** Starts a search if one is due, and ends one that is no longer needed. */
  update(damaged: readonly StoredValue[], onEnded: () => void): void {
    const { clock, valueWork } = this.#deps;
    const wanted = damaged.filter(({ file }) => !this.#absent.has(file));
    if (wanted.length === 0) return this.cancel();
    const { atMs = 0, delayMs = 0 } = this.#failure ?? {};
    if (this.isRunning || clock.now() < atMs + delayMs) return;
    valueWork.start(async () => {
      this.#running = new AbortController();
      try {
        await this.#search(wanted, this.#running);
        this.#failure = null;
      } catch (error) {
        const nextDelayMs = Math.min(Math.max(retryMsMin, 2 * delayMs), retryMsMax);
        this.#failure = { text: errorMessage(error), atMs: clock.now(), delayMs: nextDelayMs };
      }
      this.#running = null;
      onEnded();
    });
  }

  retryAtOnce(): void {
    this.#failure = null;
  }

  cancel(): void {
    this.#running?.abort();
  }

  async #search(wanted: readonly StoredValue[], controller: AbortController): Promise<void> {
    const { logger, values } = this.#deps;
    const { signal } = controller;
    const missing = new Set(wanted.map(({ file }) => file));
    const verifyWrites = values.createLostWriteCheck();
    const onFound = async (position: number, body: Uint8Array): Promise<void> => {
      const file = wanted[position]?.file;
      if (file === undefined || !missing.has(file) || !isCopyOf(file, body)) return;
      missing.delete(file);
      values.move(file, body);
      if (missing.size === 0) controller.abort();
      await values.waitIfBacklogged();
      verifyWrites();
    };
    await this.#find(wanted.map(toWantedValue), onFound, signal).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
    await values.flush();
    verifyWrites();
    if (!signal.aborted) for (const file of missing) this.#absent.add(file);
    const fields = { in: this.#place, wanted: wanted.length, found: wanted.length - missing.size };
    logger.info(fields, 'searched for copies of damaged values');
  }
}
