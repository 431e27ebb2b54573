import { limits } from '../../base/index.ts';
import type { Path } from '../../core/paths/index.ts';
import { ignoreErrors } from '../../operations/errors.ts';
import { type ChangesPage, describeChanges } from '../../operations/history/changes.ts';
import {
  type HistoryPage,
  type ReplacedExpiry,
  type RevisionRange,
  readLatestChanges,
  readReplacedExpiry,
  readVersions,
} from '../../operations/history/pages.ts';
import { withReader } from './connection.ts';

/** A path that the user may not read looks like one without changes. */
export const readHistoryPage = (
  path: string,
  range: Partial<RevisionRange>,
): Promise<HistoryPage> =>
  withReader(async (client) => {
    const page = await readLatestChanges(client, path as Path, range, limits.webPastEvents).catch(
      ignoreErrors('ERR_ACCESS_DENIED'),
    );
    const from = range.min ?? 1;
    return (
      page ?? { entries: [], from, to: await client.revision(), isOldest: true, gapsThrough: 0 }
    );
  });

export const readChangeNotes = (path: string, range: RevisionRange): Promise<ChangesPage> =>
  withReader((client) => describeChanges(client, path as Path, range));

export const readChangeVersions = (path: string, revision: number) =>
  withReader((client) => readVersions(client, path, revision));

export const readChangeExpiry = (path: string, revision: number): Promise<ReplacedExpiry | null> =>
  withReader((client) => readReplacedExpiry(client, path, revision));
