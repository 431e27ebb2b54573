import { limits } from '../../base/index.ts';
import { type Path, PathFilter, rootPath } from '../../core/paths/index.ts';
import { isUndoable } from '../../core/undo/index.ts';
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
import type { PastChange } from '../../protocol/native/index.ts';
import { withReader } from './connection.ts';

/** A path that the user may not read looks like one without changes. */
export const readHistoryPage = (
  path: string,
  range: Partial<RevisionRange>,
  hidesExpiring: boolean,
): Promise<HistoryPage> =>
  withReader(async (client) => {
    const page = await readLatestChanges(
      client,
      path as Path,
      range,
      limits.webPastEvents,
      hidesExpiring ? isUndoable : undefined,
    ).catch(ignoreErrors('ERR_ACCESS_DENIED'));
    const from = range.min ?? 1;
    return (
      page ?? { entries: [], from, to: await client.revision(), isOldest: true, gapsThrough: 0 }
    );
  });

/** Returns the paths of the latest deletions that match a search, if they are still gone. It omits expiring files. */
export const findDeletedPaths = (text: string, signal: AbortSignal): Promise<string[]> =>
  withReader(async (client) => {
    const filter = new PathFilter(text);
    const isSelected = (record: PastChange): boolean => {
      signal.throwIfAborted();
      return record.kind === 'delete' && isUndoable(record) && filter.matches(record.path as Path);
    };
    const page = await readLatestChanges(
      client,
      rootPath,
      {},
      limits.webPastEvents,
      isSelected,
    ).catch(ignoreErrors('ERR_ACCESS_DENIED'));
    const paths = [...new Set(page?.entries.map(({ path }) => path))];
    const entries = await Promise.all(
      paths.map((path) => client.stat(path).catch(ignoreErrors('ERR_NOT_DIRECTORY'))),
    );
    return paths.filter((_, i) => !entries[i]);
  });

export const readChangeNotes = (path: string, range: RevisionRange): Promise<ChangesPage> =>
  withReader((client) => describeChanges(client, path as Path, range));

export const readChangeVersions = (path: string, revision: number) =>
  withReader((client) => readVersions(client, path, revision));

export const readChangeExpiry = (path: string, revision: number): Promise<ReplacedExpiry | null> =>
  withReader((client) => readReplacedExpiry(client, path, revision));
