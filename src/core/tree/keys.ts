// Key spaces record which keys have been issued, so that no key is issued twice.
import { decodeText, type KeyForm, keyForms, utf8 } from '../../base/index.ts';
import { baseName, isInKeys, keysDirectory, keysOnHoldFile, type Path } from '../paths/index.ts';
import { badMutation, type Refusal } from './commands/guards.ts';
import type { Draft } from './draft.ts';
import { emptyTree, type TreeState } from './state.ts';
import { FileMap } from './storage/file-map.ts';
import { authorsVersion, type File } from './types.ts';

/** The JSON contents of `/ctl/keys/SPACE`. */
export type KeySpace =
  | { readonly form: 'uuid'; readonly sets: number }
  /** A key is `epoch` x 10^12 plus a counter. `next` is the next counter value. */
  | {
      readonly form: 'number';
      readonly sets: number;
      readonly epoch: number;
      readonly next: number;
    }
  /** `next` is the next key. After a restore it advances by `skip`. */
  | {
      readonly form: 'short';
      readonly sets: number;
      readonly next: number;
      readonly start: number;
      readonly skip: number;
    };

const keysPerEpoch = 1e12;

const integerFields: { readonly [Form in KeyForm]: readonly string[] } = {
  uuid: ['sets'],
  number: ['sets', 'epoch', 'next'],
  short: ['sets', 'next', 'start', 'skip'],
};

/** Parses a key space file. Returns `null` if the body is not a valid key space. */
export function parseKeySpace(body: Uint8Array): KeySpace | null {
  try {
    const space = JSON.parse(decodeText(body) ?? '');
    const isValid =
      keyForms.includes(space.form) &&
      integerFields[space.form as KeyForm].every((name) => Number.isSafeInteger(space[name]));
    return isValid ? space : null;
  } catch {
    return null;
  }
}

/** A file written before `/ctl/keys` was reserved may have extra fields, nested to any depth. */
export const encodeKeySpace = (space: KeySpace): Uint8Array => utf8(stringifyDeep(space));

/**
 * Returns true if the space is on hold: this cluster started from a copy, another cluster may have
 * issued the next keys, and no operator has set a new start yet.
 */
export const isKeySpaceOnHold = ({ files }: Pick<Draft, 'files'>, file: Path): boolean =>
  (files.get(file)?.changed ?? 0) < (files.get(keysOnHoldFile)?.changed ?? 0);

/** Returns the next key, or `null` for UUIDs, which are not known in advance. */
export const peekNextKey = (space: KeySpace): number | null =>
  space.form === 'uuid'
    ? null
    : space.next + (space.form === 'number' ? space.epoch * keysPerEpoch : 0);

/** Returns the number of keys that a space can still issue (infinite for `uuid`). */
export function remainingKeys(space: KeySpace): number {
  if (space.form === 'uuid') return Number.POSITIVE_INFINITY;
  // Numbers above 2^53 would be rounded, and restores may have pushed a space past the last epoch.
  const end =
    space.form === 'number'
      ? Math.min(keysPerEpoch, 2 ** 53 - space.epoch * keysPerEpoch)
      : Number.MAX_SAFE_INTEGER;
  return Math.max(0, end - space.next);
}

/**
 * K5: rejects ordinary writes below `/ctl/keys`. Files that predate key spaces may still be
 * deleted.
 *
 * @param old  the file to delete; omitted for a write.
 */
export function checkNotKeySpace(
  { behaviourVersion }: Pick<TreeState, 'behaviourVersion'>,
  path: Path,
  old?: File,
): Refusal | null {
  if (!isInKeys(path) || behaviourVersion < authorsVersion) return null;
  if (old !== undefined && path !== keysOnHoldFile && parseKeySpace(old.body) === null) return null;
  return badMutation(
    `"${path}" tells which keys were given: only "doozer keys" and its like write there`,
  );
}

/** The part of a state that records issued keys. */
export type KeySpaceState = Pick<TreeState, 'files'>;

/** Returns a copy of the state that contains only the key space files. */
export function extractKeySpaces(state: KeySpaceState): KeySpaceState {
  let { native } = emptyTree().files;
  for (const [path, file] of keyFiles(state)) native = native.with(path, file);
  return { files: new FileMap(native) };
}

/** Returns the names of the spaces that issue no keys until an operator sets their start. */
export function listKeySpacesOnHold(state: KeySpaceState): string[] {
  const held: string[] = [];
  if (state.files.get(keysOnHoldFile) === undefined) return held;
  for (const [path, { body }] of keyFiles(state)) {
    const space = isKeySpaceOnHold(state, path) ? parseKeySpace(body) : null;
    if (space !== null && space.form !== 'uuid') held.push(baseName(path));
  }
  return held;
}

function* keyFiles({ files }: KeySpaceState): Generator<readonly [Path, File]> {
  for (const [path, file] of files.entries(keysDirectory)) {
    if (!isInKeys(path)) return;
    yield [path, file];
  }
}

/**
 * Advances each space for `epoch`, past every key that the draft or any of `others` records as
 * issued. Spaces that are on hold stay so. Revisions increase across epochs, so the highest revision
 * identifies the latest write.
 */
export function advanceKeySpaces(
  epoch: number,
  draft: Draft,
  others: readonly KeySpaceState[],
): void {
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
  const onHoldSince = changedAt(keysOnHoldFile);
  const active = new Map<Path, KeySpace>();
  for (const [path, space] of spaces) {
    if (space.form === 'uuid') {
      if (!draft.files.has(path)) draft.set(path, encodeKeySpace(space));
    } else if (changedAt(path) < onHoldSince) draft.set(path, encodeKeySpace(space));
    else active.set(path, space);
  }
  // The order of the writes matters: a key space is on hold exactly if its file is older than
  // /ctl/keys/HELD.
  if (onHoldSince > 0) holdKeySpaces(draft);
  for (const [path, space] of active) draft.set(path, encodeKeySpace(inEpoch(epoch, space)));
}

/**
 * Puts all counter-based key spaces on hold until an operator sets their start, by writing
 * /ctl/keys/HELD. That file's text is part of the digest and must not change.
 */
export const holdKeySpaces = (draft: Draft): void =>
  // This text is replicated state, so it must keep the documentation path that release 0.2.0 wrote.
  draft.set(keysOnHoldFile, utf8('docs/keys.md tells what this is\n'));

function furthest(known: KeySpace, other: KeySpace): KeySpace {
  if (known.form === 'number' && other.form === 'number') {
    return other.epoch > known.epoch ? other : known;
  }
  if (known.form !== 'short' || other.form !== 'short') return known;
  // An operator can raise `skip` without changing `next`, so if `next` is equal, the larger `skip`
  // covers more keys that may have been issued.
  return (other.next - known.next || other.skip - known.skip) > 0 ? other : known;
}

function inEpoch(epoch: number, space: KeySpace): KeySpace {
  if (space.form === 'uuid') return space;
  if (space.form === 'short') {
    return { ...space, next: Math.min(space.next + space.skip, Number.MAX_SAFE_INTEGER) };
  }
  return { ...space, epoch: Math.max(epoch, space.epoch + 1), next: 1 };
}

/** `JSON.stringify` without recursion, for values that came from `JSON.parse` at any depth. */
function stringifyDeep(root: unknown): string {
  let text = '';
  // A string on the stack is finished output. Items are processed from the end.
  const stack: (string | { readonly value: unknown })[] = [{ value: root }];
  for (let item = stack.pop(); item !== undefined; item = stack.pop()) {
    if (typeof item === 'string') text += item;
    else if (typeof item.value !== 'object' || item.value === null)
      text += JSON.stringify(item.value);
    else {
      const isList = Array.isArray(item.value);
      text += isList ? '[' : '{';
      stack.push(isList ? ']' : '}');
      for (const [i, [key, value]] of [...Object.entries(item.value).entries()].reverse()) {
        stack.push({ value }, `${i > 0 ? ',' : ''}${isList ? '' : `${JSON.stringify(key)}:`}`);
      }
    }
  }
  return text;
}
