import { isGlobText, type Path, parsePath, rootPath } from './path.ts';
import { Wildcards } from './wildcards.ts';

/**
 * A pattern that matches whole paths. `?` matches one character other than `/`, `*` matches any
 * sequence without `/`, and `**` matches any sequence. There are no character classes or escapes.
 * `/**` matches every path including `/`, and `/a/**` does not match `/a`.
 */
export class Glob {
  readonly text: string;
  /** The only matching path, if the pattern has no wildcard. */
  readonly exact: Path | null;
  /** The literal text before the first wildcard. */
  readonly head: string;
  /** The deepest directory that contains every match. The root counts as containing itself. */
  readonly prefix: Path;
  /** The literal text after the last wildcard. */
  readonly #tail: string;
  /** The part between `head` and `#tail`, which starts and ends with a wildcard. */
  readonly #middle: Wildcards;
  /** The part after `head`, compiled on first use. */
  #rest: Wildcards | null = null;

  constructor(text: string) {
    this.text = text;
    const first = text.search(/[*?]/);
    this.exact = first === -1 ? parsePath(text) : null;
    this.head = first === -1 ? text : text.slice(0, first);
    const last = Math.max(text.lastIndexOf('*'), text.lastIndexOf('?'));
    this.#tail = first === -1 ? '' : text.slice(last + 1);
    this.#middle = new Wildcards(first === -1 ? '' : text.slice(first, last + 1));
    this.prefix = getLiteralDirectory(this.head);
  }

  matches(path: Path): boolean {
    if (this.exact !== null) return path === this.exact;
    const from = this.head.length;
    const upto = path.length - this.#tail.length;
    if (upto < from || !path.startsWith(this.head) || !path.endsWith(this.#tail)) return false;
    return this.#middle.matches(path, from, upto);
  }

  /** Returns true if a matching path could start with `text`. */
  mayStartWith(text: string): boolean {
    const { head } = this;
    if (text.length <= head.length) return head.startsWith(text);
    if (this.exact !== null || !text.startsWith(head)) return false;
    this.#rest ??= new Wildcards(this.text.slice(head.length));
    return this.#rest.mayStartWith(text, head.length);
  }

  /**
   * Returns an upper bound on the cost of `matches(path)`, so that callers can limit their work per
   * event loop iteration. One unit is a few nanoseconds.
   */
  cost(path: Path): number {
    if (this.exact !== null) return callCost;
    const length = path.length - this.head.length - this.#tail.length;
    return callCost + (Math.min(path.length, this.text.length) >>> 2) + this.#middle.cost(length);
  }
}

const callCost = 16;

/**
 * Compiles a glob, or returns `null` if it is invalid. The grammar is that of a path, with `*` and
 * `?` allowed in names. The caller checks the length.
 */
export const compileGlob = (text: string): Glob | null =>
  isGlobText(text) ? new Glob(text) : null;

/** Returns the deepest directory whose complete path is contained in `head`. */
function getLiteralDirectory(head: string): Path {
  const at = head.lastIndexOf('/');
  return at <= 0 ? rootPath : (head.slice(0, at) as Path);
}
