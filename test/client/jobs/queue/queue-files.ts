// Writes the files of a queue as its producers and workers do, so that a test can stop at any state.
import { create, del, put } from '../../../../src/client/index.ts';

export function openQueueFiles(client, queue: string) {
  const root = `${queue}/.queue`;
  const list = async (part: string) =>
    (await client.walk(`${root}/${part}/*`).toArray()).map(({ path }) => path);
  return {
    list,
    /** Returns the path of the job's file. */
    async add(job, prefix = 'ready/~') {
      const body = typeof job === 'string' ? job : JSON.stringify(job);
      const { results } = await client.transact({
        ifTrue: [create(`${root}/${prefix}`, body), put(`${root}/marker`, '')],
      });
      return results[0].path;
    },
    finish: (path: string) => client.transact({ ifTrue: [del(path)] }),
    async startWorker(process: string, paths: string[] = []) {
      const lease = await client.grant(60_000);
      const worker = JSON.stringify({ process, concurrency: 4, groupConcurrency: null });
      await client.transact({ ifTrue: [create(`${root}/workers/${process}/`, worker, { lease })] });
      const jobs = paths.map((path) => path.split('/').at(-1));
      if (jobs.length > 0)
        await client.set(`${root}/claims/${process}~1`, JSON.stringify({ jobs }));
      return lease;
    },
  };
}
