import { offAbort, onAbort } from '../../io/async/index.ts';
import type { EventOptions } from '../common/index.ts';

/**
 * Wraps the generator `run` so that its signal is also aborted when the caller leaves the loop. A
 * generator's own `return` would wait for the next item, possibly forever.
 */
export function cancellableIterator<T>(
  { signal }: EventOptions,
  run: (bounds: { readonly signal: AbortSignal }) => AsyncGenerator<T, undefined>,
): AsyncIterableIterator<T, undefined> {
  const controller = new AbortController();
  const cancel = (): void => controller.abort(signal?.reason);
  async function* all(): AsyncGenerator<T, undefined> {
    onAbort(signal, cancel);
    try {
      return yield* run({ signal: controller.signal });
    } finally {
      offAbort(signal, cancel);
    }
  }
  const items = all();
  return {
    next: () => items.next(),
    return: () => {
      cancel();
      return items.return(undefined);
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}
