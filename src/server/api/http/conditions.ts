import type { IncomingHttpHeaders } from 'node:http';
import { Problem } from './problem.ts';

/** Revisions that were named; `any`: whichever it is. */
type Named = readonly number[] | 'any';

/** What must hold of a file: `If-Match` and `If-None-Match` (RFC 9110, 13.1). */
export class Conditions {
  readonly #match: Named | null;
  readonly #noneMatch: Named | null;

  /** @throws Problem for what is no tag: to write without a condition would be worse. */
  constructor(headers: IncomingHttpHeaders) {
    const { 'if-match': match, 'if-none-match': noneMatch } = headers;
    // Only what is compared weakly may be weak (RFC 9110, 8.8.3.2).
    this.#match = match === undefined ? null : revisionsIn(match, false);
    this.#noneMatch = noneMatch === undefined ? null : revisionsIn(noneMatch, true);
  }

  get isEmpty(): boolean {
    return this.#match === null && this.#noneMatch === null;
  }

  /** Where the file is if all goes well, so that nobody need look; `null`: that is not said. */
  get likely(): number | null {
    if (this.#match !== null && this.#match !== 'any' && this.#match.length > 0) {
      return Math.max(...this.#match);
    }
    return this.#match === null && this.#noneMatch === 'any' ? 0 : null;
  }

  /** `failed`: `If-Match` does not hold. `revision` 0: there is no file. */
  judge(revision: number): 'holds' | 'failed' | 'known' {
    if (this.#match !== null && !isAmong(revision, this.#match)) return 'failed';
    return this.#noneMatch !== null && isAmong(revision, this.#noneMatch) ? 'known' : 'holds';
  }
}

const isAmong = (revision: number, named: Named): boolean =>
  revision > 0 && (named === 'any' || named.includes(revision));

/** Tags that are none of ours match nothing, and are left out. */
function revisionsIn(text: string, withWeak: boolean): Named {
  if (text.trim() === '*') return 'any';
  const revisions: number[] = [];
  for (const [tag] of text.matchAll(/(?:W\/)?"[^"]*"|[^\s,]+/g)) {
    const [, weak, inside] = /^(W\/)?"([^"]*)"$/.exec(tag) ?? [];
    if (inside === undefined) {
      const why = `a revision stands in quotes, as "42"; or * alone`;
      throw new Problem(
        'ERR_BAD_ARGUMENT',
        `Cannot read the condition ${tag.slice(0, 80)}: ${why}`,
      );
    }
    const isOurs = /^[1-9][0-9]{0,15}$/.test(inside);
    if (isOurs && (weak === undefined || withWeak)) revisions.push(Number(inside));
  }
  return revisions;
}
