import { ClusterError, utf8 } from '../src/base/index.ts';
import type { Client } from '../src/client/index.ts';
import type { SimProcess } from './process.ts';

/** Retries a write until it is acknowledged or `done` returns true. */
export async function writeUntilAcknowledged(
  client: Client,
  process: SimProcess,
  done: () => boolean,
): Promise<void> {
  for (let n = 0; !done(); n++) {
    try {
      await client.set('/alive', utf8(`alive ${n}`), { timeoutMs: 1500 });
      return;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      await process.sleep(50);
    }
  }
}
