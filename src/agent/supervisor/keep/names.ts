import type { SaveNumber } from '../../run-state/index.ts';

/*
 * The layout of a kept directory's store. It must not change, because stores outlive releases.
 *
 * - `doozer-run`: the store's identity (its id, run and key)
 * - `holders/NUMBER`: a machine's claim on the directory, and the save that it starts from
 * - `started/NUMBER`: this holder has the directory and may run its program; earlier holders are
 *   superseded
 * - `saves/NUMBER-COUNT`: the file list of a save by that holder, written last
 * - `packs/ID`: file contents
 */
const digits = 8;
export const countMax = 10 ** digits - 1;
const padded = (n: number): string => String(n).padStart(digits, '0');

export const identityName = 'doozer-run';
export const holdersPrefix = 'holders/';
export const startedPrefix = 'started/';
export const savesPrefix = 'saves/';
export const packsPrefix = 'packs/';

export const holderName = (holder: number): string => holdersPrefix + padded(holder);
export const startedName = (holder: number): string => startedPrefix + padded(holder);
export const holderSavesPrefix = (holder: number): string => `${savesPrefix}${padded(holder)}-`;
export const saveName = (holder: number, count: number): string =>
  holderSavesPrefix(holder) + padded(count);

/** Returns the holder number in the name of any object except a pack. */
export const parseHolder = (name: string): number => Number(name.split(/[/-]/)[1]);
export const parseSaveNumber = (save: string): SaveNumber => ({
  holder: parseHolder(save),
  count: Number(save.split('-')[1]),
});
