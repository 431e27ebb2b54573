// Plans the undo of the change that a write belongs to, in memory and from one node's history.
import {
  type ChangeReference,
  ClusterError,
  formatShellCommand,
  limits,
  must,
  parseChangeReference,
  toBinaryString,
} from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { type Path, rootPath } from '../../core/paths/index.ts';
import {
  type Change,
  countFiles,
  type Fingerprint,
  formatChangeName,
  toFingerprint,
} from '../../core/undo/index.ts';
import { ignoreErrors, OperationError } from '../errors.ts';
import { findChange } from '../history/changes.ts';
import { planFromHistory } from './from-history.ts';
import { FilePlan, type StoredBody } from './plan.ts';
import { toChangeTarget } from './request.ts';
import { findUnselectedWrites } from './risks.ts';
import { selectSubtree } from './selection.ts';

/** Holds the values of a plan for a caller without a disk. */
class MemoryBodies {
  readonly #bodies: Uint8Array[] = [];
  #bytes = 0;

  /** A browser has no synchronous hash, so a long value stands for itself. */
  readonly fingerprint = (body: Uint8Array): Fingerprint => toFingerprint(body, toBinaryString);

  async add(body: Uint8Array): Promise<StoredBody> {
    this.#bytes += body.length;
    if (this.#bytes > limits.webUndoBytesMax || this.#bodies.length > 4 * limits.webUndoFilesMax)
      throw new TooLargeError();
    return { position: this.#bodies.push(body.slice()) - 1, length: body.length };
  }

  async read({ position }: StoredBody): Promise<Uint8Array> {
    return this.get({ position });
  }

  get({ position }: { readonly position: number }): Uint8Array {
    return must(this.#bodies[position], 'the body must have been added');
  }

  async close(): Promise<void> {}
}

class TooLargeError extends Error {}

export type PlannedUndo = {
  /** The directory that the plan covers. For a move, it is the root instead of the requested one. */
  readonly directory: string;
  readonly change: Change;
  readonly reference: ChangeReference;
  readonly plan: FilePlan;
  readonly bodies: MemoryBodies;
  readonly hasFilesElsewhere: boolean;
  readonly mayPredateHistory: boolean;
};

export const formatUndoCommand = (
  directory: string,
  change: Change,
  ...options: string[]
): string =>
  formatShellCommand([
    'doozer',
    'undo',
    directory,
    '--change',
    formatChangeName(change),
    ...options,
  ]);

/** If the change may have moved files into or out of `directory`, the plan covers the whole tree, or it would leave no copy or two. */
export async function planUndo(
  client: Client,
  directory: Path,
  revision: number,
): Promise<PlannedUndo> {
  const found = await findChange(client, directory, revision);
  if (found === null)
    throw new OperationError(`revision ${revision} is not in this node's history`);
  const command = formatUndoCommand(directory, found.change);
  const reference = must(
    parseChangeReference(formatChangeName(found.change)),
    'a change has a valid name',
  );
  const target = toChangeTarget(selectSubtree(directory), reference);
  const bodies = new MemoryBodies();
  const plan = new FilePlan(bodies, target.selection, {
    isOneChange: true,
    isOnlyDeleted: false,
    isForced: false,
  });
  try {
    if (countFiles(found.change) > limits.webUndoFilesMax) throw new TooLargeError();
    await planFromHistory(client, client, target, plan, true);
    // The dropped write of a guessed change may be the deletion of a moved file.
    if (plan.listSkipped('busyFile').length > 0)
      throw new ClusterError('ERR_COMPACTED', 'a write may have been dropped');
  } catch (error) {
    if (error instanceof TooLargeError)
      throw new OperationError(`this change is too large for the page. Run "${command}".`);
    ignoreErrors('ERR_COMPACTED')(error);
    throw new OperationError(
      `this node's history lacks a part of the change. To use the other nodes and the backup, run "${command}".`,
    );
  }
  const { any, busy, movedFrom, written } = await findUnselectedWrites(client, target, plan);
  const mayMoveOut = written !== null && found.change.deletedCount > 0;
  if (movedFrom !== null || mayMoveOut || (busy !== null && found.change.writtenCount > 0))
    return planUndo(client, rootPath, revision);
  return {
    ...found,
    reference,
    directory,
    plan,
    bodies,
    hasFilesElsewhere: (any ?? busy) !== null,
  };
}
