// A path such as `/tenants/${id}` selects far too much if the variable is empty, but the trailing slash
// may also be deliberate. Such a deletion therefore runs only if `doozer undo` can reverse it.
import { formatShellCommand } from '../../base/index.ts';
import type { NodeHealth } from '../../protocol/native/index.ts';

/** A number of files, and at least the size of their events in the history. */
export type ChangeSize = { readonly files: number; readonly bytes: number };

/** Returns the reason for which a change could not be undone, or `null` if it could. */
export async function findUndoObstacle(
  { backup, historyCapacity }: NodeHealth,
  measure: () => Promise<ChangeSize>,
): Promise<string | null> {
  // A store that hangs leaves the state unchanged.
  if (backup?.trouble === null && ['copying', 'standby'].includes(backup.state)) return null;
  const noBackup = `there is no ${backup === null ? '' : 'working '}backup`;
  if (!historyCapacity || historyCapacity.changes === 0)
    return `the history expires too soon, and ${noBackup}`;
  const { bytes, files } = await measure();
  const { bytes: bytesMax, changes: filesMax } = historyCapacity;
  if (filesMax !== null && files >= filesMax)
    return `it changes ${files} files, the history holds ${filesMax} revisions, and ${noBackup}`;
  if (bytes > bytesMax)
    return `it needs ${bytes} bytes of history, the node retains ${bytesMax}, and ${noBackup}`;
  return null;
}

/** Part of every warning about such a deletion. */
export const leasedFilesCaveat = 'an undo does not restore files with a lease';

/** Returns the command that undoes a deletion at `path`. Without an id, it restores the files of `revision`. */
export function formatUndoCommand(path: string, changeId: string | null, revision: number): string {
  const target =
    changeId === null ? ['--to', `doozer:${revision}`, '--deleted'] : ['--change', changeId];
  return formatShellCommand(['doozer', 'undo', path, ...target]);
}
