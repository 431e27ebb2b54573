import { parsePath, pathSyntaxHint } from '../../core/paths/index.ts';
import { badPathError, checkAbsolute } from '../common/index.ts';
import type { Branches, Compare } from './transaction.ts';

/** Converts between the paths of a namespace and those of the tree. */
export class PathPrefix {
  /** The namespace's directory, or the empty string for the whole tree. */
  readonly #directory: string;

  constructor(directory = '') {
    this.#directory = directory;
  }

  /** Returns the prefix of a nested namespace. @throws ERR_BAD_PATH. */
  nest(directory: string): PathPrefix {
    if (directory === '/' && this.#directory === '') return this;
    // With an empty id, `/tenants/${id}` would give access to every tenant.
    if (/(?:^|[^/])\/$/.test(directory)) {
      const remedy = directory === '/' ? 'use the outer namespace' : 'omit the last slash';
      const reason = 'it ends in an empty name, as when a variable is not set';
      throw badPathError(directory, `${reason}. If you mean all of it, ${remedy}`);
    }
    if (parsePath(directory) === null) throw badPathError(directory, pathSyntaxHint);
    return new PathPrefix(this.#directory + directory);
  }

  /** Prefixes a path or glob. A relative one is rejected, because it would name a sibling of the namespace. */
  prepend(path: string): string {
    if (this.#directory === '') return path;
    checkAbsolute(path);
    return this.#directory + path;
  }

  /** Like `add`, but `/` stands for the namespace's own directory. */
  prependToDirectory(path: string): string {
    return path === '/' && this.#directory !== '' ? this.#directory : this.prepend(path);
  }

  prependToTransaction(branches: Branches): Branches {
    const add = <Part extends { readonly path: string } | { readonly prefix: string }>(
      part: Part,
    ): Part => {
      // The operations of `Queue.adding` name the same files in every namespace.
      if ('isAbsolute' in part) return part;
      return 'path' in part
        ? { ...part, path: this.prepend(part.path) }
        : { ...part, prefix: this.prepend(part.prefix) };
    };
    const { compares, ifFalse, ifTrue } = branches;
    return {
      compares: compares.map((compare) => this.prependToCompare(compare)),
      ifTrue: ifTrue.map(add),
      ifFalse: ifFalse.map(add),
    };
  }

  /** The guard of a lock names its file in the whole tree, so that it holds in every namespace. */
  prependToCompare<Given extends Compare>(compare: Given): Given {
    const path =
      'absolutePath' in compare ? String(compare.absolutePath) : this.prepend(compare.path);
    return { ...compare, path };
  }

  /** Returns a file or event of a response with its path relative to the namespace. */
  strip<Item extends { readonly path: string }>(item: Item): Item {
    return this.#directory === ''
      ? item
      : { ...item, path: item.path.slice(this.#directory.length) };
  }
}
