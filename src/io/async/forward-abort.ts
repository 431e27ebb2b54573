import { offAbort, onAbort } from './on-abort.ts';

/**
 * Aborts `controller` when `signal` aborts. Avoids `AbortSignal.any` and the `signal` listener
 * option: with those, Node retains both signals and everything they reference while either has a
 * listener or has not been collected.
 */
export function forwardAbort(controller: AbortController, signal: AbortSignal): void {
  const abort = () => controller.abort(signal.reason);
  if (signal.aborted) return abort();
  onAbort(signal, abort);
  onAbort(controller.signal, () => offAbort(signal, abort));
}
