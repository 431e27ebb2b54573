// An undo and the history pass over the work of a queue, and revert what an operator did to it.
import { beforeEach, expect, it } from 'vitest';
import { describeChanges } from '../../../src/operations/history/changes.ts';
import { readLatestChanges } from '../../../src/operations/history/pages.ts';
import { openQueueFiles } from '../../client/jobs/queue/queue-files.ts';
import { useRealNode } from '../real-node.ts';

const { client, run } = useRealNode();

let shopCount = 0;
let shop: string;
let queue: ReturnType<typeof openQueueFiles>;
let finished: string;
let accepted: string;
let revision: number;

beforeEach(async () => {
  shop = `/shop${++shopCount}`;
  queue = openQueueFiles(client(), `${shop}/hooks`);
  finished = await queue.add({ data: 'finished' });
  revision = await client().set(`${shop}/config`, 'old');
  await queue.finish(finished);
  accepted = await queue.add({ data: 'accepted' });
  await queue.startWorker('w', [accepted]);
  await client().set(`${shop}/config`, 'new');
});

it('neither restores finished jobs nor deletes accepted ones, unless the queue is named', async () => {
  expect(await run(`undo ${shop} --to ${revision} --yes`)).toMatchObject({
    status: 0,
    errors: expect.stringContaining('0 to restore, 1 to revert, 0 to delete, 0 skipped'),
  });
  expect(await queue.list('ready')).toEqual([accepted]);

  await run(`undo ${shop}/hooks --to ${revision} --yes`);
  expect(await queue.list('ready')).toEqual([finished]);
  expect((await queue.list('claims')).length).toBe(1);
});

it.each([() => `--to ${revision}`, () => '--last'])(
  'restores a deleted backlog, but no claim, and not again once it has run (%#)',
  async (target) => {
    await run(`rm -rf ${shop}`);
    const later = await queue.add({ data: 'later' });
    expect((await run(`undo ${shop} ${target()} --yes`)).status).toBe(0);
    expect([await queue.list('ready'), await queue.list('claims')]).toEqual([
      [accepted, later],
      [],
    ]);

    await queue.finish(accepted);
    await run(`undo ${shop} --to ${revision} --yes`);
    expect(await queue.list('ready')).toEqual([later]);
  },
);

it("lists an operator's changes to a queue, and its work only under its own path", async () => {
  await run(`rm ${accepted}`);
  const listPaths = async (path) =>
    (await run(`history --json ${path}`)).output
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).path);
  const expected = [`${shop}/config`, `${shop}/config`, accepted];
  expect(await listPaths(shop)).toEqual(expected);
  expect((await run(`history ${shop}`)).errors).toContain(`give a queue's path: ${shop}/hooks`);
  expect(await listPaths(`${shop}/hooks`)).toContain(finished);
  expect((await run(`undo ${shop} --json`)).output).not.toContain('marker');

  const readPage = async (path) =>
    (await readLatestChanges(client(), path, {}, 100)).entries.map((entry) => entry.path);
  expect(await readPage(shop)).toEqual(expected.toReversed());
  expect(await readPage(`${shop}/hooks`)).toContain(finished);
  const { changes } = await describeChanges(client(), shop, {
    min: 1,
    max: await client().revision(),
  });
  expect(changes).toEqual([]);
});

it.each([
  () => '--last',
  () => `/ --to ${revision}`,
  () => `${shop}/hooks ${shop}-new/hooks --to ${revision} --force`,
])(
  'leaves a moved queue alone, and names the move that returns its present jobs (%#)',
  async (target) => {
    const waiting = await queue.add({ data: 'waiting' });
    revision = await client().revision();
    await run(`mv ${shop} ${shop}-new`);
    const moved = openQueueFiles(client(), `${shop}-new/hooks`);
    await moved.finish(accepted.replace(shop, `${shop}-new`));
    const later = await moved.add({ data: 'later' });
    const jobs = await moved.list('ready');

    const { errors, status } = await run(`undo ${target()} --yes`);
    expect([status, await queue.list('ready'), await moved.list('ready')]).toEqual([1, [], jobs]);
    const remedy = `mv -T ${shop}-new/hooks/.queue ${shop}/hooks/.queue`;
    expect(errors).toContain(remedy);
    expect((await run(`undo ${target()} --yes`)).errors).toContain(remedy);

    await run(remedy);
    const left = [waiting, later.replace('-new', '')];
    expect(await queue.list('ready')).toEqual(left);
    expect((await run(`undo / --to ${revision} --yes`)).errors).not.toContain('mv -T');
    expect(await queue.list('ready')).toEqual(left);
  },
);

it.each(['', '-new'])(
  'neither copies nor deletes jobs if only one end of their move is selected (%#)',
  async (suffix) => {
    revision = await client().revision();
    await run(`mv ${shop} ${shop}-new`);
    expect((await run(`undo ${shop}${suffix} --to ${revision} --yes --force`)).errors).toContain(
      'does not move jobs back',
    );
    const moved = openQueueFiles(client(), `${shop}-new/hooks`);
    expect([await queue.list('ready'), (await moved.list('ready')).length]).toEqual([[], 1]);
  },
);

it('advises to move a queue back, which an undo would not do', async () => {
  const remedy = `mv -T ${shop}-new ${shop}`;
  await client().deleteTree(`${shop}/hooks/.queue/workers`);
  expect((await run(`mv ${shop} ${shop}-new`)).errors).toMatch(
    new RegExp(`run: doozer .*${remedy}\n`),
  );
  await run(remedy);
  expect(await queue.list('ready')).toEqual([accepted]);
});

it('returns a job that was moved out of all queues', async () => {
  await run(`mv ${accepted} ${shop}/saved`);
  expect((await run('undo --last --yes')).status).toBe(0);
  expect([await queue.list('ready'), await client().get(`${shop}/saved`)]).toEqual([
    [accepted],
    null,
  ]);
});

it('does not make a job fail again that has finished after its retry', async () => {
  await queue.add({ data: 1, attempts: 1, error: 'no' }, 'failed/~');
  await run(`jobs retry ${shop}/hooks --all`);
  await queue.finish((await queue.list('ready')).at(-1));
  expect((await run(`undo ${shop} --to ${revision} --yes`)).errors).toContain('0 to restore');
  expect(await queue.list('failed')).toEqual([]);
});
