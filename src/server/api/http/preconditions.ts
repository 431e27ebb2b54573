import type { IncomingHttpHeaders } from 'node:http';
import { Problem } from './problem.ts';

/** The revisions listed in a header, or `any` for `*`. */
type RevisionList = readonly number[] | 'any';

/** The preconditions on a file: `If-Match` and `If-None-Match` (RFC 9110, 13.1). */
export class Preconditions {
  readonly #ifMatch: RevisionList | null;
  readonly #ifNoneMatch: RevisionList | null;

  /**
   * @throws Problem for a malformed entity tag, because ignoring it would make the write
   * unconditional.
   */
  constructor(headers: IncomingHttpHeaders) {
    const { 'if-match': match, 'if-none-match': noneMatch } = headers;
    // Weak tags count only in the weak comparison of `If-None-Match` (RFC 9110, 8.8.3.2).
    this.#ifMatch = match === undefined ? null : parseEntityTags(match, false);
    this.#ifNoneMatch = noneMatch === undefined ? null : parseEntityTags(noneMatch, true);
  }

  get isEmpty(): boolean {
    return this.#ifMatch === null && this.#ifNoneMatch === null;
  }

  /**
   * The revision that the file probably has if the conditions hold, which saves a read. `null` if
   * the headers imply none.
   */
  get guessedCurrentRevision(): number | null {
    if (this.#ifMatch !== null && this.#ifMatch !== 'any' && this.#ifMatch.length > 0) {
      return Math.max(...this.#ifMatch);
    }
    return this.#ifMatch === null && this.#ifNoneMatch === 'any' ? 0 : null;
  }

  /**
   * Evaluates the conditions against a revision (0 for a missing file). Returns `failed` if
   * `If-Match` fails and `known` if `If-None-Match` fails.
   */
  evaluate(revision: number): 'holds' | 'failed' | 'notModified' {
    if (this.#ifMatch !== null && !isAmong(revision, this.#ifMatch)) return 'failed';
    return this.#ifNoneMatch !== null && isAmong(revision, this.#ifNoneMatch)
      ? 'notModified'
      : 'holds';
  }
}

const isAmong = (revision: number, revisions: RevisionList): boolean =>
  revision > 0 && (revisions === 'any' || revisions.includes(revision));

/**
 * Parses a list of entity tags. Tags that are not revisions can never match, so they are skipped.
 */
function parseEntityTags(text: string, withWeak: boolean): RevisionList {
  if (text.trim() === '*') return 'any';
  const revisions: number[] = [];
  for (const [tag] of text.matchAll(/(?:W\/)?"[^"]*"|[^\s,]+/g)) {
    const [, weak, inside] = /^(W\/)?"([^"]*)"$/.exec(tag) ?? [];
    if (inside === undefined) {
      const reason = `expected * or a revision in quotes, such as "42"`;
      throw new Problem('ERR_BAD_ARGUMENT', `Invalid entity tag ${tag.slice(0, 80)}: ${reason}`);
    }
    const isRevision = /^[1-9][0-9]{0,15}$/.test(inside);
    if (isRevision && (weak === undefined || withWeak)) revisions.push(Number(inside));
  }
  return revisions;
}
