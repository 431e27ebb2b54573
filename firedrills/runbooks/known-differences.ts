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
  /** After a wipe, true if the member was running. */
  readonly wasRunning?: boolean;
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
  /** True if it explains no outage. */
  readonly keepsQuorum?: boolean;
};

type FindCause = (
  step: ComparedStep,
  later: readonly ComparedStep[],
  earlier: readonly ComparedStep[],
) => Cause | null;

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

const isForced = (steps: readonly ComparedStep[]): boolean =>
  steps.some(({ action }) => action === 'force');

/** True if the last of `steps` that starts or ends `member` has ended it. */
const isDown = (member: string, steps: readonly ComparedStep[]): boolean =>
  ['stop', 'kill'].includes(
    steps.findLast(
      (step) => step.member === member && ['start', 'stop', 'kill'].includes(step.action),
    )?.action ?? 'start',
  );

const isAbsence = ({ kind, subject }: Defect, members: readonly string[]): boolean =>
  (kind === 'not serving' || kind === 'dead voter') && members.includes(subject);

const repairs: readonly Action[] = ['remove', 'restore', 'add', 'add-learner'];

const findVoteAfterWipe: FindCause = ({ member, etcd }, later, earlier) => {
  if (!etcd.wasRunning || isForced([...earlier, ...later])) return null;
  // A repair counts even if it failed, because the failure may be a fault of its own.
  if (later.some((step) => step.member === member && repairs.includes(step.action))) return null;
  const end = later.findIndex(
    (step) => step.member === member && ['stop', 'kill'].includes(step.action),
  );
  const removal = (end < 0 ? later : later.slice(0, end)).find(
    (step, i) =>
      step.action === 'remove' &&
      isDown(step.member, [...earlier, ...later.slice(0, i)]) &&
      step.etcd.summary === 'ok' &&
      /deadline exceeded|no member is healthy/.test(step.doozer.summary),
  );
  if (removal === undefined) return null;
  return {
    name: `only etcd removed ${removal.member}, with the vote of ${member}, which had been wiped`,
    explains: (defect) => isAbsence(defect, [member]),
    keepsQuorum: true,
  };
};

const needsLeader: readonly Action[] = [
  'add',
  'add-learner',
  'promote',
  'remove',
  'update',
  'lead',
];

const showsService = ({ action, doozer: { summary } }: ComparedStep): boolean =>
  /^(healthy|wrote)/.test(summary) || (summary === 'ok' && needsLeader.includes(action));

const isStartWithoutService = ({ action, doozer }: ComparedStep): boolean =>
  action === 'start' && doozer.summary === 'not healthy yet';

/** Finds a restored member that moved before the cluster served, and was needed for a majority. */
function findEarlyMove(steps: readonly ComparedStep[], defects: readonly Defect[]): Cause | null {
  if (!defects.some(({ kind, stage }) => kind === 'outage' && stage === 'after the steps'))
    return null;
  const restored = steps.flatMap(({ action, member, doozer }, i) => {
    const later = steps.slice(i + 1);
    if (action !== 'restore' || doozer.summary !== 'ok' || countWiped([member], later) > 0)
      return [];
    const findOwn = (after: number, matches: (step: ComparedStep) => boolean): number =>
      steps.findIndex((step, j) => j > after && step.member === member && matches(step));
    const editedAt = findOwn(i, (step) => step.action === 'edit-url');
    return {
      member,
      editedAt,
      startedAt: findOwn(i, (step) => step.action === 'start'),
      hasMoved: editedAt >= 0 && findOwn(editedAt, isStartWithoutService) >= 0,
      hasExited: findOwn(i, (step) => step.doozer.summary.startsWith('exits')) >= 0,
      shouldServe: later.some(showsService),
    };
  });
  const moved = restored.find(({ hasMoved, shouldServe }) => hasMoved && !shouldServe);
  if (moved === undefined || isForced(steps) || restored.some(({ hasExited }) => hasExited))
    return null;
  // Two members are a majority of the drill's cluster. If two had started, they should have served.
  const unmoved = restored.filter(({ hasMoved }) => !hasMoved);
  const started = restored.filter(({ startedAt }) => startedAt >= 0 && startedAt < moved.editedAt);
  if (restored.length < 2 || unmoved.length >= 2 || started.length >= 2) return null;
  return { name: `${moved.member} moved before the restored cluster had served` };
}

const isRestore = ({ action, doozer }: ComparedStep): boolean =>
  action === 'restore' && doozer.summary === 'ok';

/** Returns the steps from the last snapshot that doozer saved, or none if a repair followed it. */
function findStepsSinceSave(steps: readonly ComparedStep[]): readonly ComparedStep[] {
  const at = steps.findLastIndex(
    ({ action, doozer }) => action === 'save' && doozer.summary === 'ok',
  );
  const since = at < 0 ? [] : steps.slice(at);
  return since.some(({ action }) => ['force', 'add', 'add-learner'].includes(action)) ? [] : since;
}

/** Finds the members that ran in a restored cluster, and were then restored from its snapshot again. */
function findRepeatedRestore(steps: readonly ComparedStep[]): Cause | null {
  const since = findStepsSinceSave(steps);
  const restored = new Set<string>();
  const started = new Set<string>();
  const repeated: string[] = [];
  for (const step of since) {
    const { action, doozer, member } = step;
    if (action === 'start' && restored.has(member) && !doozer.summary.startsWith('exits'))
      started.add(member);
    if (!isRestore(step)) continue;
    // Two members are a majority of the drill's cluster.
    if (started.has(member) && started.size >= 2 && !repeated.includes(member))
      repeated.push(member);
    restored.add(member);
  }
  if (repeated.length === 0) return null;
  return {
    name: `the same snapshot was restored again on ${repeated.join(' and ')}`,
    explains: (defect) => isAbsence(defect, repeated),
    keepsQuorum: repeated.length < 2,
  };
}

/** Finds a member that was left out of a restore which etcd could not attempt. */
function findPartialRestore(steps: readonly ComparedStep[]): Cause | null {
  const restores = findStepsSinceSave(steps).filter(isRestore);
  const skipped = [...'abc'].filter((name) => !restores.some(({ member }) => member === name));
  if (skipped.length !== 1 || restores.some(({ etcd }) => !etcd.summary.includes('no snapshot')))
    return null;
  return {
    name: `only doozer had a snapshot, and it was not restored on ${skipped.join()}`,
    explains: (defect) =>
      isAbsence(defect, skipped) ||
      (defect.stage === 'after a further loss' && ['outage', 'not serving'].includes(defect.kind)),
    keepsQuorum: true,
  };
}

/** Returns the known differences in `steps`, or `null` unless they explain all that is worse in doozer. */
export function explainWorse(
  steps: readonly ComparedStep[],
  etcd: readonly Defect[],
  doozer: readonly Defect[],
): string | null {
  const causes = steps
    .flatMap((step, i) =>
      [findAbandonedAddition, findLateVoter, findRefusedForce, findVoteAfterWipe].flatMap(
        (find) => find(step, steps.slice(i + 1), steps.slice(0, i)) ?? [],
      ),
    )
    .concat(
      findEarlyMove(steps, doozer) ?? [],
      findRepeatedRestore(steps) ?? [],
      findPartialRestore(steps) ?? [],
    );
  if (causes.length === 0) return null;
  const isPartOfOutage = ({ kind, stage }: Defect): boolean =>
    causes.some(({ keepsQuorum }) => !keepsQuorum) &&
    (kind === 'outage' || kind === 'not serving') &&
    doozer.some((other) => other.kind === 'outage' && other.stage === stage);
  const unexplained = doozer.filter(
    (defect) => !isPartOfOutage(defect) && !causes.some(({ explains }) => explains?.(defect)),
  );
  return compare(etcd, unexplained) === 'worse' ? null : causes.map(({ name }) => name).join('; ');
}
