import { ClusterError } from '../../src/base/index.ts';
import { keptDirectory } from '../checkers/kept-writes.ts';
import type { SimCluster } from '../cluster.ts';
import { SimProcess } from '../process.ts';

const pauseMs = 150;

/** Creates the files that the rule `keptWrites` follows, until the faults stop. */
export async function writeKeptFiles(cluster: SimCluster): Promise<void> {
  const process = new SimProcess(cluster.world);
  const client = cluster.createClient(process, 'keeper');
  for (let n = 0; !cluster.haveFaultsStopped; n++) {
    const path = `${keptDirectory}/${n}`;
    try {
      await client.set(path, '', { timeoutMs: 1500 });
      cluster.keptWritesChecker.onAcknowledged(path);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
    }
    await process.sleep(pauseMs);
  }
}
