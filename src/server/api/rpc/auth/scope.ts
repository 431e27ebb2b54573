import { ClusterError, findFirst, truncateForMessage, utf8 } from '../../../../base/index.ts';
import {
  accessDirectory,
  anySequencePath,
  comparePaths,
  compileGlob,
  controlDirectory,
  etcdAuthDirectory,
  type Glob,
  isAtOrBelow,
  keySpaceFile,
  type Path,
  parentPath,
  parsePath,
  rootPath,
  seenDirectory,
} from '../../../../core/paths/index.ts';
import { coversWeights, isWeightPath, mayContainWeights } from '../../../../core/services/index.ts';
import {
  type Command,
  computeBytesDigest,
  type EtcdAction,
  type EtcdKeyRange,
  type EtcdOperation,
  type Operation,
  type UserAccess,
  type VisibleLease,
} from '../../../../core/tree/index.ts';
import { toRangePaths } from './etcd-ranges.ts';

/**
 * Creates a permission error. `needed` names the missing permission; if it is empty, the message
 * gives no detail.
 */
export const permissionDenied = (needed = ''): ClusterError =>
  new ClusterError('ERR_ACCESS_DENIED', `permission denied${needed && `: this needs ${needed}`}`);

export const writerRequirementText = 'permission to write, and this client is read-only';
export const operatorRequirementText = 'the read-write secret of the nodes';

/**
 * A range that may contain readable files: the path `pathOrPrefix` if `isExact`, otherwise all paths that
 * start with `pathOrPrefix`.
 */
export type ReadableRange = { readonly pathOrPrefix: Path; readonly isExact: boolean };

/** Only operators can see these directories, regardless of an account's globs. */
export const hiddenDirectories: readonly Path[] = [
  accessDirectory,
  seenDirectory,
  etcdAuthDirectory,
];
const isHidden = (path: Path): boolean =>
  hiddenDirectories.some((directory) => isAtOrBelow(path, directory));

/** Returns true if a pattern of the form `TEXT**` matches every path that starts with `prefix`. */
const coversPrefix = (globs: readonly Glob[], prefix: string): boolean =>
  globs.some(
    ({ text, literalPrefix }) => prefix.startsWith(literalPrefix) && text === `${literalPrefix}**`,
  );

/**
 * The paths that a client other than an operator may read and write. Write permission implies read
 * permission.
 */
export class Scope {
  readonly #readableGlobs: readonly Glob[];
  readonly #writableGlobs: readonly Glob[];
  /** The account whose leases are visible, or `null` if all leases are. */
  readonly leaseOwner: string | null;
  /** Present if the client is an etcd user. */
  readonly userAccess?: UserAccess;
  /** The readable ranges in walk order. No range contains another. */
  readonly readableRanges: readonly ReadableRange[];
  #id: number | null = null;

  constructor(read: readonly Glob[], write: readonly Glob[], leaseOwner: string | null) {
    this.#readableGlobs = [...read, ...write];
    this.#writableGlobs = write;
    this.leaseOwner = leaseOwner;
    this.readableRanges = toReadableRanges(this.#readableGlobs);
  }

  /** A positive 48-bit hash of the read permissions, which is the same on every node. */
  get id(): number {
    if (this.#id === null) {
      const rules = [...new Set(this.listReadRules())].sort();
      const { a, b } = computeBytesDigest(utf8(JSON.stringify(rules)));
      this.#id = (a >>> 0) * 2 ** 16 + (b >>> 16) || 1;
    }
    return this.#id;
  }

  /** Returns strings that together determine `mayRead`. */
  protected listReadRules(): readonly string[] {
    return this.#readableGlobs.map(({ text }) => text);
  }

  get writableGlobs(): readonly Glob[] {
    return this.#writableGlobs;
  }

  get canReadAny(): boolean {
    return this.#readableGlobs.length > 0;
  }

  get canWriteAny(): boolean {
    return this.#writableGlobs.length > 0;
  }

  /** etcd's recipes open a session even to observe an election, so named readers need leases too. */
  get mayOwnEtcdLeases(): boolean {
    return this.canWriteAny || (this.canReadAny && this.leaseOwner !== null);
  }

  mayRead(path: Path): boolean {
    return this.#readableGlobs.some((glob) => glob.matches(path)) && !isHidden(path);
  }

  /** Returns true if a path below `directory` may be readable. */
  mayReadBelow(directory: Path): boolean {
    const text = directory === rootPath ? '/' : `${directory}/`;
    return this.#readableGlobs.some((glob) => glob.mayStartWith(text)) && !isHidden(directory);
  }

  /**
   * Returns true if the client may see every name in `directory`. One exception is not detected: in
   * the root, `/ctl` is invisible if it contains only hidden directories.
   */
  mayReadAllIn(directory: Path): boolean {
    if (directory === controlDirectory) return false;
    const text = directory === rootPath ? '/' : `${directory}/`;
    return coversPrefix(this.#readableGlobs, text);
  }

  /**
   * Returns true if one pattern grants access to all possible etcd keys in the range. A range is
   * never filtered, because its compares and counts would then be wrong.
   */
  mayAccessRange(access: 'read' | 'write', range: EtcdKeyRange): boolean {
    const globs = access === 'read' ? this.#readableGlobs : this.#writableGlobs;
    const { isExact, pathOrPrefix } = toRangePaths(range);
    return isExact
      ? globs.some((glob) => glob.matches(pathOrPrefix))
      : coversPrefix(globs, pathOrPrefix);
  }

  maySeeLease({ owner }: Pick<VisibleLease, 'owner'>): boolean {
    return this.canReadAny && (this.leaseOwner === null || this.leaseOwner === owner);
  }

  /**
   * Returns the highest directory above `path` with nothing readable below it, or `null` if there
   * is none.
   */
  findHiddenAncestor(path: Path): Path | null {
    const parent = parentPath(path);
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
  checkVisible(what: 'path' | 'glob', text: string): ClusterError | null {
    if (what === 'glob') {
      const glob = compileGlob(text);
      return glob && this.#checkGlob(glob);
    }
    const path = parsePath(text);
    if (path === null) return null;
    // Revealing that the path is a directory is safe, because the readable files below it already
    // show that.
    return this.mayReadBelow(path) ? null : this.checkRead(path);
  }

  checkRead(path: Path): ClusterError | null {
    if (this.mayRead(path)) return null;
    return permissionDenied(
      isHidden(path) ? operatorRequirementText : `permission to read "${truncateForMessage(path)}"`,
    );
  }

  /**
   * Checks a glob query. Unreadable matches are filtered out later, so it is rejected only if no
   * match could be readable.
   */
  #checkGlob(glob: Glob): ClusterError | null {
    if (glob.exactPath !== null) return this.checkRead(glob.exactPath);
    if (isHidden(glob.baseDirectory)) return permissionDenied(operatorRequirementText);
    if (this.#readableGlobs.some((readable) => readable.mayStartWith(glob.literalPrefix)))
      return null;
    return permissionDenied(
      `permission to read a path that matches "${truncateForMessage(glob.text)}"`,
    );
  }

  checkCommand(command: Command): ClusterError | null {
    switch (command.kind) {
      case 'set':
      case 'delete':
      case 'count':
      case 'create':
        return this.#checkOperation(command);
      case 'enqueue':
        return this.#checkOperation({ ...command, kind: 'create' });
      case 'nop':
      case 'grant':
      case 'revoke':
        return this.#checkCanWriteSomePath();
      case 'etcd':
        return this.#checkEtcd(command.action);
      case 'deleteTree':
        return this.#checkDeleteTree(command.path);
      case 'takeKeys':
        return this.#checkTakeKeys(command);
      case 'transaction': {
        const { compares, ifTrue, ifFalse } = command;
        for (const { path } of compares) {
          const error = this.checkRead(path);
          if (error !== null) return error;
        }
        for (const operation of [...ifTrue, ...ifFalse]) {
          const error = this.#checkOperation(operation);
          if (error !== null) return error;
        }
        return null;
      }
      default:
        return permissionDenied(operatorRequirementText);
    }
  }

  /**
   * Requires one pattern that covers every possible file below `directory`, because the tree applies
   * the command without knowing the client's permissions.
   */
  #checkDeleteTree(directory: Path): ClusterError | null {
    if (isAtOrBelow(directory, controlDirectory)) return permissionDenied(operatorRequirementText);
    const prefix = directory === rootPath ? '/' : `${directory}/`;
    const globs = mayContainWeights(directory)
      ? this.#writableGlobs.filter(coversWeights)
      : this.#writableGlobs;
    if (coversPrefix(globs, prefix)) return null;
    return permissionDenied(`permission to write all of "${truncateForMessage(prefix)}**"`);
  }

  #checkCanWriteSomePath(): ClusterError | null {
    return this.canWriteAny ? null : permissionDenied(writerRequirementText);
  }

  #checkEtcd(action: EtcdAction | EtcdOperation): ClusterError | null {
    switch (action.kind) {
      case 'range':
        return this.#checkRange('read', action);
      case 'put':
        return this.#checkRange('write', { key: action.key, rangeEnd: '' });
      case 'deleteRange':
        return this.#checkRange('write', action);
      case 'txn':
        for (const compare of action.compares) {
          const error = this.#checkRange('read', compare);
          if (error !== null) return error;
        }
        for (const operation of [...action.success, ...action.failure]) {
          const error = this.#checkEtcd(operation);
          if (error !== null) return error;
        }
        return null;
      case 'compact':
        return this.#checkRange('write', { key: '\0', rangeEnd: '\0' });
      case 'grant':
      case 'revoke':
        return this.mayOwnEtcdLeases ? null : this.#checkCanWriteSomePath();
      default:
        return permissionDenied(operatorRequirementText);
    }
  }

  #checkRange(access: 'read' | 'write', range: EtcdKeyRange): ClusterError | null {
    if (this.mayAccessRange(access, range)) return null;
    const { isExact, pathOrPrefix } = toRangePaths(range);
    const pattern = `${truncateForMessage(pathOrPrefix)}${isExact ? '' : '**'}`;
    return permissionDenied(`permission to ${access} "${pattern}"`);
  }

  /**
   * Write permission on a key space's file allows taking keys from it, but no other change to it.
   */
  #checkTakeKeys({ begin, space }: Extract<Command, { kind: 'takeKeys' }>): ClusterError | null {
    if (begin !== null) return permissionDenied(operatorRequirementText);
    const file = keySpaceFile(space);
    if (this.#writableGlobs.some((glob) => glob.matches(file))) return null;
    return permissionDenied(`permission to write "${file}"`);
  }

  #checkOperation(operation: Operation): ClusterError | null {
    if (operation.kind === 'get') return this.checkRead(operation.path);
    if (operation.kind !== 'create') return this.#checkWrite(operation.path, operation.path);
    return this.#checkWrite(anySequencePath(operation.prefix) as Path, operation.prefix);
  }

  #checkWrite(path: Path, text: string): ClusterError | null {
    if (isAtOrBelow(path, controlDirectory)) return permissionDenied(operatorRequirementText);
    const matching = this.#writableGlobs.filter((glob) => glob.matches(path));
    if (matching.length === 0)
      return permissionDenied(`permission to write "${truncateForMessage(text)}"`);
    if (!isWeightPath(path) || matching.some(coversWeights)) return null;
    return permissionDenied(
      `permission to write all of /service, or a glob that ends in ".weight", for "${truncateForMessage(text)}"`,
    );
  }
}

/**
 * Returns the highest directory above `path` for which `predicate` is true, or `null`. It must then be true
 * for all lower ones too, so a binary search finds it even in a very deep path.
 */
export function highestAncestor(path: Path, predicate: (directory: Path) => boolean): Path | null {
  const ends: number[] = [];
  for (let at = 0; at !== -1; at = path.indexOf('/', at + 1)) ends.push(at);
  const ancestor = (nth: number): Path =>
    nth === 0 ? rootPath : (path.slice(0, ends[nth]) as Path);
  const first = findFirst(0, ends.length, (nth) => predicate(ancestor(nth)));
  return first < ends.length ? ancestor(first) : null;
}

export const emptyScope = new Scope([], [], null);

function toReadableRanges(globs: readonly Glob[]): readonly ReadableRange[] {
  const all = globs
    .map(({ literalPrefix, exactPath }) => ({
      pathOrPrefix: literalPrefix as Path,
      isExact: exactPath !== null,
    }))
    // For equal heads, the prefix range comes first because it contains the exact one.
    .sort(
      (a, b) =>
        comparePaths(a.pathOrPrefix, b.pathOrPrefix) || Number(a.isExact) - Number(b.isExact),
    );
  const readableRanges: ReadableRange[] = [];
  for (const range of all) {
    const last = readableRanges.at(-1);
    const isCovered = last?.isExact
      ? range.isExact && range.pathOrPrefix === last.pathOrPrefix
      : last !== undefined && range.pathOrPrefix.startsWith(last.pathOrPrefix);
    if (!isCovered) readableRanges.push(range);
  }
  return readableRanges;
}
