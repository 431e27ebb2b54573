// The files in the cluster that record which machine ran a program last, and how that ended.
import { decodeUtf8 } from '../../base/index.ts';
import { type Client, type Compare, put, when } from '../../client/index.ts';
import { type LastRun, parseLastRun } from '../run-state/index.ts';
import type { ClusterSnapshot } from './run-records.ts';

/** Returns the paths of a `--one` run. */
export const runPaths = (name: string) =>
  ({
    directory: `/run/${name}`,
    lock: `/run/${name}/lock`,
    /** The holder's problem, or only spaces. It ends with the lock. */
    status: `/run/${name}/status`,
    /** The holder's lease length in ms, for standbys whose account cannot see that lease. */
    length: `/run/${name}/length`,
    /** Rewritten at each start. Data that a release up to 0.6.0 last used is identified by its revision. */
    data: `/run/${name}/data`,
    /** The record of the last run. It is outdated if `data` was written later. */
    last: `/run/${name}/last`,
    /** The last start without `--keep` or `--save`. It is outdated if `data` was written later. */
    unkept: `/run/${name}/unkept`,
  }) as const;

type SnapshotOptions = {
  readonly name: string;
  /** Returns the comparison that holds while the lock with this token does. */
  readonly guard: (token: number) => Compare;
  /** Returns the human-readable content of `data`. */
  readonly describe: (run: LastRun) => string;
};

/** `last` and `status` are padded, because a cluster at its quota rejects writes that grow. */
const recordLength = 1024;
export const statusLength = 64;

const formatRecord = (run: LastRun): string => JSON.stringify(run).padEnd(recordLength);

const bounds = { timeoutMs: 5000 };

const isCurrent = (data: { revision: number } | null, record: { revision: number }): boolean =>
  data !== null && record.revision >= data.revision;

/** Returns the record of the last run if it has unsaved changes, and a function that gives them up. */
export async function readUnsavedRun(
  client: Client,
  name: string,
): Promise<{ readonly last: LastRun; readonly giveUp: () => Promise<boolean> } | null> {
  const paths = runPaths(name);
  const data = await client.get(paths.data, bounds);
  const record = await client.get(paths.last, bounds);
  const last = record && isCurrent(data, record) ? parseLastRun(decodeUtf8(record.body)) : null;
  if (data === null || record === null || last?.end !== 'unsaved') return null;
  // Standbys of every release treat an open run as that of a lost machine.
  const open = formatRecord({ ...last, version: last.version + 1, end: 'open' });
  const compares = [
    when.changed(paths.data, '=', data.revision),
    when.changed(paths.last, '=', record.revision),
  ];
  const giveUp = async (): Promise<boolean> =>
    (await client.transact({ compares, ifTrue: [put(paths.last, open)] }, bounds)).succeeded;
  return { last, giveUp };
}

export async function readRunFiles(
  client: Client,
  options: SnapshotOptions,
): Promise<ClusterSnapshot> {
  const paths = runPaths(options.name);
  const [{ lineage: ids }, queue, first, unkept] = await Promise.all([
    client.admin.members(bounds),
    client.walk(`${paths.lock}/*`, bounds).toArray(),
    client.get(paths.data, bounds),
    client.get(paths.unkept, bounds),
  ]);
  // Read second, so that a start in between does not make the record look outdated.
  const record = await client.get(paths.last, bounds);
  // The first record may have been written between the two reads.
  const data = first ?? (record && (await client.get(paths.data, bounds)));
  const lineage = `${ids?.clusterId ?? ''} ${ids?.epochId ?? ''}`;
  const isValid = record !== null && isCurrent(data, record);
  const last = isValid ? parseLastRun(decodeUtf8(record.body)) : null;
  const unchanged = (path: string, revision: number | undefined): Compare =>
    revision === undefined ? when.absent(path) : when.changed(path, '=', revision);
  return {
    lineage,
    // A restored backup can repeat a revision, but it also starts a new epoch.
    note: data && `${lineage} ${data.revision}`,
    last,
    ...(record !== null && data === null && { damage: 'discarded' }),
    ...(isValid && last === null && { damage: 'unreadable' }),
    waiters: queue.slice(1).map(({ body }) => decodeUtf8(body)),
    unkept:
      unkept && unkept.revision > ((data ?? record)?.revision ?? 0)
        ? decodeUtf8(unkept.body)
        : null,
    writeUnkept: (start, token) =>
      client.transact(
        { compares: [options.guard(token)], ifTrue: [put(paths.unkept, start)] },
        bounds,
      ),
    write: async (run, token) => {
      const compares = [
        unchanged(paths.data, data?.revision),
        unchanged(paths.last, record?.revision),
      ];
      const start = last?.id === run.id ? [] : [put(paths.data, options.describe(run))];
      const { succeeded } = await client.transact(
        {
          compares: token === null ? compares : [options.guard(token), ...compares],
          ifTrue: [...start, put(paths.last, formatRecord(run))],
        },
        bounds,
      );
      if (!succeeded)
        throw new Error(`the lock of ${options.name} was lost, or its record has changed`);
    },
  };
}
