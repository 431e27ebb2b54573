import { getErrorCode, limits } from '../../../base/index.ts';
import type { JobSource } from '../../../core/jobs/index.ts';
import type { CallOptions } from '../../common/index.ts';
import type { JobDeps } from '../types.ts';

/** Reads the files of jobs through a client. */
export function createJobSource(
  client: Pick<JobDeps['client'], 'list' | 'stat' | 'walk'>,
  options: CallOptions = {},
): JobSource {
  return {
    walk: async (glob, visit) => {
      for await (const file of client.walk(glob, options)) visit(file);
    },
    stat: async (path) => {
      const stat = await client.stat(path, options);
      if (stat?.kind === 'directory') return { count: stat.count };
      return stat && { writtenMs: stat.by?.time };
    },
    list: (directory, after, limit) =>
      Array.fromAsync(client.list(directory, { ...options, after, limit })).catch(
        (error: unknown) => {
          if (getErrorCode(error) !== 'ERR_NO_ENTRY') throw error;
          return [];
        },
      ),
    listingsMax: limits.queueClientListingsMax,
  };
}
