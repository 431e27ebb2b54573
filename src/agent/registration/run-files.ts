// The files in the cluster that record which machine ran a program last, and how that ended.
import { decodeUtf8 } from '../../base/index.ts';
import { type Client, type Compare, put, when } from '../../client/index.ts';
import type { ClusterSnapshot } from '../run-loop/index.ts';
import { type LastRun, parseLastRun } from '../run-state/index.ts';

/** Returns the paths of a `--one` run. */
export const runPaths = (name: string) =>
  ({
    directory: `/run/${name}`,
    lock: `/run/${name}/lock`,
    /** The holder's problem, or an empty file. It ends with the lock. */
    status: `/run/${name}/status`,
    /** Rewritten at each start. Releases up to 0.6.0 compare its revision with the one they wrote. */
    data: `/run/${name}/data`,
    /** The record of the last run. It is outdated if `data` was written later. */
    last: `/run/${name}/last`,
  }) as const;

type SnapshotOptions = {
  readonly name: string;
  /** Returns the comparison that holds while the lock with this token does. */
  readonly guard: (token: number) => Compare;
  /** Returns the human-readable content of `data`. */
  readonly describe: (run: LastRun) => string;
};

const bounds = { timeoutMs: 5000 };

export async function readRunFiles(
  client: Client,
  options: SnapshotOptions,
): Promise<ClusterSnapshot> {
  const paths = runPaths(options.name);
  const [{ lineage: ids }, queue, data] = await Promise.all([
    client.members(bounds),
    client.walk(`${paths.lock}/*`, bounds).toArray(),
    client.get(paths.data, bounds),
  ]);
  // Read second, so that a start in between does not make the record look outdated.
  const record = await client.get(paths.last, bounds);
  const lineage = `${ids?.clusterId ?? ''} ${ids?.epochId ?? ''}`;
  const isValid = data !== null && record !== null && record.revision >= data.revision;
  const last = isValid ? parseLastRun(decodeUtf8(record.body)) : null;
  const unchanged = (path: string, revision: number | undefined): Compare =>
    revision === undefined ? when.absent(path) : when.changed(path, '=', revision);
  return {
    lineage,
    // A restored backup can repeat a revision, but it also starts a new epoch.
    note: data && `${lineage} ${data.revision}`,
    last,
    waiters: queue.slice(1).map(({ body }) => decodeUtf8(body)),
    write: async (run, token) => {
      const compares = [
        unchanged(paths.data, data?.revision),
        unchanged(paths.last, record?.revision),
      ];
      const start = last?.id === run.id ? [] : [put(paths.data, options.describe(run))];
      const { succeeded } = await client.transact(
        {
          compares: token === null ? compares : [options.guard(token), ...compares],
          ifTrue: [...start, put(paths.last, JSON.stringify(run))],
        },
        bounds,
      );
      if (!succeeded)
        throw new Error(`the lock of ${options.name} was lost, or its record has changed`);
    },
  };
}
