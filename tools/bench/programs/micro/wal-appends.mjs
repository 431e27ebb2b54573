// Benchmarks durable appends of 300-byte entries to the write-ahead log on a real disk, in batches
// of 1 and 64.
import { join } from 'node:path';
import { loadModule } from '../../load-module.mjs';
import { entryOf, node } from '../entries.mjs';

const { openDisk } = await loadModule('io/system');
const { openWal } = await loadModule('server/wal');

const quiet = { error: console.error, info: () => {}, debug: () => {}, child: () => quiet };
const lineage = { clusterId: 'C'.repeat(16), epoch: 1, epochId: '' };
const body = new Uint8Array(256);

export async function walAppends(folder, measure) {
  for (const batchSize of [1, 64]) {
    const disk = await openDisk(join(folder, `wal-${batchSize}`));
    const wal = await openWal({ disk, logger: quiet });
    await wal.initialiseDirectory({ nodeId: node, lineage, clusterName: 'local' });
    await wal.recover();
    let index = 1;
    const append = async () => {
      const entries = Array.from({ length: batchSize }, () => {
        const path = `/bench/k${index}`;
        return entryOf(index++, { kind: 'set', path, body, guard: -1 }).entry;
      });
      await wal.log.save({
        ...{ snapshot: null, hardState: null, truncateFrom: null, entries },
        lastPosition: { index: index - 1, term: 1 },
      });
    };
    // The term must be saved before any entry of that term.
    await wal.log.save({
      ...{ snapshot: null, hardState: { term: 1, votedFor: node }, truncateFrom: null },
      ...{ entries: [], lastPosition: { index: 0, term: 0 } },
    });
    await measure(`walAppendOf${batchSize}`, 1, append);
    await wal.stop();
  }
}
