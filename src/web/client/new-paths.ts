import { ancestorPaths } from '../paths.ts';
import { withReader } from './connection.ts';

/** Returns the ancestor of `path` that is a readable file, or `null`. */
export const findFileAbove = (path: string): Promise<string | null> =>
  withReader(async (client) => {
    const ancestors = ancestorPaths(path).slice(1);
    // An account may write below a directory that it may not read. The write reports any other failure.
    const files = await Promise.all(ancestors.map((each) => client.get(each).catch(() => null)));
    return ancestors.find((_, i) => files[i] !== null) ?? null;
  });
