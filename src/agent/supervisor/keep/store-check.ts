// Checks that a store is the one that a directory was saved to. An unmounted mount point and an
// emptied bucket both accept writes, so a successful upload alone does not mean that the data is
// saved.
import { ClusterError } from '../../../base/index.ts';
import {
  ChoiceNeeded,
  isBehind,
  type LastRun,
  type OperatorAnswers,
  type Question,
  StoreEmpty,
} from '../../run-state/index.ts';
import { latestAttempt, readAttempts } from './attempts.ts';
import { hasLaterClaim, isReplaced, readLatestState, restoreHolder } from './holders.ts';
import { createIdentity, type KeptStoreIdentity, readIdentity } from './identity.ts';
import { readSaveManifest } from './load.ts';
import {
  type DirectoryMark,
  listContents,
  readFormerStores,
  readMark,
  writeMarkAsync,
} from './metadata.ts';
import { parseSaveNumber, saveName } from './names.ts';
import { readSaveRecord, referencedPacks, type SaveRecord } from './save-record.ts';
import type { KeptLocation } from './saver.ts';
import { listPacks } from './verify.ts';

export type StoreState = {
  readonly id: string;
  /** The sequence number of the machine that last took over the directory, or 0 if none has. */
  readonly latestHolder: number;
  /** The save to continue from, or `null` if the local contents become the first save. */
  readonly baseSave: string | null;
  /**
   * True if the directory's local metadata refers to this store, and the operator has not chosen to
   * override the store's contents.
   */
  readonly matchesLocalMetadata: boolean;
  /** True if the directory is that of the latest holder, and has all of its saves. */
  readonly isNewest: boolean;
};

type InspectOptions = {
  readonly mark: DirectoryMark | null;
  /** The cluster says that another machine ran the program last. */
  readonly lastRanElsewhere: boolean;
  /** The program ran on this machine without keeping the directory. */
  readonly isNewOption: boolean;
  readonly last: LastRun | null;
  readonly answers: OperatorAnswers;
};

/**
 * Inspects the store before the program starts, and initializes it if it is new.
 *
 * @throws ChoiceNeeded if the store has lost data.
 */
export async function inspectStore(
  location: KeptLocation,
  run: string,
  start: InspectOptions,
): Promise<StoreState> {
  const { root, store } = location;
  const { answers, last, lastRanElsewhere } = start;
  const mark = start.mark?.state === 'copy' || start.mark?.state === 'copying' ? null : start.mark;
  // A different address means that the operator switched stores on purpose.
  const expected = mark !== null && (mark.address ?? store.name) === store.name ? mark : null;
  let identity = await readIdentity(location, run);
  const { save: baseSave, latestHolder } = await readLatestState(store);
  if (baseSave === null && lastRanElsewhere && !(await hasLaterClaim(store, latestHolder))) {
    const advice = `mount it or correct its address, or start ${run} on ${last?.host ?? 'that machine'}`;
    throw new Error(`${store.name} is empty, though another machine ran ${run} last; ${advice}`);
  }
  if (identity === null && baseSave === null && expected !== null) {
    emptyStore(location, expected).getChoiceOrThrow(answers);
    const { id } = await createIdentity(location, run, { replaces: expected.store });
    return { id, latestHolder, baseSave, matchesLocalMetadata: false, isNewest: false };
  }
  if (identity === null) {
    // A bucket's expiry rule deletes the store's identity object first, so verify the encryption
    // key by reading a save instead.
    if (baseSave !== null) await readSaveManifest(location, baseSave);
    const isSame = mark !== null && (await hasPackOf(location, readSaveRecord(root)));
    identity = await createIdentity(location, run, isSame ? { id: mark.store } : {});
  }
  const { id, replaces } = identity;
  const matchesLocalMetadata = mark?.store === id;
  const attempts =
    matchesLocalMetadata && mark.holder === latestHolder ? readAttempts(root, mark) : null;
  const own = attempts && latestAttempt(attempts, latestHolder);
  const isOutdated = own !== null && baseSave !== null && isBehind(own, parseSaveNumber(baseSave));
  const isNewest = own !== null && latestHolder > 0 && !isOutdated;
  const available = isNewest ? saveName(own.holder, own.count) : (baseSave ?? '');
  const saves = last?.saves ?? {};
  const hasOtherSaves = baseSave !== null && isOtherStore(saves, identity);
  const isReturning =
    baseSave !== null && !matchesLocalMetadata && readFormerStores(root).includes(id);
  let problem: string | null = null;
  if (matchesLocalMetadata && mark.state === 'held' && mark.holder > latestHolder) {
    problem = `${store.name} has lost the latest saves of "${root}"`;
  } else if (
    baseSave === null &&
    latestHolder > 0 &&
    !(matchesLocalMetadata && mark.holder === latestHolder)
  ) {
    problem = `${store.name} was in use, but all its saves are gone`;
  } else if (
    expected &&
    !matchesLocalMetadata &&
    replaces !== expected.store &&
    listContents(root).length > 0
  ) {
    problem = replacedText(location);
  } else if (isOutdated && attempts?.isUnchecked === true) {
    problem = divergedText(location);
  } else if (available < (saves[id] ?? '')) {
    problem = `${store.name} has lost the latest saves, which ${last?.host} made`;
  } else if (hasOtherSaves && lastRanElsewhere && !isNewest) {
    problem = `${last?.host} ran the program last, but did not save to ${store.name}; compare the --keep options`;
  } else if (mark?.state === 'held' && (isReturning || (hasOtherSaves && mark.store in saves))) {
    problem = `"${root}" was last saved to ${mark.address ?? 'another store'}, and ${store.name} has other saves`;
  } else if (start.isNewOption && baseSave !== null && !isNewest && mayLoseChanges(root, last)) {
    problem = `${run} has run here without keeping "${root}", so the saves in ${store.name} may be older than its data`;
  }
  if (problem === null) return { id, latestHolder, baseSave, matchesLocalMetadata, isNewest };
  if (lastRanElsewhere && last !== null)
    problem += `; start ${run} on ${last.host}, and choose here only if that machine is lost`;
  const options = await listChoices(location, baseSave);
  const question = { id: `differs ${root} ${id}`, options };
  const choice = new ChoiceNeeded(problem, question).getChoiceOrThrow(answers);
  return {
    id,
    latestHolder,
    baseSave: choice === 'local' ? null : baseSave,
    matchesLocalMetadata: false,
    isNewest: false,
  };
}

/** An empty directory has nothing to lose, but the one that it succeeds may have unsaved changes. */
const mayLoseChanges = (root: string, last: LastRun | null): boolean =>
  listContents(root).length > 0 || (last !== null && last.end !== 'final');

/** The times let the operator pick the newer data. An empty directory never replaces a save. */
async function listChoices(
  location: KeptLocation,
  baseSave: string | null,
): Promise<Question['options']> {
  const { root } = location;
  const { choice, effect } = useLocal(location);
  const asOf = readSaveRecord(root)?.asOf;
  const local = { choice, effect: asOf ? `${effect} (they are from ${asOf} or later)` : effect };
  if (baseSave === null) return [local];
  // A damaged save must not hide the choice that replaces it.
  const manifest = await readSaveManifest(location, baseSave).catch(() => null);
  const from = manifest ? ` from ${manifest.savedAt}` : '';
  const load = `load the store's data${from} and move the contents of "${root}" aside`;
  return [...(listContents(root).length > 0 ? [local] : []), { choice: 'store', effect: load }];
}

function isOtherStore(saves: LastRun['saves'], { id, replaces = id }: KeptStoreIdentity): boolean {
  const ids = Object.keys(saves);
  return ids.length > 0 && !ids.includes(id) && !ids.includes(replaces);
}

type ConfirmOptions = {
  readonly mark: DirectoryMark;
  readonly latestSave: SaveRecord | null;
  /**
   * True if this process has already verified that the store records this machine as the
   * directory's current owner.
   */
  readonly wasConfirmed: boolean;
  readonly answers: OperatorAnswers;
};

/**
 * Verifies the backup store before a save, and restores its identity and ownership objects if they
 * are missing. Returns the store's identity if the operator chose to reinitialise the store from
 * this directory.
 * @throws ChoiceNeeded if it is a different store, ERR_SUPERSEDED if another machine took over.
 */
export async function confirmStore(
  location: KeptLocation,
  run: string,
  { answers, mark, latestSave, wasConfirmed }: ConfirmOptions,
): Promise<KeptStoreIdentity | null> {
  const { root, store } = location;
  const identity = await readIdentity(location, run);
  if (identity === null) {
    const canRefill = location.isBucket === true && wasConfirmed;
    if (!canRefill && !(await hasPackOf(location, latestSave))) {
      emptyStore(location, mark).getChoiceOrThrow(answers);
      return createIdentity(location, run, { replaces: mark.store });
    }
  } else if (identity.id !== mark.store) {
    const question = { id: `differs ${root} ${identity.id}`, options: [useLocal(location)] };
    // An earlier attempt to act on the operator's choice may have failed after creating the identity.
    const isChosen =
      identity.replaces === mark.store && emptyStore(location, mark).question.id in answers;
    if (!isChosen) new ChoiceNeeded(replacedText(location), question).getChoiceOrThrow(answers);
    return identity;
  }
  await assertNotReplaced(location, mark);
  // Restore the ownership objects before the identity, because a store with an identity and no
  // owner looks new to other machines.
  await restoreHolder(store, mark.holder, latestSave?.name ?? null);
  if (identity === null) await createIdentity(location, run, { id: mark.store });
  return null;
}

/** @throws ERR_SUPERSEDED if another machine has taken over. */
export async function assertNotReplaced(
  { root, store }: KeptLocation,
  mark: DirectoryMark,
): Promise<void> {
  if (!(await isReplaced(store, mark.holder))) return;
  if (readMark(root) !== null) await writeMarkAsync(root, { ...mark, state: 'left' });
  const message = `another machine has taken over the data of "${root}", so local changes are no longer saved`;
  throw new ClusterError('ERR_SUPERSEDED', message);
}

/** @throws if the store no longer has the identity `id`. */
export async function assertIdentity(
  location: KeptLocation,
  run: string,
  id: string,
): Promise<void> {
  if ((await readIdentity(location, run))?.id === id) return;
  throw new Error(`${location.store.name} was emptied or unmounted during the save`);
}

/**
 * Returns true if the store has a data object (pack) of the last save. Pack names are random, so
 * one match proves that it is the same store.
 */
async function hasPackOf({ store }: KeptLocation, saved: SaveRecord | null): Promise<boolean> {
  const stored = await listPacks(store);
  return [...referencedPacks(saved?.known ?? [])].some((pack) => stored.has(pack));
}

export const useLocal = ({ root }: KeptLocation) =>
  ({ choice: 'local', effect: `make the contents of "${root}" the store's newest save` }) as const;

const replacedText = ({ root, store }: KeptLocation): string =>
  `${store.name} is not the store that "${root}" was saved to: it was emptied or replaced, and then used again`;

export const divergedText = ({ root, store }: KeptLocation): string =>
  `${store.name} has a later save than the one that "${root}" continues from, and both have changed`;

function emptyStore(location: KeptLocation, mark: DirectoryMark): StoreEmpty {
  const { root, store } = location;
  const hint = location.isBucket ? '' : '; if it is a mount point, mount it';
  const message = `${store.name} no longer contains the saves of "${root}"${hint}`;
  return new StoreEmpty(message, {
    id: `empty ${root} ${mark.store}`,
    options: [useLocal(location)],
  });
}
