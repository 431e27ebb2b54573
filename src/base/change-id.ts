// The id that a command, a bulk call or a web action attaches to its writes, so that an undo can find
// exactly those. It has the form REVISION:NONCE. All of the writes follow that revision, which tells
// a reader where to start, and whether a history is long enough to hold them all.

/** What a write records of its sender: the id of a change, or else a number for the connection. */
export type ChangeTag = string | number;

/** The request that caused an event. */
export type WriteSource = {
  readonly tag: ChangeTag;
  /** The revision of the request's first event. */
  readonly firstRevision: number;
};

/** Nonces and connection numbers are below this, so that V8 stores them without an allocation. */
export const changeNonceLimit = 2 ** 31;

/**
 * Release 0.6.0 takes a nonce from this one on for an import with any list, which may also have
 * created other numbered files. No other change may use that range.
 */
export const listImportNonceMin = changeNonceLimit - 2 ** 19;

/**
 * Starts the nonce of an import whose numbered files are all items of lists, so that a later import
 * can tell them from ids. A command of release 0.6.0 has these digits once in 65,536 times.
 */
const listImportDigits = 'cffff';

const changeIdPattern = /^(0|[1-9][0-9]{0,14}):[0-9a-f]{8}$/;

export const changeIdHint = 'an id such as 41:0a1b2c3d';

export const formatChangeId = (afterRevision: number, nonce: number): string =>
  `${afterRevision}:${nonce.toString(16).padStart(8, '0')}`;

/**
 * What a change is for, which the first digit of its nonce records. No release up to 0.5.0 uses these
 * digits. `undoes` is the sender of the one change that it reverts.
 */
export type ChangePurpose =
  | 'command'
  | 'listImport'
  | 'revert'
  | 'webRevert'
  | { readonly undoes: ChangeTag };

const purposeDigits = { command: 'c', undo: 'd', revert: 'e', webRevert: 'f' } as const;

/** @param random  a whole number below `changeNonceLimit`. */
export function createChangeNonce(purpose: ChangePurpose, random: number): number {
  if (purpose === 'listImport') return Number.parseInt(listImportDigits + toHex(random, 3), 16);
  // The remainder keeps a command's digits below `listImportDigits`.
  const digits =
    typeof purpose === 'string'
      ? purposeDigits[purpose] + toHex(random % 0xffff000, 7)
      : purposeDigits.undo + hashChangeTag(purpose.undoes) + toHex(random, 2);
  return Number.parseInt(digits, 16);
}

const toHex = (value: number, length: number): string =>
  (value % 16 ** length).toString(16).padStart(length, '0');

/** Returns the five digits by which an undo's id names its target. */
export function hashChangeTag(tag: ChangeTag): string {
  let hash = 0x811c9dc5;
  for (const character of String(tag)) hash = Math.imul(hash ^ character.charCodeAt(0), 0x01000193);
  return toHex((hash ^ (hash >>> 20)) >>> 0, 5);
}

const getPurposeDigit = (tag: ChangeTag | undefined): string | undefined =>
  typeof tag === 'string' ? tag.at(-8) : undefined;

/** Returns the `hashChangeTag` of the change that `tag` undoes, or `null` if it undoes no single one. */
export const getUndoneHash = (tag: ChangeTag | undefined): string | null =>
  getPurposeDigit(tag) === purposeDigits.undo ? String(tag).slice(-7, -2) : null;

/** Returns true for a change that returns files to earlier versions. */
export const isUndo = (tag: ChangeTag | undefined): boolean =>
  /[d-f]/.test(getPurposeDigit(tag) ?? '');

/** Returns true for a run of `doozer` from release 0.6.0 on, and for the web view's undo of a change. */
export const isCommand = (tag: ChangeTag): boolean =>
  /[c-e]/.test(getPurposeDigit(tag) ?? '') || isImportOf060(tag);

export const isListImport = (tag: ChangeTag): boolean =>
  typeof tag === 'string' && tag.slice(-8).startsWith(listImportDigits);

/** See `listImportNonceMin`. */
export function isImportOf060(tag: ChangeTag): boolean {
  if (typeof tag !== 'string') return false;
  // Other clients choose their own ids, whose nonces may exceed the limit.
  const nonce = Number.parseInt(tag.slice(-8), 16);
  return nonce >= listImportNonceMin && nonce < changeNonceLimit;
}

export const isChangeId = (text: string): boolean => changeIdPattern.test(text);

/** Returns a revision that precedes all writes of the change. */
export const getRevisionBeforeChange = (id: string): number => Number.parseInt(id, 10);
