import { pause } from '../support/wait.ts';
import { allocateUrl, type Cluster, type Member } from './cluster.ts';

/** Starts and ends with three running members, so that procedures can follow each other. */
export type Procedure = (cluster: Cluster, a: Member, b: Member, c: Member) => Promise<void>;

/** The time that an operator takes to reach the next machine. */
const nextMachineMs = 3000;

async function replace(cluster: Cluster, member: Member, ...options: string[]): Promise<void> {
  await cluster.wipe(member);
  await cluster.write();
  await cluster.etcdctl(['member', 'remove', await cluster.findId(member)]);
  await cluster.add(member, ...options);
  cluster.start(member);
}

async function restoreInTurn(
  cluster: Cluster,
  file: string,
  members: readonly Member[],
): Promise<void> {
  await cluster.write();
  for (const member of members) {
    await cluster.restore(member, file);
    cluster.start(member);
    await pause(nextMachineMs);
  }
  await cluster.waitUntilHealthy();
}

export const procedures: Readonly<Record<string, Procedure>> = {
  async 'rolling-restart'(cluster, ...members) {
    for (const member of members) {
      await member.program?.stop('SIGTERM');
      await cluster.write();
      await cluster.startAndWait(member);
    }
  },

  async maintenance(cluster, a) {
    const status = await cluster.etcdctl(['endpoint', 'status', '-w', 'json'], [a]);
    await cluster.etcdctl(['compact', /"revision":(\d+)/.exec(status)?.[1] ?? '']);
    await cluster.etcdctl(['defrag']);
    await cluster.etcdctl(['alarm', 'disarm']);
    await cluster.etcdctl(['move-leader', await cluster.findId(a)]);
  },

  async 'replace-through-learner'(cluster, a, ...others) {
    await replace(cluster, a, '--learner');
    await cluster.etcdctl(['member', 'promote', await cluster.findId(a)], others);
  },

  async 'update-peer-url'(cluster, a) {
    const [id, url] = [await cluster.findId(a), await allocateUrl()];
    await cluster.etcdctl(['member', 'update', id, `--peer-urls=${url}`]);
    await a.program?.stop('SIGTERM');
    a.peerUrl = url;
    a.flags['initial-advertise-peer-urls'] = url;
    cluster.start(a);
  },

  async 'restart-wiped'(cluster, a) {
    await cluster.wipe(a);
    await cluster.write();
    cluster.start(a);
    await cluster.waitFor(
      'the wiped member to exit or to vote',
      async () =>
        a.program === null ||
        ((await cluster.passesProbe(a, '/health')) &&
          (await cluster.listMembers()).every(({ isVoter }) => isVoter)),
    );
    await replace(cluster, a);
  },

  async 'start-etcd-by-mistake'(cluster, ...members) {
    await cluster.kill(...members);
    for (const member of members) cluster.start(member, ['etcd']);
    for (const member of members)
      await cluster.waitFor(
        'etcd to exit or to serve',
        () => member.program === null || cluster.passesProbe(member, '/health'),
      );
    await cluster.kill(...members);
    await cluster.startAndWait(...members);
  },

  async 'restore-in-turn'(cluster, ...members) {
    const file = await cluster.saveSnapshot(members[0]);
    await restoreInTurn(cluster, file, members);
    await restoreInTurn(cluster, file, members.toReversed());
  },

  async 'snapshot-without-quorum'(cluster, a, ...lost) {
    await cluster.wipe(...lost);
    const file = await cluster.saveSnapshot(a);
    for (const member of cluster.members) await cluster.restore(member, file);
    await cluster.startAndWait(...cluster.members);
  },

  async 'force-new-cluster'(cluster, a, ...lost) {
    await cluster.wipe(...lost);
    await a.program?.stop('SIGTERM');
    a.flags['force-new-cluster'] = 'true';
    await cluster.startAndWait(a);
    await a.program?.stop('SIGTERM');
    a.flags['force-new-cluster'] = 'false';
    await cluster.startAndWait(a);
    for (const member of lost) {
      await cluster.add(member);
      await cluster.startAndWait(member);
    }
  },
};
