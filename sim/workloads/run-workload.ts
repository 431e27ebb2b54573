// Runs one client's workload from start to finish.
import type { Client } from '../../src/client/index.ts';
import type { SimCluster } from '../cluster.ts';
import { EtcdClient } from '../etcd/client.ts';
import { runEtcdWatcher } from '../etcd/watcher.ts';
import { runKvTasks, runLeaseTasks } from '../etcd/workloads.ts';
import type { SimProcess } from '../process.ts';
import { runCallerTasks } from './caller.ts';
import { copyLog } from './copier.ts';
import { followByWait, runDoozerTasks } from './doozer.ts';
import { runTasks } from './library.ts';
import { runLocker } from './locker.ts';
import { namedJob, recountedJob, sharedJob } from './locks.ts';
import { drawQueueCalendar, runQueuer } from './queuer.ts';
import { Requester } from './requester.ts';
import { drawCalendar, runScheduler } from './scheduler.ts';
import { runSharer } from './sharer.ts';
import type { Task, WorkloadPlan } from './tasks.ts';
import { runWatcher } from './watcher.ts';

/** Resolves when the client has all its responses. For a watcher it resolves immediately. */
export async function runWorkload(
  cluster: SimCluster,
  { name, kind, seed, sessionLengthMs, waitMaxMs }: WorkloadPlan,
  process: SimProcess,
  tasks: Iterable<Task>,
): Promise<void> {
  const { history, machines, world } = cluster;
  const prng = world.createPrng(`client ${name}`);
  const workload = { cluster, process, requester: new Requester(name, history), prng };
  const client = (): Client =>
    cluster.createClient(process, name, { sessionLengthMs, requestTimeoutMs: waitMaxMs });
  switch (kind) {
    case 'library': {
      const libraryClient = client();
      await runTasks(workload, libraryClient, tasks);
      history.recordClientClose(name);
      if (prng.below(2) === 0) await libraryClient.close();
      return endWorkload(cluster, process);
    }
    case 'caller':
      await runCallerTasks(workload, sessionLengthMs ?? 2000, tasks);
      return endWorkload(cluster, process);
    case 'doozer':
      return runDoozerTasks(workload, machines, tasks);
    case 'watcher':
      runWatcher(workload, cluster.createClient(process, name)).catch(cluster.onViolation);
      copyLog(workload, cluster.createClient(process, name)).catch(cluster.onViolation);
      return;
    case 'locker':
      await runLocker(workload, client);
      history.recordClientClose(name);
      return endWorkload(cluster, process);
    case 'sharer': {
      const deps = { calendar: drawCalendar(workload) };
      const createClient = (part: string) => (): Client =>
        cluster.createClient(
          process,
          name + part,
          { sessionLengthMs, requestTimeoutMs: waitMaxMs },
          deps,
        );
      await Promise.all([
        runSharer(workload, createClient(''), sharedJob),
        runSharer(workload, createClient('n'), namedJob),
        runSharer(workload, createClient('r'), recountedJob),
        runScheduler(workload, createClient('s')),
      ]);
      return endWorkload(cluster, process);
    }
    case 'queuer': {
      const deps = { calendar: drawQueueCalendar(workload) };
      const options = { sessionLengthMs, requestTimeoutMs: waitMaxMs };
      await runQueuer(workload, (part) =>
        cluster.createClient(process, name + part, options, deps),
      );
      return endWorkload(cluster, process);
    }
    case 'follower':
      return followByWait(workload);
    case 'etcdKv':
      await runKvTasks(new EtcdClient(cluster, name, process), tasks);
      return endWorkload(cluster, process);
    case 'etcdLeases':
      await runLeaseTasks(new EtcdClient(cluster, name, process), BigInt(seed) << 32n, tasks);
      return endWorkload(cluster, process);
    case 'etcdWatcher':
      runEtcdWatcher(new EtcdClient(cluster, name, process)).catch(cluster.onViolation);
      return;
  }
}

/** Kills a client without releasing its leases or locks. */
export function endWorkload({ net }: SimCluster, process: SimProcess): void {
  process.end();
  net.onProcessEnded(process, 'reset');
}
