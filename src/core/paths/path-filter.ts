import { displayEtcdKey, displayEtcdNames } from './etcd-display.ts';
import { endOfSubtree, type Path, rootPath } from './path.ts';
import { WildcardPattern } from './wildcards.ts';

type ScannedFiles = { scan(after: Path, skipsFirst: boolean, within: Path): Iterable<Path | null> };

const nonAscii = /[^ -~]/gu;
/** Bounds the number of a path's directories that are compared with the start of a glob. */
const prefixLengthMax = 100;

/** Returns the ways in which the page displays a path, in lower case. */
function listSpellings(path: string): string[] {
  const key = displayEtcdKey(path);
  if (key === null) return [path.toLowerCase()];
  return [path, key, displayEtcdNames(path)].map((spelling) => spelling.toLowerCase());
}

/**
 * Matches the paths and etcd keys that contain a text, in any letter case. A text with wildcards is
 * a glob, which must match in full if it starts with a slash. Every text is valid.
 */
export class PathFilter {
  readonly #text: string;
  readonly #nonAsciiCharacters: readonly string[];
  readonly #pattern: WildcardPattern | null;
  readonly #requiredPrefix: string;

  constructor(given: string) {
    const text = given.toLowerCase();
    const wildcardAt = text.search(/[*?]/);
    const isAnchored = wildcardAt !== -1 && text.startsWith('/');
    const glob = isAnchored ? text.replace(/\/$/, '/**') : `**${text}**`;
    this.#text = text;
    this.#nonAsciiCharacters = [...new Set(text.match(nonAscii))].slice(0, 31);
    this.#pattern = wildcardAt === -1 ? null : new WildcardPattern(this.#toAscii(glob));
    this.#requiredPrefix = isAnchored ? text.slice(0, Math.min(wildcardAt, prefixLengthMax)) : '';
  }

  matches(path: Path): boolean {
    return listSpellings(path).some((spelling) => {
      // The URL of a file ends in a slash too.
      if (this.#pattern === null) return `${spelling}/`.includes(this.#text);
      const ascii = this.#toAscii(spelling);
      return this.#pattern.matches(ascii, 0, ascii.length);
    });
  }

  /** Like `view.files.scan`, which also yields unreadable paths, but skips directories without a match. */
  *scanCandidates(
    { files }: { readonly files: ScannedFiles },
    after: Path | null,
  ): Generator<Path | null, void> {
    for (let next: Path | null = after ?? rootPath; next !== null;) {
      const paths = files.scan(next, true, rootPath);
      next = null;
      for (const path of paths) {
        yield path;
        const excluded = path && this.#findExcludedDirectory(path);
        if (excluded === null) continue;
        next = endOfSubtree(excluded);
        break;
      }
    }
  }

  #findExcludedDirectory(path: Path): Path | null {
    const prefix = this.#requiredPrefix;
    if (prefix.length <= 1) return null;
    for (let end = path.indexOf('/', 1); end !== -1; end = path.indexOf('/', end + 1)) {
      const spellings = listSpellings(path.slice(0, end + 1));
      if (spellings.some((each) => each.startsWith(prefix))) return null;
      if (!spellings.some((each) => prefix.startsWith(each))) return path.slice(0, end) as Path;
    }
    return null;
  }

  /** `WildcardPattern` knows only ASCII, so control codes stand in for the filter's other characters. */
  #toAscii(text: string): string {
    return text.replace(nonAscii, (character) =>
      String.fromCharCode(this.#nonAsciiCharacters.indexOf(character) + 1),
    );
  }
}
