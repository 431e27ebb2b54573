import { offAbort, onAbort } from '../../io/async/index.ts';

/**
 * An abort signal that is created, like its reason, only when it is read. Most locks are released
 * unobserved, and a signal with an error and its stack would cost more than a request.
 */
export class LazySignal {
  #controller: AbortController | null = null;
  /** `null` until `abort`. */
  #createReason: (() => Error) | null = null;
  /** The only listener, for as long as there is no signal. */
  #listener: (() => void) | null = null;

  get isAborted(): boolean {
    return this.#createReason !== null;
  }

  get signal(): AbortSignal {
    if (this.#controller === null) {
      this.#controller = new AbortController();
      if (this.#createReason !== null) this.#controller.abort(this.#createReason());
      else if (this.#listener !== null) onAbort(this.#controller.signal, this.#listener);
      this.#listener = null;
    }
    return this.#controller.signal;
  }

  abort(createReason: () => Error): void {
    if (this.isAborted) return;
    this.#createReason = createReason;
    if (this.#controller !== null) this.#controller.abort(createReason());
    else this.#listener?.();
  }

  /** Like `onAbort`. */
  addListener(listener: () => void): void {
    const needsSignal = this.#controller !== null || this.#listener !== null || this.isAborted;
    if (needsSignal) onAbort(this.signal, listener);
    else this.#listener = listener;
  }

  removeListener(listener: () => void): void {
    if (this.#listener === listener) this.#listener = null;
    else offAbort(this.#controller?.signal, listener);
  }
}
