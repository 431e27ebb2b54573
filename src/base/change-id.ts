// The id that a command, a bulk call or a web action attaches to its writes, so that an undo can find
// exactly those. It has the form REVISION:NONCE. All of the writes follow that revision, which tells
// a reader where to start, and whether a history is long enough to hold them all.
import type { Prng } from './prng.ts';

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
 * Only an import of lists takes a nonce from this one on, so that a later import can tell their items
 * from other numbered files. The ids of release 0.5.0 fall into that range once in 4,096 times.
 */
export const listImportNonceMin = changeNonceLimit - 2 ** 19;

const changeIdPattern = /^(0|[1-9][0-9]{0,14}):[0-9a-f]{8}$/;

export const changeIdHint = 'an id such as 41:0a1b2c3d';

export const formatChangeId = (afterRevision: number, nonce: number): string =>
  `${afterRevision}:${nonce.toString(16).padStart(8, '0')}`;

export const drawChangeNonce = (prng: Prng, importsLists: boolean): number =>
  importsLists
    ? listImportNonceMin + prng.below(changeNonceLimit - listImportNonceMin)
    : prng.below(listImportNonceMin);

export function isListImport(tag: ChangeTag): boolean {
  if (typeof tag !== 'string') return false;
  // Other clients choose their own ids, whose nonces may exceed the limit.
  const nonce = Number.parseInt(tag.slice(-8), 16);
  return nonce >= listImportNonceMin && nonce < changeNonceLimit;
}

export const isChangeId = (text: string): boolean => changeIdPattern.test(text);

/** Returns a revision that precedes all writes of the change. */
export const getRevisionBeforeChange = (id: string): number => Number.parseInt(id, 10);
