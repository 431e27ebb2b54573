const known = new WeakMap<AbortSignal, Promise<void>>();

/**
 * Resolves once `signal` is aborted. All callers share one listener, because Node warns of a leak
 * at the eleventh.
 */
export function aborted(signal: AbortSignal): Promise<void> {
  const before = known.get(signal);
  if (before !== undefined) return before;
  const ended = new Promise<void>((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
  known.set(signal, ended);
  return ended;
}
