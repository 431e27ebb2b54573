import { join } from 'node:path';
import type { Cluster } from '../../support/etcd/cluster.ts';
import type { Member } from '../../support/etcd/member.ts';
import { Program } from '../../support/programs.ts';
import { expect, pause } from '../../support/wait.ts';
import { bootstrap, moveLeader, type Scenarios } from './procedures.ts';

const slowTimeouts = { 'election-timeout': '5000', 'heartbeat-interval': '500' };
const syncMs = 1500;
const leaseSeconds = 15;

/** Starts a watch that requires a leader. Returns a function that checks that it still works. */
async function startWatch(cluster: Cluster, member: Member): Promise<() => Promise<void>> {
  const command = ['etcdctl', `--endpoints=${member.clientUrl}`, 'watch', 'watched'];
  const watch = new Program(cluster.scratch, join(cluster.label, 'watch'), command);
  const expectEvent = (value: string): Promise<void> =>
    cluster.waitFor(`the watch to receive "${value}"`, async () => {
      await cluster.etcdctl(['put', 'watched', value]);
      return watch.output.includes(value);
    });
  await expectEvent('first event');
  return () => expectEvent('last event').finally(() => watch.stop('SIGKILL'));
}

function delaySyncs(cluster: Cluster, { name, program }: Member): Program {
  const options = ['--trace=fsync,fdatasync', `--inject=fsync,fdatasync:delay_exit=${syncMs}ms`];
  return new Program(cluster.scratch, join(cluster.label, `strace-${name}`), [
    'strace',
    '-f',
    ...options,
    `--attach=${program?.pid}`,
  ]);
}

export const failures: Scenarios = {
  async 'paused-leader'(cluster, a, b, c) {
    await bootstrap(cluster);
    await moveLeader(cluster, a);
    a.program?.signal('SIGSTOP');
    await cluster.write([b, c]);
    a.program?.signal('SIGCONT');
    const keys = await cluster.etcdctl(['get', '--prefix', '--keys-only', 'drill/'], [a]);
    expect(
      [...cluster.requiredKeys].every((key) => keys.includes(key)),
      'the old leader serves no stale read',
    );
  },

  async 'majority-returns'(cluster, a, b, c) {
    await bootstrap(cluster);
    const [, lease] = (await cluster.etcdctl(['lease', 'grant', String(leaseSeconds)])).split(' ');
    await cluster.etcdctl(['put', 'leased', 'alive', `--lease=${lease}`]);
    await cluster.kill(b, c);
    await pause(leaseSeconds * 1000);
    await cluster.startAndWait(b, c);
    expect(
      (await cluster.etcdctl(['get', 'leased'], [a])).includes('alive'),
      'a lease outlasts the outage',
    );
  },

  async 'long-election-timeout'(cluster, a, b) {
    await bootstrap(cluster, slowTimeouts);
    await moveLeader(cluster, a);
    const checkWatch = await startWatch(cluster, b);
    await cluster.kill(a);
    await cluster.write();
    await checkWatch();
    a.start();
  },

  async 'slow-syncs'(cluster, _a, b) {
    await bootstrap(cluster, slowTimeouts);
    const checkWatch = await startWatch(cluster, b);
    const tracers = cluster.running.map((member) => delaySyncs(cluster, member));
    await cluster.waitFor('strace to attach', () =>
      tracers.every(({ output }) => output.includes('attached')),
    );
    await Promise.all(
      cluster.running.map(async (member) => {
        for (let i = 0; i < 4; i++)
          await cluster.etcdctlOnce(['put', 'slow', 'value', '--command-timeout=30s'], [member]);
      }),
    );
    for (const tracer of tracers) await tracer.stop('SIGTERM');
    expect(
      tracers.every(({ output }) => output.includes('DELAYED')),
      'strace has delayed the syncs',
    );
    await checkWatch();
  },
};
