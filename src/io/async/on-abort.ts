type Listening = { readonly calls: Set<() => void>; readonly stop: () => void };

/**
 * The callbacks of each signal. An entry is collected with its signal, so clients share no state
 * through this map.
 */
const listening = new WeakMap<AbortSignal, Listening>();

/**
 * Calls `call` when `signal` is aborted, or immediately if it already is. `offAbort` unregisters
 * it. Does nothing without a signal, for which programs also pass `null`.
 *
 * All callbacks share one listener: a program may cancel a hundred calls with one signal, and Node
 * warns of a leak at the eleventh listener.
 */
export function onAbort(signal: AbortSignal | undefined, call: () => void): void {
  if (!signal) return;
  if (signal.aborted) return call();
  const known = listening.get(signal);
  if (known !== undefined) {
    known.calls.add(call);
    return;
  }
  const calls = new Set([call]);
  const callAll = (): void => {
    listening.delete(signal);
    for (const each of calls) each();
  };
  signal.addEventListener('abort', callAll, { once: true });
  listening.set(signal, { calls, stop: () => signal.removeEventListener('abort', callAll) });
}

/** Unregisters a callback, and removes the listener if it was the last one. */
export function offAbort(signal: AbortSignal | undefined, call: () => void): void {
  if (!signal) return;
  const known = listening.get(signal);
  if (known?.calls.delete(call) !== true || known.calls.size > 0) return;
  known.stop();
  listening.delete(signal);
}
