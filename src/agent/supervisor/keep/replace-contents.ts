import { ClusterError } from '../../../base/index.ts';
import { loadSave } from './load.ts';
import {
  type DirectoryMark,
  findMountPoint,
  listContents,
  recreateEmpty,
  removeContents,
  removeTree,
  replacedDirectory,
  stagingDirectory,
  swapContents,
} from './metadata.ts';
import { finalPermissions, permissionsWarning } from './permissions.ts';
import { classifyContents, prepareReplacedDirectory } from './replaced.ts';
import { type SaveRecord, writeSaveRecord } from './save-record.ts';
import type { KeptLocation } from './saver.ts';
import type { SelectedSave } from './select-save.ts';

type Marks = {
  readonly mark: Omit<DirectoryMark, 'state'>;
  /** The mark of the contents that are replaced, or `null` if they do not belong to this store. */
  readonly previous: DirectoryMark | null;
};

/** Replaces the directory's contents with a save. Returns its record, and a line for the log. */
export async function replaceContents(
  location: KeptLocation,
  { fallback, manifest, name, warning }: SelectedSave,
  { mark, previous }: Marks,
  signal: AbortSignal,
): Promise<{ readonly line: string; readonly record: SaveRecord }> {
  const { excludedPaths, root, store } = location;
  const mount = findMountPoint(root);
  if (mount !== null) {
    const advice = 'mount it elsewhere and link to it';
    const message = `cannot replace "${root}" because "${mount}" is a mount point: ${advice}`;
    throw new ClusterError('ERR_BAD_ARGUMENT', message);
  }
  const directory = recreateEmpty(stagingDirectory(root));
  const known = await loadSave(location, manifest, directory, signal).catch((error: unknown) => {
    // Free the space again, in case the disk is too small.
    removeTree(directory);
    throw error;
  });
  const kind =
    previous === null ? 'foreign' : await classifyContents(root, excludedPaths, previous);
  signal.throwIfAborted();
  const asOf = new Date().toISOString();
  const record: SaveRecord = {
    name,
    isConsistent: manifest.isConsistent,
    isFinal: manifest.isFinal,
    asOf,
    root: manifest.root,
    known,
    fallback,
  };
  await writeSaveRecord(root, record);
  signal.throwIfAborted();
  const permissions = finalPermissions(root, manifest);
  if (previous?.state === 'loaded' && kind === 'saved') removeContents(root);
  const isReplacing = listContents(root).length > 0;
  const olderNote = isReplacing ? prepareReplacedDirectory(root, kind) : '';
  swapContents(root, { ...mark, state: 'leaving', permissions });
  const unsavedNote = kind === 'unsaved' ? ', which have unsaved changes,' : '';
  const replacedNote = isReplacing
    ? `; its previous contents${unsavedNote} are in "${replacedDirectory(root)}"${olderNote}`
    : '';
  const line = `"${root}" was loaded from ${store.name}${replacedNote}${warning}${permissionsWarning(root, manifest)}`;
  return { line, record };
}
