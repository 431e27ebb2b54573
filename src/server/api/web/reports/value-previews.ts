import { decodeUtf8, limits } from '../../../../base/index.ts';
import { bodyLength, type File, isLoaded } from '../../../../core/tree/index.ts';
import type { ValueLoader } from '../value-loader.ts';
import { truncateText } from './context.ts';

const formatValue = ({ body }: File): string =>
  truncateText(decodeUtf8(body.subarray(0, 4 * limits.webReportTextMax + 1)));

/** The first characters of values. A report that meets evicted ones runs again after `loadMissing`. */
export class ValuePreviews {
  readonly #previewByEvictedFile = new WeakMap<File, string>();
  readonly #filesAwaitingLoad = new Set<File>();

  get isComplete(): boolean {
    return this.#filesAwaitingLoad.size === 0;
  }

  readonly get = (file: File): string => {
    const preview = isLoaded(file) ? formatValue(file) : this.#previewByEvictedFile.get(file);
    if (preview === undefined) this.#filesAwaitingLoad.add(file);
    return preview ?? '';
  };

  /** Loads one batch at a time, for as long as `isWanted` returns true, and then calls `done`. */
  loadMissing(load: ValueLoader, isWanted: () => boolean, done: () => void): void {
    const loadBatch = (bytesMax: number): void => {
      if (!isWanted()) return;
      if (this.isComplete) return done();
      const batch = this.#peekMissing(bytesMax);
      load(batch, (error) => {
        // Find the damaged value by loading one at a time.
        if (error !== null && batch.length > 1) return loadBatch(0);
        for (const file of batch) {
          this.#filesAwaitingLoad.delete(file);
          this.#previewByEvictedFile.set(file, error === null ? formatValue(file) : '(unreadable)');
        }
        loadBatch(bytesMax);
      });
    };
    loadBatch(limits.batchBytesMax);
  }

  #peekMissing(bytesMax: number): File[] {
    const batch: File[] = [];
    let bytes = 0;
    for (const file of this.#filesAwaitingLoad) {
      batch.push(file);
      bytes += bodyLength(file);
      if (bytes >= bytesMax) break;
    }
    return batch;
  }
}
