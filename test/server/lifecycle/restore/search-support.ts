import { BackupSearch } from '../../../../src/server/lifecycle/restore/auto-restore.ts';
import { idOf } from '../../../support/cluster.ts';
import { silentLogger } from '../../api/rpc/support/silent.ts';

let epochIds = 0;

/** Creates the backup search of an empty node. Calling it again with the same `id` is a restart. */
export function createSearch(
  { clock, backupStore },
  { id = 'N', address = 'a:1', connect = null, logger = silentLogger, ...options } = {},
  signal = new AbortController().signal,
) {
  const random = { bytes: (count) => new Uint8Array(count).fill(++epochIds) };
  const deps = {
    address,
    logger,
    options: { clusterName: 'prod', secrets: { rw: '' }, dataDirectory: 'data', ...options },
    env: { clock, connect, random, backup: { openStore: async () => backupStore } },
  };
  return new BackupSearch({ deps, nodeId: idOf(id), clockStore: { save: async () => {} } }, signal);
}
