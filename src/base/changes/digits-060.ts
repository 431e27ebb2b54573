// Release 0.6.0 keeps a change's purpose in the digits of its id. They count only for a change without a
// recorded purpose. New ids still have them, for clusters before `finish-upgrade` and for 0.6.0's `undo`.
import { type ChangeTag, changeNonceLimit } from './id.ts';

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

/** `undoes` is the sender of the one change that it reverts. */
export type DigitsMeaning =
  | 'command'
  | 'listImport'
  | 'revert'
  | 'webRevert'
  | { readonly undoes: ChangeTag };

const firstDigits = { command: 'c', undo: 'd', revert: 'e', webRevert: 'f' } as const;

/** @param random  a whole number below `changeNonceLimit`. */
export function createChangeNonce(meaning: DigitsMeaning, random: number): number {
  if (meaning === 'listImport') return Number.parseInt(listImportDigits + toHex(random, 3), 16);
  // The remainder keeps a command's digits below `listImportDigits`.
  const digits =
    typeof meaning === 'string'
      ? firstDigits[meaning] + toHex(random % 0xffff000, 7)
      : firstDigits.undo + hashChangeTag(meaning.undoes) + toHex(random, 2);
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

export type IdDigits = {
  /** True for a run of `doozer`, and for the web view's undo of a change. */
  readonly isCommand: boolean;
  readonly isUndo: boolean;
  /** The `hashChangeTag` of the undone change, or `null` if there is no single one. */
  readonly undoneHash: string | null;
  readonly isListImport: boolean;
  /** See `listImportNonceMin`. */
  readonly isImportOf060: boolean;
};

export function parseIdDigits(id: string): IdDigits {
  const digits = id.slice(-8);
  const nonce = Number.parseInt(digits, 16);
  // Other clients choose their own ids, whose nonces may exceed the limit.
  const isImportOf060 = nonce >= listImportNonceMin && nonce < changeNonceLimit;
  return {
    isCommand: /^[c-e]/.test(digits) || isImportOf060,
    isUndo: /^[d-f]/.test(digits),
    undoneHash: digits.startsWith(firstDigits.undo) ? digits.slice(1, 6) : null,
    isListImport: digits.startsWith(listImportDigits),
    isImportOf060,
  };
}

/** Returns true if a client with this native protocol version and name is the `doozer` of release 0.6.0. */
export const isCommandOf060 = (protocolVersion: number, programName: string): boolean =>
  protocolVersion === 14 && programName.startsWith('doozer ');
