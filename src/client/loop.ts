import { offAbort, onAbort } from '../io/async/index.ts';
import type { EventOptions } from './types.ts';

/**
 * Wraps the generator `run` so that its signal is also aborted when the caller leaves the loop. A
 * generator's own `return` would wait for the next item, possibly forever.
 */
export function loop<T>(
  { signal }: EventOptions,
  run: (bounds: { readonly signal: AbortSignal }) => AsyncGenerator<T, undefined>,
): AsyncIterableIterator<T, undefined> {
  const left = new AbortController();
  const leave = (): void => left.abort(signal?.reason);
  async function* all(): AsyncGenerator<T, undefined> {
    onAbort(signal, leave);
    try {
      return yield* run({ signal: left.signal });
    } finally {
      offAbort(signal, leave);
    }
  }
  const items = all();
  return {
    next: () => items.next(),
    return: () => {
      leave();
      return items.return(undefined);
    },
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}
