import { RequestError } from './api.ts';
import type * as operations from './client/operations.ts';

export type Operations = typeof operations;

export const scriptsError = 'The page cannot load its scripts from the node; reload it';

let loaded: Operations | null = null;

/** Loads the client library and the operations on first use, so that they do not delay the tree. */
export async function loadOperations(): Promise<Operations> {
  try {
    loaded ??= await import('./client/operations.ts');
  } catch {
    throw new RequestError('rejected', scriptsError);
  }
  return loaded;
}

/** Call when the stream has reconnected, because the cluster or the user's permissions may have changed. */
export const resetOperations = (): void => loaded?.resetReader();

/** Returns a file's bodies before and after the change at a revision. */
export const readChange = async ({
  path,
  revision,
}: {
  readonly path: string;
  readonly revision: number;
}) => (await loadOperations()).readChangeVersions(path, revision);
