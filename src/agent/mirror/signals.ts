/** Settles with `work`, or throws the signal's reason without waiting for it. */
export function orStopped<T>(signal: AbortSignal, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = (): void => reject(signal.reason);
    if (signal.aborted) stop();
    signal.addEventListener('abort', stop);
    // The signal can outlive any number of calls.
    void work.finally(() => signal.removeEventListener('abort', stop)).then(resolve, reject);
  });
}
