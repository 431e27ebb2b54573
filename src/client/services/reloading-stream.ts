import { limits } from '../../base/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { AtomicChanges } from '../data/index.ts';

/** The owner of a service table. See `TableReloads`. */
type TableOwner = { readonly hasIgnoredFiles: boolean; takeReload(): boolean };

/**
 * Yields the changes of `read`, and starts it again whenever the table needs another listing. `read`
 * must end only when its signal is aborted. The caller applies each change before it takes the next.
 */
export async function* streamWithReloads(
  read: (signal: AbortSignal) => AsyncIterable<AtomicChanges>,
  owner: TableOwner,
  clock: Clock,
  signal: AbortSignal,
): AsyncGenerator<AtomicChanges, undefined> {
  while (!signal.aborted) {
    const round = new AbortController();
    forwardAbort(round, signal);
    // Room also appears without an event, when a deleted instance stops being a fallback.
    const endOnRoom = async (): Promise<void> => {
      while (!round.signal.aborted && !owner.takeReload())
        await pause(clock, limits.serviceRoomCheckMs, round.signal);
      round.abort();
    };
    let isPolling = false;
    try {
      for await (const changes of read(round.signal)) {
        yield changes;
        if (isPolling || !owner.hasIgnoredFiles) continue;
        isPolling = true;
        void endOnRoom();
      }
    } finally {
      round.abort();
    }
  }
}
