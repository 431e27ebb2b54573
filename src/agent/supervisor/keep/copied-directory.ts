import { ClusterError } from '../../../base/index.ts';
import type { KeptData, LoadRequest, LoadResult } from '../../run-loop/index.ts';
import { readLatestState } from './holders.ts';
import { readIdentity } from './identity.ts';
import { loadSave } from './load.ts';
import {
  createKeptDirectory,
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
  readonly view: KeptData['view'];
  readonly #location: KeptLocation;

  constructor(location: KeptLocation) {
    this.view = { folder: location.root, store: location.store.name, isCopy: true };
    this.#location = location;
  }

  async load({ answers, signal }: Pick<LoadRequest, 'answers' | 'signal'>): Promise<LoadResult> {
    const { root, store } = this.#location;
    createKeptDirectory(root);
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
    const line = `"${root}" is a copy of the save in ${store.name} from ${manifest.savedAt}${warning}${permissionsWarning(root, manifest)}`;
    return { line };
  }

  /** Reuses the local copy. Returns false if there is no complete one. */
  resume(): boolean {
    return readMark(this.#location.root)?.state === 'copy';
  }

  // Neither the store nor the cluster tracks copies.
  readonly readCopy = (): null => null;
  readonly isIntact = (): boolean => true;
  readonly writeStarts = async (): Promise<void> => undefined;
  readonly readStoreIds = async (): Promise<readonly string[]> => [];
  readonly findEqualSave = async (): Promise<null> => null;
  readonly isBehindStore = async (): Promise<boolean> => false;
  readonly markUnchecked = async (): Promise<void> => undefined;
  readonly findNewerSave = async (): Promise<null> => null;
  readonly recordStart = async (): Promise<void> => undefined;
  readonly save = async (): Promise<null> => null;
  readonly verify = async (): Promise<null> => null;
}
