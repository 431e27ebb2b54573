const known = new WeakMap<AbortSignal, Promise<void>>();

/** Resolves when `signal` is aborted, or was. One listener does for all: Node warns of a leak at the eleventh. */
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
