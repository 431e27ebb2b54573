// Finds the commands that wrote the items of stored lists, as far as the node's history reaches.
import { ClusterError } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { readHistory } from '../retained-history.ts';
import { directoryPrefix } from './listing.ts';
import type { ListHistory, StoredLists } from './stored-lists.ts';

export async function readListHistory(
  client: Client,
  directory: string,
  lists: StoredLists,
): Promise<ListHistory> {
  const creatorByRevision = new Map<number, string>();
  const idsByItemPath = new Map<string, Set<string>>();
  try {
    const { changes } = await readHistory(client, `${directoryPrefix(directory)}**`, null, false);
    for await (const { kind, path, previous, revision, source } of changes) {
      // A number stands for a connection, which may write unrelated files for days.
      if (kind !== 'set' || previous !== null || typeof source?.tag !== 'string') continue;
      for (const [list, name] of lists.findItems(path)) {
        const item = `${list}/${name}`;
        creatorByRevision.set(revision, source.tag);
        idsByItemPath.set(item, (idsByItemPath.get(item) ?? new Set()).add(source.tag));
      }
    }
  } catch (error) {
    const isUnavailable =
      error instanceof ClusterError &&
      (error.code === 'ERR_UNKNOWN_VERB' || error.code === 'ERR_ACCESS_DENIED');
    if (!isUnavailable) throw error;
  }
  return { creatorByRevision, idsByItemPath };
}
