import type { IncomingHttpHeaders } from 'node:http';
import { Problem } from './problem.ts';

/** The revisions listed in a header, or `any` for `*`. */
type Named = readonly number[] | 'any';

/** The preconditions on a file: `If-Match` and `If-None-Match` (RFC 9110, 13.1). */
export class Conditions {
  readonly #match: Named | null;
  readonly #noneMatch: Named | null;

  /**
   * @throws Problem for a malformed entity tag, because ignoring it would make the write
   * unconditional.
   */
  constructor(headers: IncomingHttpHeaders) {
    const { 'if-match': match, 'if-none-match': noneMatch } = headers;
    // Weak tags count only in the weak comparison of `If-None-Match` (RFC 9110, 8.8.3.2).
    this.#match = match === undefined ? null : revisionsIn(match, false);
    this.#noneMatch = noneMatch === undefined ? null : revisionsIn(noneMatch, true);
  }

  get isEmpty(): boolean {
    return this.#match === null && this.#noneMatch === null;
  }

  /**
   * The revision that the file probably has if the conditions hold, which saves a read. `null` if
   * the headers imply none.
   */
  get likely(): number | null {
    if (this.#match !== null && this.#match !== 'any' && this.#match.length > 0) {
      return Math.max(...this.#match);
    }
    return this.#match === null && this.#noneMatch === 'any' ? 0 : null;
  }

  /**
   * Evaluates the conditions against a revision (0 for a missing file). Returns `failed` if
   * `If-Match` fails and `known` if `If-None-Match` fails.
   */
  judge(revision: number): 'holds' | 'failed' | 'known' {
    if (this.#match !== null && !isAmong(revision, this.#match)) return 'failed';
    return this.#noneMatch !== null && isAmong(revision, this.#noneMatch) ? 'known' : 'holds';
  }
}

const isAmong = (revision: number, named: Named): boolean =>
  revision > 0 && (named === 'any' || named.includes(revision));

/**
 * Parses a list of entity tags. Tags that are not revisions can never match, so they are skipped.
 */
function revisionsIn(text: string, withWeak: boolean): Named {
  if (text.trim() === '*') return 'any';
  const revisions: number[] = [];
  for (const [tag] of text.matchAll(/(?:W\/)?"[^"]*"|[^\s,]+/g)) {
    const [, weak, inside] = /^(W\/)?"([^"]*)"$/.exec(tag) ?? [];
    if (inside === undefined) {
      const why = `expected * or a revision in quotes, such as "42"`;
      throw new Problem('ERR_BAD_ARGUMENT', `Invalid entity tag ${tag.slice(0, 80)}: ${why}`);
    }
    const isOurs = /^[1-9][0-9]{0,15}$/.test(inside);
    if (isOurs && (weak === undefined || withWeak)) revisions.push(Number(inside));
  }
  return revisions;
}
