import {
  type ChangePurpose,
  changeClients,
  findPurposeProblem,
  truncateForMessage,
  unstatedPurpose,
} from '../../base/index.ts';

/** Checks the `purpose` of `beginChange`, and adds the defaults. @throws TypeError */
export function completePurpose(given: Partial<ChangePurpose>): ChangePurpose {
  const invalid = (reason: string) => new TypeError(`Cannot begin the change: ${reason}`);
  if (typeof given !== 'object' || given === null)
    throw invalid("purpose must be an object, such as { message: 'nightly import' }");
  const entries = Object.entries(given).filter(([, value]) => value !== undefined);
  for (const [name, value] of entries) {
    if (!Object.hasOwn(unstatedPurpose, name))
      throw invalid(`purpose has no field ${JSON.stringify(truncateForMessage(name))}`);
    const type = typeof unstatedPurpose[name as keyof ChangePurpose];
    if (typeof value !== type) throw invalid(`purpose.${name} must be a ${type}`);
  }
  const purpose: ChangePurpose = { ...unstatedPurpose, ...Object.fromEntries(entries) };
  if (!changeClients.includes(purpose.client))
    throw invalid(`purpose.client must be one of ${changeClients.join(', ')}`);
  const problem = findPurposeProblem(purpose);
  if (problem !== null) throw invalid(problem);
  return purpose;
}
