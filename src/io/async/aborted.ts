const promises = new WeakMap<AbortSignal, Promise<void>>();

/**
 * Resolves once `signal` is aborted. All callers share one listener, because Node warns of a leak
 * when a signal has more than ten.
 */
export function waitForAbort(signal: AbortSignal): Promise<void> {
  const cached = promises.get(signal);
  if (cached !== undefined) return cached;
  const promise = new Promise<void>((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
  promises.set(signal, promise);
  return promise;
}
