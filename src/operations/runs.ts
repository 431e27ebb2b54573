import { readUnsavedRun, runPaths } from '../agent/run-loop/index.ts';
import { describeUnsaved, holderProblems } from '../agent/run-state/index.ts';
import { ClusterError, decodeUtf8 } from '../base/index.ts';
import type { Client } from '../client/index.ts';
import { parseInstance, parseWeight, serviceDirectory } from '../core/services/index.ts';
import { sleep } from './sleep.ts';

/** The state of a run across all machines, as stored in the cluster. */
export type ClusterRunState = {
  /** The holder of the `--one` lock followed by the standbys, each as "HOST PID". */
  readonly queue: readonly string[];
  readonly instances: readonly {
    readonly id: string;
    readonly address: string;
    readonly state: string;
    readonly reason: string;
    /** Set if its weight is 0. */
    readonly isOut?: true;
  }[];
  /** The problem that the holder of the lock reports, or `null`. */
  readonly problem?: string | null;
  /** Set while the standbys wait for a machine that has unsaved changes. */
  readonly choice?: { readonly problem: string; readonly effect: string; readonly command: string };
};

export async function readClusterRunState(client: Client, name: string): Promise<ClusterRunState> {
  const paths = runPaths(name);
  const readHolder = async () => {
    const entries = await client.walk(`${paths.lock}/*`).toArray();
    const status = entries.length === 0 ? null : await client.get(paths.status);
    return { queue: entries.map(({ body }) => decodeUtf8(body)), status };
  };
  let { queue, status } = await readHolder();
  // A holder reports just after it gets the lock.
  for (let i = 0; i < 5 && queue.length > 0 && status === null; i++) {
    await sleep(100);
    ({ queue, status } = await readHolder());
  }
  const instances: ClusterRunState['instances'][number][] = [];
  const files = await client.walk(`${serviceDirectory(name)}/*`).toArray();
  const zeroPaths = new Set(
    files.filter(({ body }) => parseWeight(body) === 0).map(({ path }) => path),
  );
  for (const { body, path } of files) {
    const instance = parseInstance(body);
    if (path.endsWith('.weight') || typeof instance === 'string') continue;
    const { address, reason, state } = instance;
    instances.push({
      id: path.slice(path.lastIndexOf('/') + 1),
      address,
      state,
      reason,
      ...(zeroPaths.has(`${path}.weight`) && { isOut: true }),
    });
  }
  if (status !== null) {
    const problem = decodeUtf8(status.body).trimEnd() || null;
    const unsaved = await findAwaitedRun(client, name, { problem, queue });
    const command = `doozer run --choose newest ${name}`;
    const choice = unsaved && { ...describeUnsaved(name, unsaved.last, Date.now()), command };
    return {
      queue,
      instances,
      problem: choice ? holderProblems.choice : problem,
      ...(choice && { choice }),
    };
  }
  return {
    queue,
    instances,
    ...(queue.length > 0 && { problem: 'its supervisor has not reported' }),
  };
}

/** Returns the run whose unsaved changes the holder of the lock is waiting for, or `null`. */
export async function findAwaitedRun(
  client: Client,
  name: string,
  { problem, queue }: Pick<ClusterRunState, 'problem' | 'queue'>,
) {
  if (!Object.values<unknown>(holderProblems).includes(problem)) return null;
  const unsaved = await readUnsavedRun(client, name).catch((error: unknown) => {
    if (error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED') return null;
    throw error;
  });
  // The machine that has those changes is starting with them, unless it asks.
  const isHolder = queue[0]?.startsWith(`${unsaved?.last.host} `) === true;
  return isHolder && problem !== holderProblems.choice ? null : unsaved;
}
