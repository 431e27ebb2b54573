import { ClusterError } from '../../base/index.ts';
import type { Client, LogPlace } from '../../client/index.ts';
import { decodeEntry } from '../../protocol/index.ts';
import type { Workload } from './workload.ts';

/**
 * Reads the log feed in small batches from whichever node the client reaches, and skips entries
 * that were compacted.
 */
export async function copyLog({ chance, cluster, process }: Workload, client: Client) {
  const { copies } = cluster.checkers;
  let place: LogPlace = { epochId: '', index: 0, term: 0 };
  for (;;) {
    try {
      const bytesMax = 1 + chance.below(2000);
      const { outcome, entries, committed } = await client.admin.entries(place, {
        waitMs: 500,
        bytesMax,
      });
      if (outcome === 'entries') {
        const found = entries.map(decodeEntry);
        copies.take(place, found);
        const last = found.at(-1);
        if (last !== undefined) place = { epochId: '', index: last.index, term: last.term };
      } else if (outcome === 'diverged' && cluster.oldCopies.loss === null) copies.refused(place);
      else place = { epochId: '', ...committed };
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      await process.sleep(100);
    }
  }
}
