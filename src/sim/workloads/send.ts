// Runs one client's workload from start to finish.
import type { Client } from '../../client/index.ts';
import type { Cluster } from '../cluster.ts';
import type { Process } from '../process.ts';
import { runCallerTasks } from './caller.ts';
import { copyLog } from './copier.ts';
import { followByWait, runDoozerTasks } from './doozer.ts';
import { runTasks } from './library.ts';
import { takeTurns } from './locker.ts';
import { Requester } from './requester.ts';
import type { Task, WorkloadPlan } from './tasks.ts';
import { watchOn } from './watcher.ts';

/** Resolves when the client has all its responses. For a watcher it resolves immediately. */
export async function sendClient(
  cluster: Cluster,
  { name, kind, sessionLengthMs, patienceMs }: WorkloadPlan,
  process: Process,
  tasks: Iterable<Task>,
): Promise<void> {
  const { history, machines, world } = cluster;
  const chance = world.chance(`client ${name}`);
  const workload = { cluster, process, requester: new Requester(name, history), chance };
  const client = (): Client =>
    cluster.client(process, name, { sessionLengthMs, requestTimeoutMs: patienceMs });
  switch (kind) {
    case 'library': {
      const own = client();
      await runTasks(workload, own, tasks);
      history.leaves(name);
      if (chance.below(2) === 0) await own.close();
      return endWorkload(cluster, process);
    }
    case 'caller':
      await runCallerTasks(workload, sessionLengthMs ?? 2000, tasks);
      return endWorkload(cluster, process);
    case 'doozer':
      return runDoozerTasks(workload, machines, tasks);
    case 'watcher':
      watchOn(workload, cluster.client(process, name)).catch(cluster.failed);
      copyLog(workload, cluster.client(process, name)).catch(cluster.failed);
      return;
    case 'locker':
      await takeTurns(workload, client());
      history.leaves(name);
      return endWorkload(cluster, process);
    case 'follower':
      return followByWait(workload);
  }
}

/** Kills a client without releasing its leases or locks. */
export function endWorkload({ net }: Cluster, process: Process): void {
  process.end();
  net.processEnded(process, 'reset');
}
