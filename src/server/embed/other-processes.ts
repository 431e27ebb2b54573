import { ClusterError } from '../../base/index.ts';
import type { Client } from '../../client/connect/index.ts';
import { createJobSource } from '../../client/index.ts';
import { readJobs } from '../../core/jobs/index.ts';

/** @throws ERR_BAD_ARGUMENT if a job that depends on the time runs in another process, whose clock would stay behind. */
export async function rejectOtherProcesses(client: Client, nowMs: number): Promise<void> {
  const jobs = await readJobs(createJobSource(client), { selection: '/', nowMs });
  for (const { kind, path, processes } of jobs.map(({ status }) => status)) {
    if (kind === 'once' || kind === 'share') continue;
    const other = processes?.find((name) => !name.endsWith(` ${process.pid}`));
    if (other === undefined) continue;
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `Cannot advance the time: the job "${path}" runs in the process ${JSON.stringify(other)}, and only this process can follow; import that program into the test instead of starting it`,
    );
  }
}
