import { ClusterError, limits } from '../base/index.ts';
import { controlDirectory, parsePath, pathSyntaxHint } from '../core/paths/index.ts';
import type { WalkedFile } from './bodies.ts';
import type { Listing } from './listing.ts';
import { badPath, type PathPrefix } from './path-prefix.ts';
import { del, type Transaction } from './transaction.ts';
import type { CallOptions, FileStat, ListOptions } from './types.ts';

type DeleteTreeClient = {
  stat(path: string, options: CallOptions): Promise<FileStat | null>;
  walk(glob: string, options: ListOptions): Listing<WalkedFile>;
  transact(transaction: Transaction, options: CallOptions): Promise<unknown>;
};

/** Implements `Namespace.deleteTree`. */
export async function deleteTree(
  client: DeleteTreeClient,
  prefix: PathPrefix,
  path: string,
  options: CallOptions,
): Promise<number> {
  const isReserved = (at: string): boolean =>
    `${prefix.addToDirectory(at)}/`.startsWith(`${controlDirectory}/`);
  if (parsePath(path) === null) throw badPath(path, pathSyntaxHint);
  if (isReserved(path)) throw badPath(path, `the cluster manages ${controlDirectory}`);
  const isFile = path !== '/' && (await client.stat(path, options))?.kind === 'file';
  const glob = isFile ? path : `${path === '/' ? '' : path}/**`;
  const limit = limits.transactionOperationsMax;
  let deleted = 0;
  try {
    // Each batch is a new listing, so that the node need not retain the deleted files.
    for (let after: string | undefined; ; ) {
      const files = await client.walk(glob, { ...options, after, limit }).toArray();
      const ifTrue = files.filter((file) => !isReserved(file.path)).map((file) => del(file.path));
      if (ifTrue.length > 0) await client.transact({ ifTrue }, options);
      deleted += ifTrue.length;
      if (files.length < limit) return deleted;
      after = files.at(-1)?.path;
    }
  } catch (cause) {
    if (deleted === 0 || !(cause instanceof ClusterError)) throw cause;
    const message = `Cannot delete the rest of "${path}" after ${deleted} files: ${cause.message}`;
    throw new ClusterError(cause.code, message, { cause, effect: 'unknown' });
  }
}
