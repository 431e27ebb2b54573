import { isGlobText, type Path, parsePath, rootPath } from './path.ts';
import { WildcardPattern } from './wildcards.ts';

/**
 * A pattern that matches whole paths. `?` matches one character other than `/`, `*` matches any
 * sequence without `/`, and `**` matches any sequence. There are no character classes or escapes.
 * `/**` matches every path including `/`, and `/a/**` does not match `/a`.
 */
export class Glob {
  readonly text: string;
  /** The only matching path, if the pattern has no wildcard. */
  readonly exactPath: Path | null;
  /** The literal text before the first wildcard. */
  readonly literalPrefix: string;
  /** The deepest directory that contains every match. The root counts as containing itself. */
  readonly baseDirectory: Path;
  /** The literal text after the last wildcard. */
  readonly #literalSuffix: string;
  /** The part between the literal prefix and suffix. It starts and ends with a wildcard. */
  readonly #middlePattern: WildcardPattern;
  /** The part after `literalPrefix`, compiled on first use. */
  #patternAfterPrefix: WildcardPattern | null = null;

  constructor(text: string) {
    this.text = text;
    const first = text.search(/[*?]/);
    this.exactPath = first === -1 ? parsePath(text) : null;
    this.literalPrefix = first === -1 ? text : text.slice(0, first);
    const last = Math.max(text.lastIndexOf('*'), text.lastIndexOf('?'));
    this.#literalSuffix = first === -1 ? '' : text.slice(last + 1);
    this.#middlePattern = new WildcardPattern(first === -1 ? '' : text.slice(first, last + 1));
    this.baseDirectory = getLiteralDirectory(this.literalPrefix);
  }

  matches(path: Path): boolean {
    if (this.exactPath !== null) return path === this.exactPath;
    const from = this.literalPrefix.length;
    const upto = path.length - this.#literalSuffix.length;
    if (upto < from || !path.startsWith(this.literalPrefix) || !path.endsWith(this.#literalSuffix))
      return false;
    return this.#middlePattern.matches(path, from, upto);
  }

  /** Returns true if a matching path could start with `text`. */
  mayStartWith(text: string): boolean {
    const { literalPrefix } = this;
    if (text.length <= literalPrefix.length) return literalPrefix.startsWith(text);
    if (this.exactPath !== null || !text.startsWith(literalPrefix)) return false;
    this.#patternAfterPrefix ??= new WildcardPattern(this.text.slice(literalPrefix.length));
    return this.#patternAfterPrefix.mayStartWith(text, literalPrefix.length);
  }

  /**
   * Returns an upper bound on the cost of `matches(path)`, so that callers can limit their work per
   * event loop iteration. One unit is a few nanoseconds.
   */
  matchCost(path: Path): number {
    if (this.exactPath !== null) return callCost;
    const length = path.length - this.literalPrefix.length - this.#literalSuffix.length;
    return (
      callCost +
      (Math.min(path.length, this.text.length) >>> 2) +
      this.#middlePattern.matchCost(length)
    );
  }
}

const callCost = 16;

/**
 * Compiles a glob, or returns `null` if it is invalid. The grammar is that of a path, with `*` and
 * `?` allowed in names. The caller checks the length.
 */
export const compileGlob = (text: string): Glob | null =>
  isGlobText(text) ? new Glob(text) : null;

/** Returns the deepest directory whose complete path is contained in `literalPrefix`. */
function getLiteralDirectory(head: string): Path {
  const at = head.lastIndexOf('/');
  return at <= 0 ? rootPath : (head.slice(0, at) as Path);
}
