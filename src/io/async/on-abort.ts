type AbortCallbacks = { readonly calls: Set<() => void>; readonly stop: () => void };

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
    entry.calls.add(call);
    return;
  }
  const calls = new Set([call]);
  const callAll = (): void => {
    callbacksBySignal.delete(signal);
    for (const each of calls) each();
  };
  signal.addEventListener('abort', callAll, { once: true });
  callbacksBySignal.set(signal, {
    calls,
    stop: () => signal.removeEventListener('abort', callAll),
  });
}

/** Unregisters a callback, and removes the listener if it was the last one. */
export function offAbort(signal: AbortSignal | undefined, call: () => void): void {
  if (!signal) return;
  const entry = callbacksBySignal.get(signal);
  if (entry?.calls.delete(call) !== true || entry.calls.size > 0) return;
  entry.stop();
  callbacksBySignal.delete(signal);
}
