// Finds the commands that wrote the items of stored lists, as far as the node's history reaches.
import { type ChangeTag, ClusterError } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { readHistory } from '../retained-history.ts';
import { directoryPrefix } from './listing.ts';
import type { DeletedFile, ListHistory, StoredLists } from './stored-lists.ts';

export async function readListHistory(
  client: Client,
  directory: string,
  lists: StoredLists,
): Promise<ListHistory> {
  const creatorByRevision = new Map<number, ChangeTag>();
  const idsByItemPath = new Map<string, Set<ChangeTag>>();
  const deletedFilesByList = new Map<string, DeletedFile[]>();
  try {
    const { changes } = await readHistory(client, `${directoryPrefix(directory)}**`, null, false);
    for await (const { kind, path, previous, revision, source } of changes) {
      for (const [list, name] of lists.findItems(path)) {
        const item = `${list}/${name}`;
        if (kind !== 'set' && previous !== null && name === '0') {
          const files = deletedFilesByList.get(list) ?? [];
          files.push({ created: previous.created, deleted: revision });
          deletedFilesByList.set(list, files);
        } else if (kind === 'set' && previous === null && source) {
          creatorByRevision.set(revision, source.tag);
          // A number stands for a connection, which may write unrelated files for days.
          if (typeof source.tag === 'string')
            idsByItemPath.set(item, (idsByItemPath.get(item) ?? new Set()).add(source.tag));
        }
      }
    }
  } catch (error) {
    const isUnavailable =
      error instanceof ClusterError &&
      (error.code === 'ERR_UNKNOWN_VERB' || error.code === 'ERR_ACCESS_DENIED');
    if (!isUnavailable) throw error;
  }
  return { creatorByRevision, deletedFilesByList, idsByItemPath };
}
