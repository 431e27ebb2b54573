// A damaged value fails the whole page of a walk, and the error does not name its file.
import { ClusterError, type LeaseId, limits, must, type Revision, utf8 } from '../../base/index.ts';
import { type Client, WalkedFile } from '../../client/index.ts';
import { compileGlob, type Glob, joinPath, type Path, rootPath } from '../../core/paths/index.ts';

/** A file whose value the node cannot read. Its body is a placeholder to display, and never to write. */
export class DamagedFile extends WalkedFile {}

type Search = { readonly client: Client; readonly glob: Glob; readonly revision: number };

/** Like `client.walk`, but passes a `DamagedFile` for each damaged value. Returns the walk's revision. */
export async function walkPastDamage(
  client: Client,
  glob: string,
  visit: (file: WalkedFile) => void,
  at?: number,
): Promise<number> {
  let revision = at;
  let after: string | undefined;
  // After an error, the limit halves until the next file is known to be the damaged one.
  let limit: number | undefined;
  for (;;) {
    const listing = client.walk(glob, {
      after,
      limit,
      ...(revision !== undefined && { revision }),
    });
    try {
      let count = 0;
      for await (const file of listing) {
        visit(file);
        after = file.path;
        count++;
      }
      if (count !== limit) return must(listing.at, 'a finished walk has a revision');
    } catch (error) {
      if (!(error instanceof ClusterError && error.code === 'ERR_DISK_CORRUPT')) throw error;
      revision ??= listing.at ?? (await client.revision());
      if (limit === 1) {
        const search = { client, glob: must(compileGlob(glob), 'the glob is valid'), revision };
        const file = await findNextFile(search, rootPath, after);
        if (file === null) throw error;
        visit(file);
        after = file.path;
      }
      limit = limit === 1 ? undefined : Math.ceil((limit ?? limits.pageEntriesMax) / 2);
    }
  }
}

/** Returns the first match in `directory` that follows the path `after`, without reading any value. */
async function findNextFile(
  search: Search,
  directory: Path,
  after?: string,
): Promise<DamagedFile | null> {
  const { client, glob, revision } = search;
  const [start, deeper] = after?.slice(directory.length).match(/[^/]+/g) ?? [];
  if (start !== undefined && deeper !== undefined) {
    const file = await findNextFile(search, joinPath(directory, start), after);
    if (file !== null) return file;
  }
  for await (const name of client.list(directory, { revision, after: start })) {
    const path = joinPath(directory, name);
    if (!glob.matches(path) && !glob.mayStartWith(`${path}/`)) continue;
    const stat = await client.stat(path, { revision });
    if (stat?.kind === 'file' && glob.matches(path)) {
      return new DamagedFile({
        path,
        body: utf8('(unreadable)'),
        revision: stat.revision as Revision,
        created: stat.created as Revision,
        lease: stat.lease as LeaseId,
        by: stat.by ?? null,
      });
    }
    const file = stat?.kind === 'directory' ? await findNextFile(search, path) : null;
    if (file !== null) return file;
  }
  return null;
}
