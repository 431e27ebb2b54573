import { checkFunction, checkInteger, checkString } from './arguments.ts';
import type { Requests } from './requests.ts';
import { TreeDeletion, type TreeDeletionDeps } from './tree-deletion.ts';
import type { DeleteTreeOptions } from './types.ts';

/** Implements `Namespace.deleteTree`. `path` is absolute. */
export async function deleteTree(
  requests: Requests,
  path: string,
  { guard = -1, onProgress, ...options }: DeleteTreeOptions,
): Promise<number> {
  if (onProgress !== undefined) checkFunction(onProgress, 'onProgress option');
  const action = `Cannot delete ${checkString(path, 'path')}`;
  const deps: TreeDeletionDeps = {
    isFile: async (at) =>
      (await requests.read(action, { kind: 'stat', path: at }, options)).what === 'file',
    step: (request) => requests.ask(action, request, options),
    transact: (request) => requests.ask(action, request, options),
    walk: async (glob, after, limit) => {
      const listing = requests.listing<{ readonly path: string; readonly revision: number }>(
        { after: after ?? undefined, limit },
        (file) => file.path,
        async (part, freshness) => {
          const request = { kind: 'walk', glob, ...part } as const;
          const page = await requests.read(action, request, options, freshness);
          return { ...page, items: page.files.map(({ path, revision }) => ({ path, revision })) };
        },
      );
      const files = await listing.toArray();
      return { at: listing.at ?? 0, files };
    },
    onProgress,
  };
  const upTo = checkInteger(guard, 'guard') === -1 ? null : Math.max(0, guard);
  const deletion = new TreeDeletion(deps, path, upTo);
  await deletion.run();
  return deletion.deleted;
}
