type AbortCallbacks = { readonly callbacks: Set<() => void>; readonly removeListener: () => void };

/**
 * The callbacks of each signal. An entry is collected with its signal, so clients share no state
 * through this map.
 */
const callbacksBySignal = new WeakMap<AbortSignal, AbortCallbacks>();

/**
 * Calls `call` when `signal` is aborted, or immediately if it already is. `offAbort` unregisters
 * it. Does nothing if `signal` is `undefined` or `null`.
 * All callbacks share one listener, because a program may cancel a hundred calls with one signal,
 * and Node warns of a leak when a signal has more than ten listeners.
 */
export function onAbort(signal: AbortSignal | undefined, call: () => void): void {
  if (!signal) return;
  if (signal.aborted) return call();
  const entry = callbacksBySignal.get(signal);
  if (entry !== undefined) {
    entry.callbacks.add(call);
    return;
  }
  const callbacks = new Set([call]);
  const callAll = (): void => {
    callbacksBySignal.delete(signal);
    for (const each of callbacks) each();
  };
  signal.addEventListener('abort', callAll, { once: true });
  callbacksBySignal.set(signal, {
    callbacks,
    removeListener: () => signal.removeEventListener('abort', callAll),
  });
}

/** Unregisters a callback, and removes the listener if it was the last one. */
export function offAbort(signal: AbortSignal | undefined, call: () => void): void {
  if (!signal) return;
  const entry = callbacksBySignal.get(signal);
  if (entry?.callbacks.delete(call) !== true || entry.callbacks.size > 0) return;
  entry.removeListener();
  callbacksBySignal.delete(signal);
}
