// Asks the nodes which programs hold and wait for locks. Each node knows only its own clients.
import { errorMessage, escapeControls, limits } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { describeHolders, toHolderQuery } from '../../protocol/native/index.ts';

/** They run at once, so that an unresponsive node delays a round only once. */
const surveysMax = 8;
/** Applies only if the command's own node stalls, because that waits much less for the others. */
const surveyTimeoutMs = 4000;
/** A node gives the others under a second, including the connection, which a busy one can miss. */
const roundsMax = 3;

type LockPrograms = {
  readonly programByPath: ReadonlyMap<string, string>;
  /** Says how many names are missing and why. `null` if the nodes have named all that they know. */
  readonly shortfall: string | null;
};

/** Returns the programs that the nodes name in time, holders first. The list is useful without them. */
export async function findPrograms(
  { admin }: Pick<Client, 'admin'>,
  entries: readonly { readonly file: { readonly path: string }; readonly isHeld: boolean }[],
): Promise<LockPrograms> {
  const batchSize = limits.transactionOperationsMax;
  const paths = [...entries]
    .sort((a, b) => Number(b.isHeld) - Number(a.isHeld))
    .map(({ file }) => file.path);
  const programByPath = new Map<string, string>();
  const failures = new Set<string>();
  /** The nodes that the latest round did not reach. */
  const reasons = new Set<string>();

  /** Returns the paths for which another survey may find a program. */
  async function survey(batch: readonly string[]): Promise<string[]> {
    try {
      const found = await admin.surveyConfig(toHolderQuery(batch), { timeoutMs: surveyTimeoutMs });
      for (const [path, program] of describeHolders(found)) programByPath.set(path, program);
      const unnamed = batch.filter((path) => !programByPath.has(path));
      if (unnamed.length === 0 || found.unchecked.length === 0) return [];
      for (const { node, reason } of found.unchecked) reasons.add(`node ${node}: ${reason}`);
      return unnamed;
    } catch (error) {
      failures.add(errorMessage(error));
      return [];
    }
  }

  let pending = paths.slice(0, surveysMax * batchSize);
  for (let round = 0; round < roundsMax && pending.length > 0; round++) {
    reasons.clear();
    const surveys: Promise<string[]>[] = [];
    while (pending.length > 0) surveys.push(survey(pending.splice(0, batchSize)));
    pending = (await Promise.all(surveys)).flat();
  }
  if (paths.length > surveysMax * batchSize)
    reasons.add(`only ${surveysMax * batchSize} are looked up, so name a lock to see the others`);
  const causes = [...failures, ...reasons].join('; ');
  const count = `${paths.length - programByPath.size} of ${paths.length} entries`;
  return {
    programByPath,
    shortfall:
      causes === '' ? null : escapeControls(`the program of ${count} is unknown: ${causes}`),
  };
}
