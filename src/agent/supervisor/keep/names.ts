/*
 * Where things are in the store of a folder that travels. It cannot change: stores outlive releases.
 *
 *   doozer-run           the store's identity: its id, run and key
 *   holders/NUMBER       who has claimed the folder, and from which save on
 *   started/NUMBER       this holder has the folder, and its program may run: older holders count no more
 *   saves/NUMBER-COUNT   a save by that holder: the list of its files, written last
 *   packs/ID             contents of files
 */
const digits = 8;
const padded = (n: number): string => String(n).padStart(digits, '0');

export const aboutName = 'doozer-run';
export const holdersFolder = 'holders/';
export const startedFolder = 'started/';
export const savesFolder = 'saves/';
export const packsFolder = 'packs/';

export const holderName = (holder: number): string => holdersFolder + padded(holder);
export const startedName = (holder: number): string => startedFolder + padded(holder);
export const savesOf = (holder: number): string => `${savesFolder}${padded(holder)}-`;
export const saveName = (holder: number, count: number): string => savesOf(holder) + padded(count);

/** The number of the holder that an object belongs to; not for packs. */
export const holderIn = (name: string): number => Number(name.split(/[/-]/)[1]);
export const countIn = (save: string): number => Number(save.split('-')[1]);
