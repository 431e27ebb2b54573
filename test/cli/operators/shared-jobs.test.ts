import { once } from 'node:events';
import { expect, it } from 'vitest';
import { useRealNode } from '../real-node.ts';

const { client, run } = useRealNode();

it('lists a shared job as one entry, with the shards of each worker', async () => {
  const lengthMs = 600_000;
  await client().lock('/jobs/mail/.share/2', { lengthMs });
  const task = ({ signal }) => once(signal, 'abort');
  void client().share('/jobs/mail', 4, task, { name: 'w1', lengthMs });
  const workers = [{ name: 'w1', shards: [0, 1, 3] }];
  await expect
    .poll(async () => JSON.parse((await run('locks /jobs --json')).output))
    .toEqual({ path: '/jobs/mail', held: true, shards: 4, workers, unowned: [2] });
  expect((await run('locks /jobs')).output.replace(/ +/g, ' ')).toBe(
    `PATH STATE FOR PROCESS BY
/jobs/mail shared - shards: 4, workers: 1 -

WORKER OF /jobs/mail SHARDS
w1 0-1,3
(no owner) 2
`,
  );
});
