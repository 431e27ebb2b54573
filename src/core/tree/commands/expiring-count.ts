// Creates a counter that expires, for a `count` command with a length.
import type { LeaseId } from '../../../base/index.ts';
import type { Draft } from '../draft.ts';
import type { TreeState } from '../state.ts';
import type { Count, Reply } from '../types.ts';
import type { Refusal } from './guards.ts';
import { count, isRefusal } from './operations.ts';

/** Creates the counter on the lease that was just granted for it. */
export function createCounter(
  draft: Draft,
  state: TreeState,
  command: Count,
  lease: LeaseId,
): Reply | Refusal {
  const outcome = count(draft, state, command, lease);
  if (isRefusal(outcome)) return outcome;
  return { kind: 'counted', revision: outcome.revision, value: outcome.counterValue };
}
