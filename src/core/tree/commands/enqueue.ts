// Creates the entry of a client in the queue of a lock, and finds the entry before it.
import type { LeaseId } from '../../../base/index.ts';
import { comparePaths, type Path, sequencePath } from '../../paths/index.ts';
import type { Draft } from '../draft.ts';
import type { TreeState } from '../state.ts';
import type { Command, Reply } from '../types.ts';
import type { Refusal } from './guards.ts';
import { applyWrite, isRefusal } from './operations.ts';

/** Creates the file of an `enqueue` command on the lease that was just granted for it. */
export function createQueueEntry(
  draft: Draft,
  state: TreeState,
  { prefix, body }: Extract<Command, { kind: 'enqueue' }>,
  lease: LeaseId,
): Reply | Refusal {
  const outcome = applyWrite(draft, state, { kind: 'create', prefix, body, lease });
  if (isRefusal(outcome)) return outcome;
  const { revision } = outcome;
  return { kind: 'enqueued', revision, lease, previous: findPrevious(draft, prefix, revision) };
}

/** Examines only one path, so that unrelated files cannot make the command slow. */
function findPrevious({ files }: Draft, prefix: string, revision: number): number | null {
  const before = files.lastBefore(sequencePath(prefix, revision) as Path);
  if (before === null || comparePaths(before, sequencePath(prefix, 0) as Path) < 0) return 0;
  const name = before.slice(prefix.length);
  return /^[0-9]{16}$/.test(name) && Number(name) > 0 ? Number(name) : null;
}
