// The start of a member, from opening its data directory to serving clients.
import {
  type Bootstrapped,
  bootstrapAlone,
  bootstrapIfPermitted,
  bootstrapWithFounders,
} from './bootstrap/bootstrap.ts';
import type { BootstrapPermission } from './bootstrap/discovery.ts';
import { vetoRestoreEarly } from './cluster-checks.ts';
import { NodeInstance } from './node-instance.ts';
import { type NodeStore, openStore } from './node-store.ts';
import { Patience } from './patience.ts';
import { loadState, loadStateAtStart } from './recovery.ts';
import { type JoinPlan, planStart } from './start-plan.ts';
import type { InstanceDeps } from './types.ts';

/**
 * Recovers the data directory, and then resumes, bootstraps or joins a cluster.
 *
 * @throws if the data directory or the address is unusable, or the cluster rejects the node.
 * Nothing is left running.
 */
export async function startNodeInstance(given: InstanceDeps): Promise<NodeInstance> {
  const deps = { ...given, patience: new Patience() };
  const store = await openStore(deps);
  try {
    vetoRestoreEarly(deps, store);
    const plan = planStart(deps, store);
    switch (plan.kind) {
      case 'resume':
        return await startFromLog(deps, { store });
      case 'bootstrapAlone':
        return await startFromLog(deps, await bootstrapAlone(deps, store));
      case 'bootstrapWithFounders':
        return await startFromLog(deps, {
          store: await bootstrapWithFounders(plan.founders, store),
        });
      case 'rejoin':
      case 'attach':
      case 'discoverBySeeds':
      case 'discoverByBootCluster':
        return await startEmpty(deps, store, plan);
    }
  } catch (error) {
    await store.stop();
    throw error;
  }
}

/** Starts a node whose log already names the members of its cluster. */
async function startFromLog(
  deps: InstanceDeps,
  { store, state }: Bootstrapped,
  permission: BootstrapPermission | null = null,
): Promise<NodeInstance> {
  const loaded = await loadStateAtStart(deps, store, state);
  const instance = new NodeInstance(deps, store, loaded, permission);
  await instance.startFromLog();
  return instance;
}

/**
 * Starts a node with an empty log, which then joins its cluster.
 *
 * Discovery may instead permit the node to bootstrap the cluster. That cannot be decided before the
 * node runs: other empty nodes query it for their own decision, and a cluster that has already added
 * it may contact it. A running node owns its log, so it is closed before the first entry is written.
 */
async function startEmpty(
  deps: InstanceDeps,
  store: NodeStore,
  plan: JoinPlan,
): Promise<NodeInstance> {
  for (;;) {
    const instance = new NodeInstance(
      deps,
      store,
      { recoveredState: await loadState(store) },
      null,
    );
    const permission = await instance.startEmpty(plan);
    if (permission === null) return instance;
    await instance.closeAllButStore();
    const bootstrapped = await bootstrapIfPermitted(permission, deps, store);
    if (bootstrapped !== null) {
      // Do not retain the restored state, which the node loads from its own disk.
      const { restoredState: _, ...granted } = permission;
      return startFromLog(deps, bootstrapped, granted);
    }
    // The permission expired, because the process was paused or the round was slow.
    deps.patience?.grow();
    await permission.bootClusterLease?.client.close();
  }
}
