// The faults that are injected while the mirror follows etcd.
import { expect, until } from '../support/wait.ts';
import { ImportCommand } from './import-command.ts';
import { type Migration, startFollower, waitForClients } from './migration.ts';
import { allKeysMs } from './sides.ts';

const reloadLine = /^loading a snapshot/m;

export async function injectFaults(migration: Migration): Promise<void> {
  const { reporter, sides } = migration;
  for (const inject of [killEtcdLeader, killDoozerLeader, killFollower, compactPastFollower]) {
    const description = await inject(migration);
    await sides.waitForMirror();
    await waitForClients(migration, 'etcd');
    await sides.expectWritable('etcd');
    await waitForCleanStatus(migration);
    reporter.log(description);
  }
  // This covers the new snapshot. The earlier faults were covered when `--follow` resumed.
  const [verdict = ''] = (await new ImportCommand(sides, 'compare').finish()).split('\n');
  reporter.log(verdict);
}

async function waitForCleanStatus({ sides }: Migration): Promise<void> {
  const isClean = async (): Promise<true> => {
    const { stdout } = await sides.store.tryDoozer('--json', 'status');
    const { etcdMirror } = JSON.parse(stdout) as { etcdMirror: { problem: string | null } | null };
    if (etcdMirror?.problem === null) return true;
    throw new Error(JSON.stringify(etcdMirror));
  };
  await until('the status to show a mirror without a problem', 20_000, isClean, 1000);
}

async function killEtcdLeader({ sides }: Migration): Promise<string> {
  const leader = await sides.findEtcdLeader();
  await sides.etcd.kill(leader);
  await sides.waitForMirror();
  await sides.etcd.startAndWait(leader);
  return "etcd's leader was killed and restarted";
}

async function killDoozerLeader({ sides }: Migration): Promise<string> {
  const { store } = sides;
  const leader = await store.findLeader();
  await store.kill([leader]);
  await sides.waitForMirror();
  store.start(leader);
  await store.waitUntilServing(allKeysMs);
  return "doozer's leader was killed and restarted";
}

async function killFollower(migration: Migration): Promise<string> {
  await migration.follower.kill();
  await migration.writers.waitForProgress();
  migration.follower = await startFollower(migration.sides);
  expect(!reloadLine.test(migration.follower.output), '--follow resumes without a snapshot');
  return '--follow was killed and restarted';
}

async function compactPastFollower(migration: Migration): Promise<string> {
  const { sides } = migration;
  await migration.follower.kill();
  await migration.writers.waitForProgress();
  const revision = await sides.readRevision('etcd');
  // The compaction would also cancel a client's watch that is behind.
  await waitForClients(migration, 'etcd');
  await sides.withClient('etcd', (client) => client.call('compact', { revision }));
  migration.follower = await startFollower(sides);
  expect(reloadLine.test(migration.follower.output), '--follow starts again from a snapshot');
  return 'etcd compacted past the stopped --follow, which loaded a new snapshot';
}
