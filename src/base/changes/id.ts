// The id that a command, a bulk call or a web action attaches to its writes, so that an undo can find
// exactly those. It has the form REVISION:NONCE. All of the writes follow that revision, which tells
// a reader where to start, and whether a history is long enough to hold them all.

/** What a write records of its sender: the id of a change, or else a number for the connection. */
export type ChangeTag = string | number;

/** Nonces and connection numbers are below this, so that V8 stores them without an allocation. */
export const changeNonceLimit = 2 ** 31;

const changeIdPattern = /^(0|[1-9][0-9]{0,14}):[0-9a-f]{8}$/;

export const changeIdHint = 'an id such as 41:0a1b2c3d';

export const formatChangeId = (afterRevision: number, nonce: number): string =>
  `${afterRevision}:${nonce.toString(16).padStart(8, '0')}`;

export const isChangeId = (text: string): boolean => changeIdPattern.test(text);

/** Returns a revision that precedes all writes of the change. */
export const getRevisionBeforeChange = (id: string): number => Number.parseInt(id, 10);

export type ChangeReference =
  | { readonly kind: 'id'; readonly id: string }
  | { readonly kind: 'range'; readonly first: number; readonly last: number };

/** Parses `41:0a1b2c3d`, `42-57` or `42`. Returns `null` for anything else. */
export function parseChangeReference(given: string): ChangeReference | null {
  const text = given.trim().toLowerCase();
  if (isChangeId(text)) return { kind: 'id', id: text };
  const [, first, last = first] = /^([1-9][0-9]{0,14})(?:-([0-9]{1,15}))?$/.exec(text) ?? [];
  if (!(Number(first) <= Number(last))) return null;
  return { kind: 'range', first: Number(first), last: Number(last) };
}

export const formatRevisionRange = (first: number, last: number): string =>
  first === last ? `${first}` : `${first}-${last}`;

export const formatChangeReference = (reference: ChangeReference): string =>
  reference.kind === 'id' ? reference.id : formatRevisionRange(reference.first, reference.last);
