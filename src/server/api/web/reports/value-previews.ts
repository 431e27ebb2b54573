import { decodeUtf8, limits } from '../../../../base/index.ts';
import { isKubernetesSecret, maskSecrets, secretMask } from '../../../../core/secrets/index.ts';
import { bodyLength, type File, isLoaded } from '../../../../core/tree/index.ts';
import type { ValueLoader } from '../value-loader.ts';
import { truncateText } from './context.ts';

/** Reaches past the preview, where the text may show that its start is a secret. */
const readBytes = 8 * limits.webReportTextMax;

function formatValue(path: string, { body }: File): string {
  const text = decodeUtf8(body.subarray(0, readBytes));
  return isKubernetesSecret(text) ? secretMask : truncateText(maskSecrets(path, text));
}

/** The first characters of values, masked. A report that meets evicted ones runs again after `loadMissing`. */
export class ValuePreviews {
  readonly #previewByEvictedFile = new WeakMap<File, string>();
  readonly #pathByFileToLoad = new Map<File, string>();

  get isComplete(): boolean {
    return this.#pathByFileToLoad.size === 0;
  }

  readonly get = (path: string, file: File): string => {
    const preview = isLoaded(file) ? formatValue(path, file) : this.#previewByEvictedFile.get(file);
    if (preview === undefined) this.#pathByFileToLoad.set(file, path);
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
          const path = this.#pathByFileToLoad.get(file) ?? '';
          this.#pathByFileToLoad.delete(file);
          const preview = error === null ? formatValue(path, file) : '(unreadable)';
          this.#previewByEvictedFile.set(file, preview);
        }
        loadBatch(bytesMax);
      });
    };
    loadBatch(limits.batchBytesMax);
  }

  #peekMissing(bytesMax: number): File[] {
    const batch: File[] = [];
    let bytes = 0;
    for (const file of this.#pathByFileToLoad.keys()) {
      batch.push(file);
      bytes += bodyLength(file);
      if (bytes >= bytesMax) break;
    }
    return batch;
  }
}
