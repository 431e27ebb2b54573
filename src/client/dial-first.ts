import type { Clock } from '../io/interfaces/index.ts';

/** The first address that connected, or the error for each address. */
export type DialOutcome<T> =
  | { readonly kind: 'won'; readonly address: string; readonly value: T }
  | { readonly kind: 'lost'; readonly failures: ReadonlyMap<string, Error> };

type Deps<T> = {
  readonly clock: Clock;
  /** Must settle within a bounded time. */
  readonly attempt: (address: string) => Promise<T>;
  /** Receives each connection that is established after the first one. */
  readonly discard: (late: T) => void;
  readonly failed: (address: string, error: Error) => void;
};

/**
 * Dials `addresses` in order, starting the next as soon as one fails or has been silent for
 * `headStartMs`. Slow attempts continue in parallel. A suspended node, which accepts connections
 * but never responds, therefore costs `headStartMs` rather than a full timeout.
 */
export function dialFirst<T>(
  addresses: readonly string[],
  headStartMs: number,
  { attempt, clock, discard, failed }: Deps<T>,
): Promise<DialOutcome<T>> {
  return new Promise((settle) => {
    const failures = new Map<string, Error>();
    let started = 0;
    let isSettled = false;
    const startNext = (): void => {
      const address = addresses[started];
      if (isSettled || address === undefined) return;
      started++;
      const headStart = clock.after(headStartMs, startNext);
      attempt(address).then(
        (value) => {
          headStart.cancel();
          if (isSettled) return discard(value);
          isSettled = true;
          settle({ kind: 'won', address, value });
        },
        (error: Error) => {
          headStart.cancel();
          failures.set(address, error);
          failed(address, error);
          if (isSettled) return;
          if (failures.size === addresses.length) {
            isSettled = true;
            settle({ kind: 'lost', failures });
          } else startNext();
        },
      );
    };
    if (addresses.length === 0) settle({ kind: 'lost', failures });
    else startNext();
  });
}
