import type { Client, Lease } from '../../src/client/index.ts';
import { performRequest } from './library-requests.ts';
import { errorToClientResponse } from './requester.ts';
import { getDisconnection, type Task } from './tasks.ts';
import type { Workload } from './workload.ts';

/** Runs the tasks in sequence through the client library. */
export async function runTasks(
  { cluster, process, requester }: Workload,
  client: Client,
  tasks: Iterable<Task>,
): Promise<void> {
  const { name: workload, history } = requester;
  const leases = new Map<number, Lease>();
  const cutOff = (forMs: number): void => {
    if (cluster.haveFaultsStopped) return;
    cluster.coverageCounts.clientsCutOff++;
    cluster.net.isolateProcess(process, forMs);
  };
  for (const task of tasks) {
    await process.sleep(task.delayBeforeMs);
    const request = requester.buildRequest(task);
    const operation = requester.recordRequest(request);
    const timeout = new AbortController();
    // A wait may never be satisfied, so it always gets a timeout.
    const waitMaxMs = task.waitMaxMs ?? (request.kind === 'wait' ? 1500 : null);
    const timer = waitMaxMs === null ? null : process.after(waitMaxMs, () => timeout.abort());
    const cut = getDisconnection(task);
    if (cut !== null) process.after(cut.afterMs, () => cutOff(cut.forMs));
    const requestContext = { workload, client, history, leases, signal: timeout.signal };
    const response = await performRequest(requestContext, request).catch(errorToClientResponse);
    timer?.cancel();
    requester.recordResponse(operation, response);
    // Sample each lease's deadline, like an application that checks whether it still holds the
    // lease.
    for (const id of leases.keys()) history.holdersByLease.get(id)?.getLastRenewal();
  }
}
