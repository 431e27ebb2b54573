// Finds out who created the files below a directory, as far as the node's history reaches.
import { type ChangeTag, ClusterError } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { readHistory } from '../retained-history.ts';
import { directoryPrefix } from './listing.ts';
import type { Creators, StoredLists } from './stored-lists.ts';

export async function readListCreators(
  client: Client,
  directory: string,
  lists: StoredLists,
): Promise<Creators> {
  const creators = new Map<number, ChangeTag>();
  try {
    const { changes } = await readHistory(client, `${directoryPrefix(directory)}**`, null, false);
    for await (const { path, previous, revision, source } of changes)
      if (previous === null && source && lists.findItems(path).length > 0)
        creators.set(revision, source.tag);
  } catch (error) {
    const isUnavailable =
      error instanceof ClusterError &&
      (error.code === 'ERR_UNKNOWN_VERB' || error.code === 'ERR_ACCESS_DENIED');
    if (!isUnavailable) throw error;
  }
  return creators;
}
