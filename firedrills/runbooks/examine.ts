// Finds the defects of a cluster after a scenario, using only what a client can see.
import { randomUUID } from 'node:crypto';
import { type Cluster, findListed, type ListedMember } from '../support/etcd/cluster.ts';
import type { Member } from '../support/etcd/member.ts';
import { nowMs, pause } from '../support/wait.ts';
import { type Defect, harmsData } from './verdict.ts';

export type Observation = {
  readonly defects: readonly Defect[];
  readonly serving: readonly string[];
  /** The serving members with their member lists and keys, without ids or ports. */
  readonly state: string;
};

/** The responses of a member that accepts writes. */
type View = {
  readonly member: Member;
  readonly data: ReadonlyMap<string, string>;
  readonly list: readonly ListedMember[];
};

const timeout = '--command-timeout=3s';
const toMarkerKey = ({ name }: Member, marker: string): string => `drill/marker-${name}-${marker}`;

/** Returns the name of the member to kill, given the names of those that serve. */
export type ChooseVictim = (serving: readonly string[]) => Promise<string>;

/** Observes the cluster as it is, without a further member, and after a full restart. */
export async function examine(
  cluster: Cluster,
  chooseVictim: ChooseVictim,
  settleMs: number,
): Promise<Observation[]> {
  const { enabled } = cluster;
  const first = await observeSettled(cluster, 'after the steps', settleMs);
  const victim = await chooseVictim(first.serving);
  await cluster.kill(...cluster.machines.filter(({ name }) => name === victim));
  const isDown = first.defects.some(({ kind }) => kind === 'outage');
  const second = await observeSettled(cluster, 'after a further loss', isDown ? 0 : settleMs);
  await cluster.kill(...enabled);
  for (const member of enabled) member.start();
  for (const member of enabled) await waitUntilLoaded(cluster, member);
  return [first, second, await observeSettled(cluster, 'after a full restart', settleMs)];
}

/** Waits for the part of a start that depends most on the machine's load. */
export function waitUntilLoaded(cluster: Cluster, member: Member): Promise<void> {
  return cluster.waitFor(
    `${member.name} to listen or exit`,
    () => member.program === null || member.isListening(),
  );
}

/** Waits until the members are healthy or have exited, but at most for `withinMs`. */
export async function settle(members: readonly Member[], withinMs: number): Promise<void> {
  const endMs = nowMs() + withinMs;
  for (const member of members)
    while (nowMs() < endMs && member.program !== null && !(await member.passesProbe()))
      await pause(400);
}

async function observeSettled(
  cluster: Cluster,
  stage: Defect['stage'],
  settleMs: number,
): Promise<Observation> {
  const endMs = nowMs() + settleMs;
  await settle(cluster.running, settleMs);
  let hadWrongProbe = false;
  for (;;) {
    const observation = await observe(cluster, stage);
    // Wrong data counts even if the cluster recovers later.
    if (observation.defects.some(harmsData)) return observation;
    const pending = observation.defects.filter(
      ({ kind, subject }) =>
        kind === 'wrong probe' || cluster.running.some(({ name }) => name === subject),
    );
    // A probe may time out once on a busy machine.
    const needsRepeat: boolean =
      !hadWrongProbe && pending.some(({ kind }) => kind === 'wrong probe');
    hadWrongProbe ||= needsRepeat;
    if (pending.length === 0 || (nowMs() > endMs && !needsRepeat)) return observation;
    await pause(1500);
  }
}

async function observe(cluster: Cluster, stage: Defect['stage']): Promise<Observation> {
  const marker = randomUUID();
  const views = await collectViews(cluster, marker);
  const serving = views.map(({ member }) => member);
  const defects = new Map<string, Defect>();
  const report = (kind: Defect['kind'], subject = ''): void =>
    void defects.set(kind + subject, { stage, kind, subject });

  if (views.length === 0) report('outage');
  for (const member of cluster.enabled)
    if (!serving.includes(member)) report('not serving', member.name);
  for (const { member, data, list } of views) {
    if (serving.some((other) => !data.has(toMarkerKey(other, marker)))) report('split');
    for (const key of cluster.requiredKeys) if (data.get(key) !== key) report('lost', key);
    if (member.rolledBack.some((key) => data.has(key))) report('not rolled back', member.name);
    if (!findListed(list, member)?.isVoter) report('not voting', member.name);
    if (member.wipedIds.has(findListed(list, member)?.id ?? '')) report('wiped voter', member.name);
    const alive = serving.map((other) => findListed(list, other));
    if (stage !== 'after a further loss')
      for (const row of list)
        if (row.isVoter && !alive.includes(row)) report('dead voter', findOwner(cluster, row));
  }
  for (const subject of await findWrongProbes(cluster, views)) report('wrong probe', subject);
  return {
    defects: [...defects.values()],
    serving: serving.map(({ name }) => name),
    state: describe(cluster, views),
  };
}

/** Writes through every member before it reads, so members of one cluster see all the markers. */
async function collectViews(cluster: Cluster, marker: string): Promise<View[]> {
  const writable = await collectFulfilled(cluster.running, async (member) => {
    await cluster.etcdctlOnce(['put', toMarkerKey(member, marker), 'set', timeout], [member]);
    return member;
  });
  return collectFulfilled(writable, async (member) => ({
    member,
    data: await cluster.read(member),
    list: await cluster.listMembers([member]),
  }));
}

async function findWrongProbes(cluster: Cluster, views: readonly View[]): Promise<string[]> {
  const check = async (member: Member, path: string): Promise<string[]> => {
    const isServing = views.some((view) => view.member === member);
    const isLearner = views.some(({ list }) => findListed(list, member)?.isVoter === false);
    // A learner is healthy although it rejects writes, and a member without a quorum is alive.
    if (!isServing && (isLearner || path === '/livez')) return [];
    if ((await member.passesProbe(path)) === isServing) return [];
    // An election may have started or ended since the write.
    const put = cluster.etcdctlOnce(['put', 'probed', path, timeout], [member]);
    const [again] = await Promise.allSettled([put]);
    if ((again.status === 'fulfilled') !== isServing) return [];
    return [`${path} of ${member.name} ${isServing ? 'fails' : 'passes'}`];
  };
  const checks = cluster.running.flatMap((member) =>
    ['/health', '/readyz', '/livez'].map((path) => check(member, path)),
  );
  return (await Promise.all(checks)).flat();
}

async function collectFulfilled<T>(
  members: readonly Member[],
  request: (member: Member) => Promise<T>,
): Promise<T[]> {
  const results = await Promise.allSettled(members.map(request));
  return results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
}

function findOwner({ machines }: Cluster, row: ListedMember): string {
  return row.name || (machines.find(({ peerUrl }) => peerUrl === row.peerUrl)?.name ?? 'unknown');
}

function describe(cluster: Cluster, views: readonly View[]): string {
  const describeRow = (row: ListedMember): string => {
    const name = findOwner(cluster, row);
    const isCurrent = cluster.machines.some(
      (each) => each.name === name && each.peerUrl === row.peerUrl,
    );
    return (
      name +
      (row.name ? '' : '(unstarted)') +
      (row.isVoter ? '' : '(learner)') +
      (isCurrent ? '' : '(other URL)')
    );
  };
  const groups = new Map<string, string[]>();
  for (const { member, data, list } of views) {
    const keys = [...data.keys()].flatMap((key) => /key-(\d+)/.exec(key)?.[1] ?? []);
    const state = `members ${list.map(describeRow).sort().join()} and keys ${keys.join()}`;
    groups.set(state, [...(groups.get(state) ?? []), member.name]);
  }
  return (
    Array.from(groups, ([state, names]) => `${names.join()} with ${state}`).join('; ') ||
    'no member serves'
  );
}

export function formatObservation({ defects, state }: Observation): string {
  return (
    state + defects.map(({ kind, subject }) => ` [${kind}${subject && `: ${subject}`}]`).join('')
  );
}
