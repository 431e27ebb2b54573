import { mkdirSync } from 'node:fs';
import { ClusterError } from '../../../base/index.ts';
import type { Answers } from './choices.ts';
import { newestState } from './holders.ts';
import { readIdentity } from './identity.ts';
import type { Kept } from './kept.ts';
import { load } from './load.ts';
import {
  contentsOf,
  emptied,
  makeOwnFolder,
  moveAll,
  newFolder,
  readMark,
  removeContents,
  writeMark,
} from './own-files.ts';
import { applyPermissions, finalPermissions, permissionsWarning } from './permissions.ts';
import type { Place } from './saver.ts';
import { selectSave } from './select-save.ts';

const wrong = (message: string): ClusterError => new ClusterError('ERR_BAD_ARGUMENT', message);

const isCopy = (root: string): boolean => ['copy', 'copying'].includes(readMark(root)?.state ?? '');

/**
 * A copy of another run's kept directory (`-from`). It is loaded from the latest save and is never
 * saved.
 */
export class CopiedFolder implements Kept {
  readonly #place: Place;

  constructor(place: Place) {
    this.#place = place;
  }

  /**
   * Loads the latest save and resolves with a line for the log. Safe to retry. @throws
   * ERR_BAD_ARGUMENT if the operator must fix something.
   */
  async prepare(signal: AbortSignal, _isElsewhere: boolean, answers: Answers): Promise<string> {
    const { root, store } = this.#place;
    mkdirSync(root, { recursive: true });
    if (contentsOf(root).length > 0 && !isCopy(root)) {
      throw wrong(`"${root}" is not empty: -from needs a dedicated directory`);
    }
    const identity = await readIdentity(this.#place, null);
    if (identity === null) throw wrong(`${store.name} is not the store of a kept directory`);
    const { save, started } = await newestState(store);
    if (save === null) throw wrong(`${store.name} has no saves yet`);
    const { list, warning } = await selectSave(this.#place, save, answers);
    makeOwnFolder(root);
    await load(this.#place, list, emptied(newFolder(root)), signal);
    const mark = { store: identity.id, holder: started };
    writeMark(root, { ...mark, state: 'copying' });
    const permissions = finalPermissions(root, list);
    removeContents(root);
    applyPermissions(root, permissions);
    moveAll(newFolder(root), root);
    applyPermissions(root, permissions);
    writeMark(root, { ...mark, state: 'copy' });
    return `"${root}" is a copy of the save in ${store.name} from ${list.savedAt}${warning}${permissionsWarning(root, list)}`;
  }

  bears(): boolean {
    return false;
  }

  async start(): Promise<void> {
    // A copy is not recorded in the store.
  }

  /** Reuses the local copy. Returns false if there is no complete one. */
  resume(): boolean {
    return readMark(this.#place.root)?.state === 'copy';
  }
}
