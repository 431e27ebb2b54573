type Listening = { readonly calls: Set<() => void>; readonly stop: () => void };

/** Who listens to each signal. Kept beside the signal and gone with it: clients share nothing through this. */
const listening = new WeakMap<AbortSignal, Listening>();

/**
 * Calls `call` when `signal` is aborted, now if it is already, unless `offAbort` comes first. Without a signal, for
 * which programs also pass `null`, never.
 *
 * However many wait for a signal, it has one listener: a program may well end a hundred calls with one, and
 * Node warns of a leak at the eleventh listener.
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

/** Takes it back; the last one removes the listener. */
export function offAbort(signal: AbortSignal | undefined, call: () => void): void {
  if (!signal) return;
  const known = listening.get(signal);
  if (known?.calls.delete(call) !== true || known.calls.size > 0) return;
  known.stop();
  listening.delete(signal);
}
