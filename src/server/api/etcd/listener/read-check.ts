import type { Server } from '../../rpc/index.ts';

type OnResult = (isConfirmed: boolean) => void;

/** Tests whether linearizable reads work. Any number of probes share one read at a time. */
export class ReadCheck {
  readonly #server: Pick<Server, 'errors' | 'node'>;
  #callbacksAwaitingNextRead = new Set<OnResult>();
  #isReading = false;

  constructor(server: Pick<Server, 'errors' | 'node'>) {
    this.#server = server;
  }

  /** Returns a function that cancels. Only a read that starts after this call can confirm. */
  request(onResult: OnResult): () => void {
    const batch = this.#callbacksAwaitingNextRead.add(onResult);
    this.#readIfDue();
    return () => batch.delete(onResult);
  }

  #readIfDue(): void {
    if (this.#isReading || this.#callbacksAwaitingNextRead.size === 0) return;
    const { errors, node } = this.#server;
    const batch = this.#takeWaiting();
    const finish = (isConfirmed: boolean): void => {
      this.#isReading = false;
      for (const onResult of isConfirmed ? batch : [...batch, ...this.#takeWaiting()])
        errors.runCatching(
          'etcd',
          'probe',
          () => onResult(isConfirmed),
          () => {},
        );
      this.#readIfDue();
    };
    this.#isReading = true;
    node.read({ onReady: () => finish(true), onFailed: () => finish(false) });
  }

  #takeWaiting(): Set<OnResult> {
    const batch = this.#callbacksAwaitingNextRead;
    this.#callbacksAwaitingNextRead = new Set();
    return batch;
  }
}
