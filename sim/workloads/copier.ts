import { ClusterError } from '../../src/base/index.ts';
import type { Client, LogPlace } from '../../src/client/index.ts';
import { decodeEntry } from '../../src/protocol/index.ts';
import type { Workload } from './workload.ts';

/**
 * Reads the log feed in small batches from whichever node the client reaches, and skips entries
 * that were compacted.
 */
export async function copyLog({ prng, cluster, process }: Workload, client: Client) {
  const { feedChecker } = cluster.checkers;
  let position: LogPlace = { epochId: '', index: 0, term: 0 };
  for (;;) {
    try {
      const bytesMax = 1 + prng.below(2000);
      const { outcome, entries, committed } = await client.admin.entries(position, {
        waitMs: 500,
        bytesMax,
      });
      if (outcome === 'entries') {
        const decoded = entries.map(decodeEntry);
        feedChecker.recordServed(position, decoded);
        const last = decoded.at(-1);
        if (last !== undefined) position = { epochId: '', index: last.index, term: last.term };
      } else if (outcome === 'diverged' && cluster.rollbackChecker.permanentLossReason === null)
        feedChecker.failOnRejectedPosition(position);
      else position = { epochId: '', ...committed };
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      await process.sleep(100);
    }
  }
}
