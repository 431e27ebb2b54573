import { ClusterError, shown } from '../../../../base/index.ts';
import {
  accessFolder,
  anySequencePath,
  comparePaths,
  compileGlob,
  controlFolder,
  type Glob,
  isBelow,
  keySpaceFile,
  type Path,
  parentOf,
  parsePath,
  rootPath,
  seenFolder,
} from '../../../../core/paths/index.ts';
import { coversWeights, isWeightPath } from '../../../../core/services/index.ts';
import type { Command, Operation, SeenLease } from '../../../../core/tree/index.ts';

/**
 * Creates a permission error. `needed` names the missing permission; if it is empty, the message
 * gives no detail.
 */
export const denied = (needed = ''): ClusterError =>
  new ClusterError('ERR_ACCESS_DENIED', `permission denied${needed && `: this needs ${needed}`}`);

export const operatorNeeded = 'the read-write secret of the nodes';

/**
 * A range that may contain readable files: the path `head` if `isExact`, otherwise all paths that
 * start with `head`.
 */
export type Stretch = { readonly head: Path; readonly isExact: boolean };

const isIn = (path: Path, folder: Path): boolean => path === folder || isBelow(path, folder);

/** Only operators can see these directories, regardless of an account's globs. */
export const hiddenFolders: readonly Path[] = [accessFolder, seenFolder];
const isHidden = (path: Path): boolean => hiddenFolders.some((folder) => isIn(path, folder));

/**
 * The paths that a client other than an operator may read and write. Write permission implies read
 * permission.
 */
export class Scope {
  readonly #readable: readonly Glob[];
  readonly #writable: readonly Glob[];
  /** The account whose leases are visible, or `null` if all leases are. */
  readonly owner: string | null;
  /** The readable ranges in walk order. No range contains another. */
  readonly stretches: readonly Stretch[];

  constructor(read: readonly Glob[], write: readonly Glob[], owner: string | null) {
    this.#readable = [...read, ...write];
    this.#writable = write;
    this.owner = owner;
    this.stretches = stretchesOf(this.#readable);
  }

  get reads(): boolean {
    return this.#readable.length > 0;
  }

  get writes(): boolean {
    return this.#writable.length > 0;
  }

  mayRead(path: Path): boolean {
    return this.#readable.some((glob) => glob.matches(path)) && !isHidden(path);
  }

  /** Returns true if a path below `directory` may be readable. */
  mayReadBelow(directory: Path): boolean {
    const text = directory === rootPath ? '/' : `${directory}/`;
    return this.#readable.some((glob) => glob.mayBegin(text)) && !isHidden(directory);
  }

  /**
   * Returns true if every name in `directory` is visible. The exception is `/ctl` in the root,
   * which is invisible if it contains only hidden directories.
   */
  readsAllIn(directory: Path): boolean {
    if (directory === controlFolder) return false;
    const text = directory === rootPath ? '/' : `${directory}/`;
    return this.#readable.some(
      ({ text: all, head }) => all === `${head}**` && text.startsWith(head),
    );
  }

  seesLease({ owner }: Pick<SeenLease, 'owner'>): boolean {
    return this.reads && (this.owner === null || this.owner === owner);
  }

  /**
   * Returns the highest directory above `path` with nothing readable below it, or `null` if there
   * is none.
   */
  hiddenAbove(path: Path): Path | null {
    const parent = parentOf(path);
    if (parent === null || this.mayReadBelow(parent)) return null;
    // If nothing below a directory is readable, the same holds for its subdirectories.
    return highestAncestor(path, (directory) => !this.mayReadBelow(directory));
  }

  // The checks below return the error, or `null` if access is allowed. They never depend on the
  // tree's contents.

  /**
   * Checks a read of a path (`place`) or a glob (`matches`). Invalid paths and globs pass, because
   * they reveal nothing. A path also passes if it may be a directory with readable files; a get
   * that finds no such directory must then call `checkRead`.
   */
  toSee(what: 'place' | 'matches', text: string): ClusterError | null {
    if (what === 'matches') {
      const glob = compileGlob(text);
      return glob && this.#toMatch(glob);
    }
    const path = parsePath(text);
    if (path === null) return null;
    // That the path is a directory reveals no more than the readable files in it do.
    return this.mayReadBelow(path) ? null : this.toRead(path);
  }

  toRead(path: Path): ClusterError | null {
    if (this.mayRead(path)) return null;
    return denied(isHidden(path) ? operatorNeeded : `permission to read "${shown(path)}"`);
  }

  /**
   * Checks a glob query. Unreadable matches are filtered out later, so it is rejected only if no
   * match could be readable.
   */
  #toMatch(glob: Glob): ClusterError | null {
    if (glob.exact !== null) return this.toRead(glob.exact);
    if (isHidden(glob.prefix)) return denied(operatorNeeded);
    if (this.#readable.some((readable) => readable.mayBegin(glob.head))) return null;
    return denied(`permission to read a path that matches "${shown(glob.text)}"`);
  }

  toDo(command: Command): ClusterError | null {
    switch (command.kind) {
      case 'set':
      case 'delete':
      case 'count':
      case 'create':
        return this.#toOperate(command);
      case 'nop':
      case 'grant':
      case 'revoke':
        return this.writes ? null : denied('permission to write at least one path');
      case 'takeKeys':
        return this.#toTakeKeys(command);
      case 'transaction': {
        const { compares, ifTrue, ifFalse } = command;
        for (const { path } of compares) {
          const why = this.toRead(path);
          if (why !== null) return why;
        }
        for (const operation of [...ifTrue, ...ifFalse]) {
          const why = this.#toOperate(operation);
          if (why !== null) return why;
        }
        return null;
      }
      default:
        return denied(operatorNeeded);
    }
  }

  /**
   * Write permission on a key space's file allows taking keys from it, but no other change to it.
   */
  #toTakeKeys({ begin, space }: Extract<Command, { kind: 'takeKeys' }>): ClusterError | null {
    if (begin !== null) return denied(operatorNeeded);
    const file = keySpaceFile(space);
    if (this.#writable.some((glob) => glob.matches(file))) return null;
    return denied(`permission to write "${file}"`);
  }

  #toOperate(operation: Operation): ClusterError | null {
    if (operation.kind === 'get') return this.toRead(operation.path);
    if (operation.kind !== 'create') return this.#toWrite(operation.path, operation.path);
    return this.#toWrite(anySequencePath(operation.prefix) as Path, operation.prefix);
  }

  #toWrite(path: Path, text: string): ClusterError | null {
    if (isIn(path, controlFolder)) return denied(operatorNeeded);
    const matching = this.#writable.filter((glob) => glob.matches(path));
    if (matching.length === 0) return denied(`permission to write "${shown(text)}"`);
    if (!isWeightPath(path) || matching.some(coversWeights)) return null;
    return denied(
      `permission to write all of /service, or a glob that ends in ".weight", for "${shown(text)}"`,
    );
  }
}

/**
 * Returns the highest directory above `path` for which `holds` is true, or `null`. It must then be true
 * for all lower ones too, so a binary search finds it even in a very deep path.
 */
export function highestAncestor(path: Path, holds: (directory: Path) => boolean): Path | null {
  const ends: number[] = [];
  for (let at = 0; at !== -1; at = path.indexOf('/', at + 1)) ends.push(at);
  const ancestor = (nth: number): Path =>
    nth === 0 ? rootPath : (path.slice(0, ends[nth]) as Path);
  let [low, high] = [0, ends.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(ancestor(middle))) high = middle;
    else low = middle + 1;
  }
  return low < ends.length ? ancestor(low) : null;
}

export const nothing = new Scope([], [], null);

function stretchesOf(globs: readonly Glob[]): readonly Stretch[] {
  const all = globs
    .map(({ head, exact }) => ({ head: head as Path, isExact: exact !== null }))
    // For equal heads, the prefix range comes first because it contains the exact one.
    .sort((a, b) => comparePaths(a.head, b.head) || Number(a.isExact) - Number(b.isExact));
  const stretches: Stretch[] = [];
  for (const one of all) {
    const isHeld = stretches.some(({ head, isExact }) =>
      isExact ? one.isExact && one.head === head : one.head.startsWith(head),
    );
    if (!isHeld) stretches.push(one);
  }
  return stretches;
}
