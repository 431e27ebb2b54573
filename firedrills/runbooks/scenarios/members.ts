import { cp } from 'node:fs/promises';
import { pause } from '../../support/wait.ts';
import {
  add,
  bootstrap,
  expectError,
  expectExit,
  grow,
  moveLeader,
  nextMachineMs,
  remove,
  replace,
  restart,
  type Scenarios,
  updatePeerUrl,
} from './procedures.ts';

export const members: Scenarios = {
  async 'grow-and-shrink'(cluster, a, b, c, d, e) {
    cluster.configure([a]);
    await cluster.startAndWait(a);
    await cluster.write();
    await grow(cluster, b, c, d, e);
    await cluster.kill(b, c);
    await cluster.write();
    await cluster.startAndWait(b, c);
    await moveLeader(cluster, a);
    for (const member of [a, b]) {
      await remove(cluster, member);
      await cluster.write();
    }
    b.start();
    await expectExit(cluster, b);
  },

  async 'replace-through-learner'(cluster, a, b, c) {
    await bootstrap(cluster);
    await cluster.wipe(a);
    await cluster.write();
    await remove(cluster, a);
    await add(cluster, a, '--learner');
    const promote = ['member', 'promote', await cluster.findId(a)];
    await expectError(cluster.etcdctlOnce(promote, [b]), /in sync with leader/);
    a.start();
    await cluster.etcdctl(promote, [b, c]);
    await cluster.startAndWait();
    await expectError(cluster.etcdctlOnce(promote, [b]), /can only promote a learner member$/);
    await expectError(cluster.etcdctlOnce(['member', 'promote', 'abc'], [b]), /member not found/);
  },

  async 'mistaken-add'(cluster, _a, _b, _c, d) {
    await bootstrap(cluster);
    await add(cluster, d);
    await cluster.write();
    await remove(cluster, d);
    d.start();
    await expectExit(cluster, d);
  },

  async 'unsafe-remove'(cluster, a, b, c) {
    await bootstrap(cluster);
    await moveLeader(cluster, a);
    await cluster.kill(c);
    await pause(nextMachineMs);
    const args = ['member', 'remove', await cluster.findId(b)];
    await expectError(cluster.etcdctlOnce(args, [a]), /unhealthy cluster/);
    await cluster.write();
    c.start();
  },

  async 'restart-wiped'(cluster, a) {
    await bootstrap(cluster);
    await cluster.wipe(a);
    await cluster.write();
    a.start();
    await cluster.waitFor(
      'the wiped member to exit or to vote',
      async () =>
        a.program === null ||
        ((await a.passesProbe()) && (await cluster.listMembers()).every(({ isVoter }) => isVoter)),
    );
    await replace(cluster, a);
  },

  async 'update-client-url'(cluster, a, b) {
    await bootstrap(cluster);
    a.clientUrl = await cluster.allocateUrl();
    await restart(cluster, a);
    await cluster.waitFor('the new client URL to be listed', async () =>
      (await cluster.listMembers([b])).some(({ clientUrl }) => clientUrl === a.clientUrl),
    );
  },

  async 'update-peer-url'(cluster, a) {
    await bootstrap(cluster);
    await updatePeerUrl(cluster, a, await cluster.allocateUrl());
    a.initialFlags['initial-advertise-peer-urls'] = a.peerUrl;
    await restart(cluster, a);
  },

  async 'update-with-old-flags'(cluster) {
    await bootstrap(cluster);
    for (const member of cluster.founders) {
      await updatePeerUrl(cluster, member, await cluster.allocateUrl());
      await restart(cluster, member);
    }
  },

  async 'move-data-directory'(cluster, a) {
    await bootstrap(cluster);
    await a.stop();
    await cluster.write();
    const directory = `${a.directory}-moved`;
    await cp(a.directory, directory, { recursive: true });
    a.deleteData();
    a.directory = directory;
    a.clientUrl = await cluster.allocateUrl();
    await updatePeerUrl(cluster, a, await cluster.allocateUrl());
    cluster.configure(cluster.founders);
    a.start();
  },
};
