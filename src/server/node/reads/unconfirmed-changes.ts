import { type LeaseId, unreachable } from '../../../base/index.ts';
import {
  accessDirectory,
  ancestorPaths,
  controlDirectory,
  errorFile,
  isBelow,
  keysDirectory,
  nodeDirectoryPath,
  nodeFile,
  type Path,
  parsePath,
  rootPath,
} from '../../../core/paths/index.ts';
import type { Entry } from '../../../core/raft/index.ts';
import {
  type Command,
  changesEtcdAuth,
  leaseKey,
  type Operation,
  type TreeState,
} from '../../../core/tree/index.ts';
import { toChange } from '../../../protocol/index.ts';

/** An upper bound on what some entries would change, found without applying them. */
export class UnconfirmedChanges {
  mayChangePermissions = false;
  readonly #subtrees = new Set<Path>();
  readonly #ancestors = new Set<Path>();

  /** `state` is the state that the entries follow. */
  constructor(state: TreeState, entries: readonly Entry[]) {
    for (const entry of entries) {
      const { body } = toChange(entry);
      if (body.kind === 'membership') this.addSubtree(controlDirectory);
      else if (body.kind === 'command') this.#addCommand(state, body.envelope.command);
    }
  }

  /** Returns true if `path`, or anything below it, may change. */
  affects(path: Path): boolean {
    return (
      this.#ancestors.has(path) ||
      [path, ...ancestorPaths(path)].some((each) => this.#subtrees.has(each))
    );
  }

  addSubtree(path: Path): void {
    this.#subtrees.add(path);
    for (const ancestor of ancestorPaths(path)) this.#ancestors.add(ancestor);
  }

  #addCommand(state: TreeState, command: Command | Operation): void {
    switch (command.kind) {
      case 'get':
      case 'nop':
      case 'grant':
      case 'checkpoint':
      case 'advanceTime':
        return;
      case 'set':
      case 'delete':
      case 'count':
        return this.#addWrite(command.path);
      case 'create':
      case 'enqueue': {
        const directory = command.prefix.slice(0, command.prefix.lastIndexOf('/'));
        return this.#addWrite(parsePath(directory) ?? rootPath);
      }
      case 'deleteTree':
        return this.#addWrite(command.path);
      case 'takeKeys':
        return this.#addWrite(keysDirectory);
      case 'transaction':
        for (const operation of [...command.ifTrue, ...command.ifFalse])
          this.#addCommand(state, operation);
        return;
      case 'revoke':
        return this.#addLeasedFiles(state, [command.lease]);
      case 'expire':
        return this.#addLeasedFiles(state, command.leases);
      case 'expireFiles':
        for (const path of command.paths) this.#addWrite(path);
        return;
      case 'publish': {
        // Heartbeats end almost every log, and would block all listings of the root.
        const { files, node } = command;
        const isHeartbeat = files.every(({ name }) => name === 'applied');
        if (isHeartbeat && state.files.has(nodeFile(node, 'applied'))) return;
        return this.addSubtree(nodeDirectoryPath(node));
      }
      case 'etcd':
        this.mayChangePermissions ||= changesEtcdAuth(command);
        return this.addSubtree(rootPath);
      case 'found':
      case 'raiseVersion':
      case 'unreadable':
        return this.addSubtree(controlDirectory);
      default:
        return unreachable(command);
    }
  }

  /** Files that the entries attach to a lease are already covered by those writes. */
  #addLeasedFiles({ leases }: TreeState, ids: readonly LeaseId[]): void {
    for (const id of ids)
      for (const [path] of leases.get(leaseKey(id))?.files.entries() ?? []) this.#addWrite(path);
  }

  #addWrite(path: Path): void {
    this.mayChangePermissions ||= path === accessDirectory || isBelow(path, accessDirectory);
    this.addSubtree(path);
    this.addSubtree(errorFile);
  }
}
