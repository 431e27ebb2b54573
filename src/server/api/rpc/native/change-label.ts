// Decides what a write records of the change that it belongs to.
import {
  type ChangeLabel,
  type ChangePurpose,
  ClusterError,
  changeIdHint,
  findPurposeProblem,
  isChangeId,
  truncateForMessage,
  unstatedPurpose,
} from '../../../../base/index.ts';

type ChangeFields = {
  readonly changeId?: string | undefined;
  readonly purpose?: ChangePurpose | undefined;
};

/** Returns `undefined` if the request names no change. */
export function toLabel({
  changeId: tag,
  purpose,
}: ChangeFields): ChangeLabel | ClusterError | undefined {
  if (tag === undefined) return undefined;
  if (!isChangeId(tag))
    return new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot use the change id ${JSON.stringify(truncateForMessage(tag))}: expected ${changeIdHint}`,
    );
  if (purpose === undefined) return { tag, purpose: unstatedPurpose };
  const problem = findPurposeProblem(purpose);
  return problem === null
    ? { tag, purpose }
    : new ClusterError('ERR_BAD_ARGUMENT', `Cannot record the change: ${problem}`);
}
