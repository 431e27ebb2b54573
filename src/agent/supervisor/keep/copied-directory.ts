import { ClusterError } from '../../../base/index.ts';
import { createDirectories } from '../../../io/directories/index.ts';
import type { OperatorAnswers } from './choices.ts';
import { readLatestState } from './holders.ts';
import { readIdentity } from './identity.ts';
import type { KeptData } from './kept-data.ts';
import { loadSave } from './load.ts';
import {
  createMetadataDirectory,
  listContents,
  moveAll,
  readMark,
  recreateEmpty,
  removeContents,
  stagingDirectory,
  writeMark,
} from './metadata.ts';
import { applyPermissions, finalPermissions, permissionsWarning } from './permissions.ts';
import type { KeptLocation } from './saver.ts';
import { selectSave } from './select-save.ts';

const badArgument = (message: string): ClusterError =>
  new ClusterError('ERR_BAD_ARGUMENT', message);

const isCopy = (root: string): boolean => ['copy', 'copying'].includes(readMark(root)?.state ?? '');

/**
 * A copy of a directory that another program saves with `--keep`, requested with `--from`. It is
 * loaded from the latest save in the backup store and is never saved back.
 */
export class CopiedDirectory implements KeptData {
  readonly #location: KeptLocation;

  constructor(location: KeptLocation) {
    this.#location = location;
  }

  /**
   * Loads the latest save and resolves with a line for the log. Safe to retry. @throws
   * ERR_BAD_ARGUMENT if the operator must fix something.
   */
  async prepare(
    signal: AbortSignal,
    _lastRanElsewhere: boolean,
    answers: OperatorAnswers,
  ): Promise<string> {
    const { root, store } = this.#location;
    createDirectories(root);
    if (listContents(root).length > 0 && !isCopy(root)) {
      throw badArgument(`"${root}" is not empty: --from needs a dedicated directory`);
    }
    const identity = await readIdentity(this.#location, null);
    if (identity === null) throw badArgument(`${store.name} is not the store of a kept directory`);
    const { save, latestHolder } = await readLatestState(store);
    if (save === null) throw badArgument(`${store.name} has no saves yet`);
    const { manifest, warning } = await selectSave(this.#location, save, answers);
    createMetadataDirectory(root);
    await loadSave(this.#location, manifest, recreateEmpty(stagingDirectory(root)), signal);
    const mark = { store: identity.id, holder: latestHolder };
    writeMark(root, { ...mark, state: 'copying' });
    const permissions = finalPermissions(root, manifest);
    removeContents(root);
    applyPermissions(root, permissions);
    moveAll(stagingDirectory(root), root);
    applyPermissions(root, permissions);
    writeMark(root, { ...mark, state: 'copy' });
    return `"${root}" is a copy of the save in ${store.name} from ${manifest.savedAt}${warning}${permissionsWarning(root, manifest)}`;
  }

  matchesStartRecord(): boolean {
    return false;
  }

  async recordStart(): Promise<void> {
    // Nothing to do: the backup store does not track copies.
  }

  /** Reuses the local copy. Returns false if there is no complete one. */
  tryResume(): boolean {
    return readMark(this.#location.root)?.state === 'copy';
  }
}
