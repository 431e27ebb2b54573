import { expect } from '../../support/wait.ts';
import { waitUntilLoaded } from '../examine.ts';
import { bootstrap, createToken, restart, type Scenarios } from './procedures.ts';

export const clustering: Scenarios = {
  async 'two-of-three-new'(cluster, a, b, c) {
    // The late member has the lowest address, which doozer prefers for bootstrapping.
    [a.peerUrl = '', b.peerUrl = '', c.peerUrl = ''] = [a.peerUrl, b.peerUrl, c.peerUrl].sort();
    cluster.configure([a, b, c]);
    await cluster.startAndWait(b, c);
    await cluster.write();
    await cluster.startAndWait(a);
  },

  async 'bootstrap-again'(cluster, a) {
    a.start();
    await waitUntilLoaded(cluster, a);
    expect(!(await a.passesProbe()), 'one of three new members is not healthy');
    await cluster.wipe(a);
    await bootstrap(cluster, createToken());
  },

  async 'restart-without-initial-flags'(cluster) {
    await bootstrap(cluster);
    for (const member of cluster.founders) {
      member.initialFlags = {};
      await restart(cluster, member);
    }
  },

  async 'start-etcd-by-mistake'(cluster) {
    await bootstrap(cluster);
    await cluster.kill(...cluster.founders);
    for (const member of cluster.founders) member.start(['etcd']);
    for (const member of cluster.founders)
      await cluster.waitFor(
        'etcd to exit or to serve the data',
        async () => member.program === null || (await cluster.read(member)).size > 0,
      );
    await cluster.kill(...cluster.founders);
    await cluster.startAndWait(...cluster.founders);
  },
};
