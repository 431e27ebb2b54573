import type { Client } from '../../client/index.ts';
import { ignoreErrors } from '../../operations/errors.ts';
import type { Report, ReportQuery } from '../reports/types.ts';

/** What a report is read from. */
export type ReportSource = {
  readonly client: Client;
  /** True unless the user is an operator, from whom nothing is hidden. */
  readonly isRestricted: boolean;
  /** Returns the directories outside /lock that contain locks. */
  readonly listLockDirectories: () => Promise<readonly string[]>;
};

/** Reads one report again and again. It retains what it has read, so that a search or a further page needs no request. */
export type ReportReader = (query: ReportQuery) => Promise<Report>;

/** Returns a function that calls `read` again only if the tree has changed. */
export function cacheByRevision<T>(
  client: Client,
  read: (revision: number) => Promise<T>,
): () => Promise<T> {
  let cached: { readonly revision: number; readonly value: T } | null = null;
  return async () => {
    const revision = await client.revision();
    if (cached?.revision !== revision) cached = { revision, value: await read(revision) };
    return cached.value;
  };
}

export const ignoreDenial = ignoreErrors('ERR_ACCESS_DENIED');

/** Returns a function that calls `read` again only after ten times as long as the previous call took. */
export function cacheByCost<T>(read: () => Promise<T>): () => Promise<T> {
  let cached: { readonly untilMs: number; readonly value: T } | null = null;
  return async () => {
    const startMs = performance.now();
    if (cached === null || startMs >= cached.untilMs) {
      const value = await read();
      cached = { value, untilMs: startMs + 10 * (performance.now() - startMs) };
    }
    return cached.value;
  };
}
