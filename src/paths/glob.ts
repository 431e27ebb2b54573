import { isGlobText, type Path, parsePath, rootPath } from './path.ts';
import { Wildcards } from './wildcards.ts';

/**
 * A pattern over whole paths. `?` is one character but not `/`, `*` any run without `/`, `**` any
 * run; there are no classes and no escapes. So `/**` matches every path, `/` included, and `/a/**`
 * does not match `/a`.
 */
export class Glob {
  readonly text: string;
  /** The one path that matches, when the pattern holds no wildcard. */
  readonly exact: Path | null;
  /** What every match begins with: the text before the first wildcard. */
  readonly head: string;
  /** The lowest directory that every match lies in (the root lies in itself). */
  readonly prefix: Path;
  /** What every match ends with: the text after the last wildcard. */
  readonly #tail: string;
  /** The part between `head` and `#tail`, which starts and ends with a wildcard. */
  readonly #middle: Wildcards;
  /** The part after `head`; created by the first `mayBegin`. */
  #rest: Wildcards | null = null;

  constructor(text: string) {
    this.text = text;
    const first = text.search(/[*?]/);
    this.exact = first === -1 ? parsePath(text) : null;
    this.head = first === -1 ? text : text.slice(0, first);
    const last = Math.max(text.lastIndexOf('*'), text.lastIndexOf('?'));
    this.#tail = first === -1 ? '' : text.slice(last + 1);
    this.#middle = new Wildcards(first === -1 ? '' : text.slice(first, last + 1));
    this.prefix = directoryOf(this.head);
  }

  matches(path: Path): boolean {
    if (this.exact !== null) return path === this.exact;
    const from = this.head.length;
    const upto = path.length - this.#tail.length;
    if (upto < from || !path.startsWith(this.head) || !path.endsWith(this.#tail)) return false;
    return this.#middle.matches(path, from, upto);
  }

  /** Returns true if a matching path could start with `text`. */
  mayBegin(text: string): boolean {
    const { head } = this;
    if (text.length <= head.length) return head.startsWith(text);
    if (this.exact !== null || !text.startsWith(head)) return false;
    this.#rest ??= new Wildcards(this.text.slice(head.length));
    return this.#rest.mayBegin(text, head.length);
  }

  /**
   * An upper bound on the work of `matches(path)`, for callers that share out the event loop. One
   * unit is a few nanoseconds.
   */
  cost(path: Path): number {
    if (this.exact !== null) return callCost;
    const length = path.length - this.head.length - this.#tail.length;
    return callCost + (Math.min(path.length, this.text.length) >>> 2) + this.#middle.cost(length);
  }
}

const callCost = 16;

/**
 * `text` as a pattern, or `null` when it is none: the same grammar as a path, with `*` and `?`
 * allowed anywhere in a name. How long it may be is the caller's to check.
 */
export const compileGlob = (text: string): Glob | null =>
  isGlobText(text) ? new Glob(text) : null;

/** The last directory that `head` names in full. */
function directoryOf(head: string): Path {
  const at = head.lastIndexOf('/');
  return at <= 0 ? rootPath : (head.slice(0, at) as Path);
}
