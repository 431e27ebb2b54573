import type { WatchedLoad } from '../kubernetes/watched-load.ts';
import type { Reporter } from '../support/reporter.ts';
import { ImportCommand } from './import-command.ts';
import type { Haproxy } from './proxy.ts';
import type { Side, Sides } from './sides.ts';
import type { Watcher } from './watcher.ts';
import type { Writers } from './writers.ts';

/** The servers and clients of a migration that is under way. */
export type Migration = {
  readonly reporter: Reporter;
  readonly sides: Sides;
  readonly proxy: Haproxy;
  readonly writers: Writers;
  readonly watcher: Watcher;
  readonly objects: WatchedLoad;
  follower: ImportCommand;
};

export const followingLine = /^following .* from revision/m;

/** The command connects to etcd's leader, so that the loss of the leader also breaks its watch. */
export async function startFollower(sides: Sides): Promise<ImportCommand> {
  const { clientUrl } = await sides.findEtcdLeader();
  sides.etcdUrls = [clientUrl, ...sides.etcdUrls.filter((url) => url !== clientUrl)];
  const follower = new ImportCommand(sides, 'follow');
  await follower.waitFor(followingLine);
  return follower;
}

/** Waits until the proxy routes to `side`, and the writers and both watches make progress. */
export async function waitForClients(migration: Migration, side: Side): Promise<void> {
  const { sides, proxy, writers, watcher, objects } = migration;
  await proxy.waitUntilRoutingTo(side);
  const revision = await sides.readRevision(side);
  await Promise.all([writers.waitForProgress(), objects.waitForProgress()]);
  await watcher.waitForRevision(revision);
}
