// The documented differences from etcd that make a later mistake harmful only to doozer. Each is
// recognised by its cause in the steps, and explains only the defects that follow from that cause.
import type { Action } from './sequence.ts';
import { compare, type Defect } from './verdict.ts';

export type Outcome = {
  readonly summary: string;
  /** After a successful `member add`, the other voters. */
  readonly voters?: readonly string[] | undefined;
  /** After a refusal of `--force-new-cluster`, the other members that were running. */
  readonly refusedBeside?: readonly string[];
};

export type ComparedStep = {
  readonly action: Action;
  readonly member: string;
  readonly etcd: Outcome;
  readonly doozer: Outcome;
};

type Cause = {
  readonly name: string;
  /** Selects the defects that it causes besides an outage. */
  readonly explains?: (defect: Defect) => boolean;
};

type FindCause = (step: ComparedStep, later: readonly ComparedStep[]) => Cause | null;

const countWiped = (members: readonly string[], steps: readonly ComparedStep[]): number =>
  members.filter((name) => steps.some(({ action, member }) => action === 'wipe' && member === name))
    .length;

const findAbandonedAddition: FindCause = ({ action, member, etcd, doozer }, later) => {
  const isAddition = action === 'add' || action === 'add-learner';
  if (!isAddition || doozer.summary !== 'ok' || !etcd.summary.includes('unhealthy cluster'))
    return null;
  const own = later.filter((step) => step.member === member);
  if (own.some((step) => step.action === 'remove' && step.doozer.summary === 'ok')) return null;
  const start = own.findLastIndex((step) => step.action === 'start');
  const isAbandoned =
    start >= 0 && own.slice(start).some((step) => ['stop', 'kill', 'wipe'].includes(step.action));
  if (!isAbandoned) return null;
  return {
    name: `only doozer added ${member} while a voter was down, and it was never removed`,
    explains: ({ kind, subject }) => kind === 'dead voter' && subject === member,
  };
};

const findLateVoter: FindCause = ({ action, member, etcd, doozer: { voters } }, later) => {
  if (action !== 'add' || etcd.summary !== 'ok' || voters === undefined) return null;
  const end = later.findIndex(
    (step) =>
      (step.member === member && step.doozer.summary === 'healthy') ||
      (step.action === 'remove' && step.doozer.summary === 'ok'),
  );
  // One more vote decides only if exactly half of the voters are left.
  if (2 * countWiped(voters, end < 0 ? later : later.slice(0, end)) !== voters.length) return null;
  return { name: `half of the voters were wiped before ${member} had caught up` };
};

const findRefusedForce: FindCause = ({ member, etcd, doozer: { refusedBeside = [] } }, later) => {
  // Two members are a majority of the drill's cluster.
  if (etcd.summary !== 'healthy' || countWiped(refusedBeside, later) < 2) return null;
  const members = [member, ...refusedBeside];
  return {
    name: `doozer refused to force ${member} beside a live majority, which was then wiped`,
    explains: ({ kind }) => kind === 'lost' && countWiped(members, later) === members.length,
  };
};

/** Returns the known differences in `steps`, or `null` unless they explain all that is worse in doozer. */
export function explainWorse(
  steps: readonly ComparedStep[],
  etcd: readonly Defect[],
  doozer: readonly Defect[],
): string | null {
  const causes = steps.flatMap((step, i) =>
    [findAbandonedAddition, findLateVoter, findRefusedForce].flatMap(
      (find) => find(step, steps.slice(i + 1)) ?? [],
    ),
  );
  if (causes.length === 0) return null;
  const isPartOfOutage = ({ kind, stage }: Defect): boolean =>
    (kind === 'outage' || kind === 'not serving') &&
    doozer.some((other) => other.kind === 'outage' && other.stage === stage);
  const unexplained = doozer.filter(
    (defect) => !isPartOfOutage(defect) && !causes.some(({ explains }) => explains?.(defect)),
  );
  return compare(etcd, unexplained) === 'worse' ? null : causes.map(({ name }) => name).join('; ');
}
