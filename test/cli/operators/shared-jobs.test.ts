import { once } from 'node:events';
import { expect, it } from 'vitest';
import { useRealNode } from '../real-node.ts';

const { client, run } = useRealNode();

const table = async (command) =>
  (await run(command)).output.replace(/ +/g, ' ').replace(/(?<= )[\dm]*\dm?s(?= )/g, 'AGE');

it('lists a shared job as one entry, with the shards of each worker', async () => {
  const lengthMs = 600_000;
  await client().lock('/jobs/mail/.share/2', { lengthMs, body: 'former' });
  const task = ({ signal }) => once(signal, 'abort');
  void client().share('/jobs/mail', 4, task, { name: 'w1', lengthMs });
  const workers = [{ name: 'w1', shards: [0, 1, 3] }];
  await expect
    .poll(async () => JSON.parse((await run('locks /jobs --json')).output))
    .toMatchObject({ path: '/jobs/mail', held: true, shards: 4, workers, unowned: [] });
  await expect
    .poll(() => table('locks /jobs'))
    .toBe(
      `PATH STATE FOR PROCESS BY
/jobs/mail shared - shards: 4, workers: 1 -

WORKER OF /jobs/mail SHARDS
w1 0-1,3
(no owner) none

SHARD OF /jobs/mail WORKER STATE FOR LAST SAVE FAILURES LAST ERROR
2 former moving AGE - 0 -
`,
    );
});

it('says why a shard stands still, also after its workers have left', async () => {
  for (const name of ['acme', 'globex']) await client().set(`/tenants/${name}`, '');
  const stop = new AbortController();
  const task = async ({ name, save, signal }) => {
    if (name === 'acme') throw new Error('postgres://app:hunter2@db\nis away');
    await Promise.all([save('1'), once(signal, 'abort')]);
  };
  const options = { name: 'w1', lengthMs: 600_000, onRetry: () => {}, signal: stop.signal };
  const sharing = client().share('/hooks', { each: '/tenants/*' }, task, options);
  await expect
    .poll(() => table('locks /hooks'))
    .toMatch(
      /\nacme w1 failing \S+ - \d+ postgres:..app:\(hidden\)@db is away\nglobex w1 running AGE AGE 0 -\n$/,
    );
  stop.abort();
  await sharing;
  const { output, status } = await run('locks /hooks --json');
  expect([status, JSON.parse(output)]).toMatchObject([
    1,
    {
      ...{ held: false, each: '/tenants/*', workers: [], unowned: ['acme', 'globex'] },
      details: [
        { state: 'no owner', saved: null, error: expect.stringContaining('(hidden)') },
        { state: 'no owner', saved: expect.stringMatching(/Z$/), failures: 0 },
      ],
    },
  ]);
});

it('shows the last result and the next time of a schedule, and a step that ran once', async () => {
  const stop = new AbortController();
  const options = { lengthMs: 600_000, onRetry: () => {}, signal: stop.signal };
  const fail = () => Promise.reject(new Error('password=hunter2'));
  const running = [
    client().schedule('/timed/nightly', '0 3 29 2 *', () => {}, options),
    client().schedule('/timed/often', '* * * * * *', fail, { ...options, catchUp: 'all' }),
  ];
  await client().once('/timed/step', () => {});
  await client().set('/timed/z/.schedule', '{');
  await expect
    .poll(() => table('locks /timed'), { timeout: 30_000 })
    .toMatch(
      /JOB SCHEDULE STATE NEXT GIVEN UP LAST RUN WORKER RESULT\n.*nightly 0 3 29 2 \* UTC waiting \d+-02-29T03:00:00Z - - - -\n.*often .* failing .* password=\(hidden\)\n.*step once done - .* done\n.*z - damaged /,
    );
  stop.abort();
  await Promise.all(running);
  expect(JSON.parse((await run('locks /timed/often --json')).output).state).toBe('failing');
});

it('shows the time that a schedule has given up', async () => {
  const stop = new AbortController();
  const options = { lengthMs: 600_000, onRetry: () => {}, signal: stop.signal };
  const error = 'Failed to refresh token: connect ECONNREFUSED';
  const fail = () => Promise.reject(new Error(error));
  const running = client().schedule('/given-up', '* * * * * *', fail, options);
  await expect
    .poll(async () => (await run('locks /given-up --json')).output)
    .toMatch(new RegExp(`"givenUp":{"due":"[^}]*"error":"${error}"`));
  stop.abort();
  await running;
});

it('tells a step that runs from one whose process has gone', async () => {
  const [started, ended] = [Promise.withResolvers(), Promise.withResolvers()];
  const stop = new AbortController();
  const work = ({ guard }) => {
    started.resolve(guard.path);
    return ended.promise;
  };
  const running = client().once('/steps/1', work, { lengthMs: 600_000, signal: stop.signal });
  const lockPath = await started.promise;
  expect(await table('locks /steps')).toMatch(/steps\/1 once running /);
  await client().delete(lockPath);
  expect(await table('locks /steps')).toMatch(/steps\/1 once failing .* has not ended/);
  stop.abort();
  ended.resolve();
  await expect(running).rejects.toMatchObject({ code: 'ERR_CANCELLED' });
});
