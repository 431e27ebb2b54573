import { limits } from '../../base/index.ts';
import type { Path } from '../../core/paths/index.ts';
import { type ChangesPage, describeChanges } from '../../operations/history/changes.ts';
import {
  type HistoryPage,
  type RevisionRange,
  readLatestChanges,
  readVersions,
} from '../../operations/history/pages.ts';
import { withReader } from './connection.ts';

export const readHistoryPage = (
  path: string,
  range: Partial<RevisionRange>,
): Promise<HistoryPage> =>
  withReader((client) => readLatestChanges(client, path as Path, range, limits.webPastEvents));

export const readChangeNotes = (path: string, range: RevisionRange): Promise<ChangesPage> =>
  withReader((client) => describeChanges(client, path as Path, range));

export const readChangeVersions = (path: string, revision: number) =>
  withReader((client) => readVersions(client, path, revision));
