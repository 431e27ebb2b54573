import type { ClientHistory, GuardedWrite } from '../history.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import type { NaiveTree } from './naive/tree.ts';
import { formatValue } from './text.ts';

/**
 * Checks the rule `fence`: a write guarded by a lock succeeds only if its client is first in the
 * lock's queue at that revision. Tokens therefore never decrease across the writes under one lock,
 * whenever they were sent, and a former holder's write is rejected. A lock reported as held really
 * was held: its file was created at the revision of its token.
 */
export function checkFencing(
  { guardedWrites, lockHolds }: ClientHistory,
  tree: NaiveTree,
  counts: Pick<Counts, 'turns' | 'turnsFenced' | 'turnsWritten'>,
): void {
  counts.turns += lockHolds.filter(({ path }) => isLockPath(path)).length;
  const last = new Map<string, { readonly at: number; readonly token: number }>();
  for (const { at, write } of getSuccessfulWrites(guardedWrites, counts)) {
    const { lockDirectory, fencingToken, operation } = write;
    const before = last.get(lockDirectory);
    if (before !== undefined && before.token > fencingToken) {
      throw new Violation(
        'fence',
        `a write with token ${fencingToken} succeeded at ${at}, after one with token ${before.token} at ${before.at}: ${operation.workload} sent ${formatValue(operation.asked)}`,
      );
    }
    last.set(lockDirectory, { at, token: fencingToken });
    const first = getFirstToken(tree, lockDirectory, at - 1);
    if (first === fencingToken) continue;
    throw new Violation(
      'fence',
      `a write with token ${fencingToken} succeeded at ${at}, but the first token in ${lockDirectory} was ${first ?? 'none'}: ${operation.workload} sent ${formatValue(operation.asked)}`,
    );
  }
}

const isLockPath = (path: string): boolean => path.startsWith('/turns/');

/** Returns the successful writes in revision order. */
function getSuccessfulWrites(
  guarded: readonly GuardedWrite[],
  counts: Pick<Counts, 'turnsFenced' | 'turnsWritten'>,
): { readonly at: number; readonly write: GuardedWrite }[] {
  const done: { readonly at: number; readonly write: GuardedWrite }[] = [];
  for (const write of guarded) {
    const { told } = write.operation;
    if (told?.kind !== 'decided') continue;
    if (told.succeeded) {
      counts.turnsWritten++;
      done.push({ at: told.revision, write });
    } else counts.turnsFenced++;
  }
  return done.sort((a, b) => a.at - b.at);
}

/** Returns the first token in the queue after `revision`, or `null` if the queue was empty. */
const getFirstToken = (tree: NaiveTree, folder: string, revision: number): number | null =>
  tree.walk(`${folder}/*`, revision)[0]?.[1].created ?? null;
