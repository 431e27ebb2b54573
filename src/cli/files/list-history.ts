// Finds out who created the files below a directory, as far as the node's history reaches.
import { ClusterError, type WriteSource } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { readHistory } from '../retained-history.ts';
import { directoryPrefix } from './listing.ts';
import type { ListHistory, StoredLists } from './stored-lists.ts';

export async function readListHistory(
  client: Client,
  directory: string,
  lists: StoredLists,
): Promise<ListHistory> {
  const creators = new Map<number, WriteSource>();
  const formerFirstFiles = new Map<string, { created: number; deleted: number }>();
  try {
    const { changes } = await readHistory(client, `${directoryPrefix(directory)}**`, null, false);
    for await (const { kind, path, previous, revision, source } of changes) {
      for (const [list, name] of lists.findItems(path)) {
        if (previous === null && source) creators.set(revision, source);
        else if (previous !== null && kind !== 'set' && name === '0')
          formerFirstFiles.set(list, { created: previous.created, deleted: revision });
      }
    }
  } catch (error) {
    const isUnavailable = error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED';
    if (!isUnavailable) throw error;
  }
  return { creators, formerFirstFiles };
}
