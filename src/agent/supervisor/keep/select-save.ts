// Decides which save to load when the newest one may be inconsistent.
import { formatDuration, limits } from '../../../base/index.ts';
import { ChoiceNeeded, type OperatorAnswers } from '../../run-state/index.ts';
import { readBaseSave } from './holders.ts';
import { readSaveManifest, type SaveSource } from './load.ts';
import { holderName, holderSavesPrefix, parseHolder } from './names.ts';
import type { SaveManifest } from './save-list.ts';
import { type FallbackSave, referencedPacks } from './save-record.ts';
import { listPacks, unlessCorrupt } from './verify.ts';

export type SelectedSave = {
  readonly name: string;
  readonly manifest: SaveManifest;
  /** Set if the selected save is inconsistent and a consistent one exists. */
  readonly fallback?: FallbackSave | undefined;
  /** Text to append to the log line about the load; empty if the newest save is consistent. */
  readonly warning: string;
};

/** @throws ChoiceNeeded if `newest` is inconsistent and no recent save is consistent. */
export async function selectSave(
  source: SaveSource,
  newest: string,
  answers: OperatorAnswers,
): Promise<SelectedSave> {
  const manifest = await readSaveManifest(source, newest);
  if (manifest.isConsistent) return { name: newest, manifest, warning: '' };
  const { store } = source;
  const problem = `the newest save in ${store.name} (${manifest.savedAt}) is NOT CONSISTENT`;
  const id = `inconsistent ${store.name} ${newest}`;
  const takeNewest = {
    choice: 'newest',
    effect: 'load the newest save, in which a database may be corrupt',
  } as const;
  const useNewest = { name: newest, manifest, warning: `; ${problem} and was loaded as chosen` };
  const consistent = await findConsistent(source, newest, manifest);
  if (consistent === null) {
    const message = `${problem}, and there is no consistent one`;
    new ChoiceNeeded(message, { id, options: [takeNewest] }).getChoiceOrThrow(answers);
    return useNewest;
  }
  const { asOf, name } = consistent.fallback;
  const lostMs = Math.abs(Date.parse(manifest.savedAt) - Date.parse(asOf));
  const lost = `at least ${formatDuration(lostMs)} of changes`;
  if (!(lostMs <= limits.keptRollbackMsMax)) {
    const effect = `load the consistent save of ${asOf} and lose ${lost}`;
    const options = [{ choice: 'consistent', effect } as const, takeNewest];
    const message = `${problem}, and the last consistent one is ${formatDuration(lostMs)} older`;
    if (new ChoiceNeeded(message, { id, options }).getChoiceOrThrow(answers) === 'newest') {
      return { ...useNewest, fallback: consistent.fallback };
    }
  }
  const warning = `; ${problem}, so the consistent save of ${asOf} was loaded: ${lost} are LOST`;
  return { name, manifest: consistent.list, warning };
}

/** Returns the latest consistent save before `newest` whose packs all exist. */
async function findConsistent(
  source: SaveSource,
  newest: string,
  { lastConsistent }: SaveManifest,
) {
  const names = lastConsistent ? [lastConsistent.name] : await earlierSaves(source, newest);
  const stored = await listPacks(source.store);
  for (const name of names) {
    const list = await unlessCorrupt(readSaveManifest(source, name));
    if (list?.isConsistent !== true) continue;
    const packs = [...referencedPacks(list.entries)];
    if (!packs.every((pack) => stored.has(pack))) continue;
    return { list, fallback: { name, asOf: lastConsistent?.asOf ?? list.savedAt, packs } };
  }
  return null;
}

/** Returns the predecessors of a save, latest first. 0.2.0 did not record `lastConsistent`. */
async function earlierSaves({ store }: SaveSource, newest: string): Promise<readonly string[]> {
  const holder = parseHolder(newest);
  const first = await readBaseSave(store, holderName(holder));
  const names = first === null ? [] : [first];
  for await (const { name } of store.list(holderSavesPrefix(holder)))
    if (name < newest) names.push(name);
  return names.reverse();
}
