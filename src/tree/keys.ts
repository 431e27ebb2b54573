// Spaces of keys: what was given of each, so that nothing is given twice.
import { decodeText, type KeyForm, keyForms, utf8 } from '../base/index.ts';
import { heldKeysFile, isInKeys, keysFolder, nameOf, type Path } from '../paths/index.ts';
import type { Draft } from './draft.ts';
import { badMutation, type Refusal } from './guards.ts';
import { emptyTree, type TreeState } from './state.ts';
import { stringifyDeep } from './stringify-deep.ts';
import { authorsVersion, type File } from './types.ts';

/** What `/ctl/keys/SPACE` holds, as JSON. */
export type KeySpace =
  | { readonly form: 'uuid'; readonly sets: number }
  /** A key is `epoch` x 10^12 and a count, of which `next` is the next. */
  | {
      readonly form: 'number';
      readonly sets: number;
      readonly epoch: number;
      readonly next: number;
    }
  /** `next` is a key itself. After a restore so many more are passed over as `skip` says. */
  | {
      readonly form: 'short';
      readonly sets: number;
      readonly next: number;
      readonly start: number;
      readonly skip: number;
    };

const countsOfEpoch = 1e12;

const counts: { readonly [Form in KeyForm]: readonly string[] } = {
  uuid: ['sets'],
  number: ['sets', 'epoch', 'next'],
  short: ['sets', 'next', 'start', 'skip'],
};

/** The space in a file; `null`: it holds none. */
export function parseKeySpace(body: Uint8Array): KeySpace | null {
  try {
    const space = JSON.parse(decodeText(body) ?? '');
    const isOne =
      keyForms.includes(space.form) &&
      counts[space.form as KeyForm].every((name) => Number.isSafeInteger(space[name]));
    return isOne ? space : null;
  } catch {
    return null;
  }
}

/** A file from before `/ctl/keys` was reserved may have other fields, nested to any depth. */
export const bodyOf = (space: KeySpace): Uint8Array => utf8(stringifyDeep(space));

/** Others may have been given keys of it: since a copy of the cluster began, nobody said where it goes on. */
export const isHeld = ({ files }: Pick<Draft, 'files'>, file: Path): boolean =>
  (files.get(file)?.changed ?? 0) < (files.get(heldKeysFile)?.changed ?? 0);

/** The next key of a space; `null`: nobody knows it before it is given. */
export const nextKeyOf = (space: KeySpace): number | null =>
  space.form === 'uuid'
    ? null
    : space.next + (space.form === 'number' ? space.epoch * countsOfEpoch : 0);

/** How many keys a space can still give; without end, as far as anybody can tell, for `uuid`. */
export function leftIn(space: KeySpace): number {
  if (space.form === 'uuid') return Number.POSITIVE_INFINITY;
  // Above 2^53 numbers would be rounded: restores may have brought a space beyond the last epoch.
  const end =
    space.form === 'number'
      ? Math.min(countsOfEpoch, 2 ** 53 - space.epoch * countsOfEpoch)
      : Number.MAX_SAFE_INTEGER;
  return Math.max(0, end - space.next);
}

/**
 * K5: only requests for keys write here. What was there before there were any can be deleted.
 *
 * @param old  the file that is to be deleted; absent: something is to be written.
 */
export function checkNoKeys(
  { behaviourVersion }: Pick<TreeState, 'behaviourVersion'>,
  path: Path,
  old?: File,
): Refusal | null {
  if (!isInKeys(path) || behaviourVersion < authorsVersion) return null;
  if (old !== undefined && path !== heldKeysFile && parseKeySpace(old.body) === null) return null;
  return badMutation(
    `"${path}" tells which keys were given: only "doozer keys" and its like write there`,
  );
}

/** What a state tells of the keys that were given. */
export type KeysKnown = Pick<TreeState, 'files'>;

/** Of a large state only what it tells of keys. */
export function onlyKeys(state: KeysKnown): KeysKnown {
  let { files } = emptyTree();
  for (const [path, file] of keyFiles(state)) files = files.with(path, file);
  return { files };
}

/** The spaces that give nothing until somebody says where they begin. */
export function heldSpaces(state: KeysKnown): string[] {
  const held: string[] = [];
  for (const [path, { body }] of keyFiles(state)) {
    const space = parseKeySpace(body);
    if (space !== null && space.form !== 'uuid' && isHeld(state, path)) held.push(nameOf(path));
  }
  return held;
}

function* keyFiles({ files }: KeysKnown): Generator<readonly [Path, File]> {
  for (const [path, file] of files.entries(keysFolder)) {
    if (!isInKeys(path)) return;
    yield [path, file];
  }
}

/**
 * In `epoch` each space goes on behind all that it gave, as far as the draft or any of `others` knows. What is held stays so.
 * Each epoch counts revisions on from beyond the last, so that the highest tells what was said last.
 */
export function beginKeysOf(epoch: number, draft: Draft, others: readonly KeysKnown[]): void {
  const all = [draft, ...others];
  const changedAt = (path: Path): number =>
    Math.max(...all.map(({ files }) => files.get(path)?.changed ?? 0));
  const spaces = new Map<Path, KeySpace>();
  for (const state of all) {
    for (const [path, { body }] of keyFiles(state)) {
      const space = parseKeySpace(body);
      if (space !== null) spaces.set(path, furthest(spaces.get(path) ?? space, space));
    }
  }
  const heldAt = changedAt(heldKeysFile);
  const goesOn = new Map<Path, KeySpace>();
  for (const [path, space] of spaces) {
    if (space.form === 'uuid') {
      if (!draft.files.has(path)) draft.set(path, bodyOf(space));
    } else if (changedAt(path) < heldAt) draft.set(path, bodyOf(space));
    else goesOn.set(path, space);
  }
  // Held is what was written before it.
  if (heldAt > 0) hold(draft);
  for (const [path, space] of goesOn) draft.set(path, bodyOf(inEpoch(epoch, space)));
}

/** All that counts gives nothing from here on, until somebody says where it begins. */
export const hold = (draft: Draft): void =>
  draft.set(heldKeysFile, utf8('docs/keys.md tells what this is\n'));

function furthest(known: KeySpace, other: KeySpace): KeySpace {
  if (known.form === 'number' && other.form === 'number') {
    return other.epoch > known.epoch ? other : known;
  }
  if (known.form !== 'short' || other.form !== 'short') return known;
  // An operator can raise the skip without moving `next`, and keys were then issued up to the new skip.
  return (other.next - known.next || other.skip - known.skip) > 0 ? other : known;
}

function inEpoch(epoch: number, space: KeySpace): KeySpace {
  if (space.form === 'uuid') return space;
  if (space.form === 'short') {
    return { ...space, next: Math.min(space.next + space.skip, Number.MAX_SAFE_INTEGER) };
  }
  return { ...space, epoch: Math.max(epoch, space.epoch + 1), next: 1 };
}
