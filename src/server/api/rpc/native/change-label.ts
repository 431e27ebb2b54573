// Decides what a write records of the change that it belongs to.
import {
  type ChangeLabel,
  type ChangePurpose,
  ClusterError,
  changeIdHint,
  findPurposeProblem,
  isChangeId,
  isCommandOf060,
  truncateForMessage,
  unstatedPurpose,
} from '../../../../base/index.ts';

type ChangeFields = {
  readonly changeId?: string | undefined;
  readonly purpose?: ChangePurpose | undefined;
};

type Sender = { readonly protocolVersion: number; readonly programName: string };

/** Returns `undefined` if the request names no change. */
export function toLabel(
  { changeId: tag, purpose }: ChangeFields,
  { programName, protocolVersion }: Sender,
): ChangeLabel | ClusterError | undefined {
  if (tag === undefined) return undefined;
  if (!isChangeId(tag))
    return new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot use the change id ${JSON.stringify(truncateForMessage(tag))}: expected ${changeIdHint}`,
    );
  if (purpose === undefined)
    return isCommandOf060(protocolVersion, programName) ? tag : { tag, purpose: unstatedPurpose };
  const problem = findPurposeProblem(purpose);
  return problem === null
    ? { tag, purpose }
    : new ClusterError('ERR_BAD_ARGUMENT', `Cannot record the change: ${problem}`);
}
