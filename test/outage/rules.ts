// The rules that every call must keep in every state. Each function throws if its rule is broken.
import type { Column } from './states.ts';
import type { Outcome } from './table.ts';

export const describeOutcome = (outcome: Outcome): string =>
  outcome.kind === 'error'
    ? `${outcome.error?.code ?? outcome.error?.name}: ${outcome.error?.message}`
    : JSON.stringify(outcome);

/** Rule 1, for a file that every node had stored before the rows began. */
export function checkRead(column: Column, result: 'found' | 'missing' | 'error'): void {
  if (result === 'missing' && column.retains !== 'nothing')
    throw new Error('rule 1: a stored file was reported as missing');
}

/** Rule 2, and its converse: a write that was acknowledged has happened, unless its data is gone. */
export function checkEffect(
  column: Column,
  told: 'done' | 'none' | 'unknown',
  hasHappened: boolean,
  detail = '',
): void {
  if (told === 'none' && hasHappened)
    throw new Error(`rule 2: it took effect, but the caller was told otherwise: ${detail}`);
  if (told === 'done' && !hasHappened && column.retains === 'all')
    throw new Error('rule 2: it was reported as done, but had no effect');
}

/** Rule 3, for a block that ended with `own` before its cleanup. */
export function checkOutcomeStands(own: Outcome, seen: Outcome): void {
  const resultOf = (outcome) => (outcome.kind === 'error' ? outcome.error : outcome.value);
  if (seen.kind !== own.kind || resultOf(seen) !== resultOf(own))
    throw new Error(`rule 3: the cleanup replaced the outcome with ${describeOutcome(seen)}`);
}

/** Rule 4, some time after the cluster has returned. */
export function checkNotQuiet(status: 'resumed' | 'failed' | 'quiet'): void {
  if (status === 'quiet') throw new Error('rule 4: it neither resumed nor reported an error');
}
