import { beforeEach, describe, expect, it } from 'vitest';
import { planLines } from '../../operations/undo-lines.ts';
import { useRealNode } from '../real-node.ts';

const { client, fill, read, run } = useRealNode();

let shopCount = 0;
let shop = '';
beforeEach(() => {
  shop = `/shop${++shopCount}`;
});

const before = {
  currency: 'EUR',
  'jobs/invoices/.schedule': 'Monday',
  'jobs/shipping/.layout': 'layout',
  'jobs/shipping/checkpoints/acme': 'order 1',
};
const recorded = {
  'jobs/invoices/.schedule': 'Tuesday',
  'jobs/shipping/checkpoints/acme': 'order 2',
  'jobs/shipping/checkpoints/zeta': 'order 7',
  'migrations/1/.once': 'done',
};

/** Lets the jobs make progress, and returns the options that undo it. */
async function runJobs(): Promise<string> {
  await fill(shop, before);
  const revision = await client().revision();
  await fill(shop, recorded);
  return `--to ${revision} --yes`;
}

const findAdvice = (errors: string): string =>
  /repeat their work, run: doozer (.*)/.exec(errors)[1];

describe('an undo of a directory above a job', () => {
  it('repeats no step, due time or shard of a real service', async () => {
    const service = client().namespace(shop);
    await fill(shop, { currency: 'EUR', 'tenants/acme.yaml': '' });
    const revision = await client().revision();
    let migrationCount = 0;
    const migrate = () => service.once('/migrations/1', () => void migrationCount++);
    await migrate();
    const billed = new AbortController();
    await service.schedule('/jobs/invoices', '* * * * * *', () => billed.abort(), {
      signal: billed.signal,
    });
    const shipped = new AbortController();
    const ship = (shard) => shard.save('order 1').then(() => shipped.abort());
    await service.share('/jobs/shipping', { each: '/tenants/*.yaml' }, ship, {
      signal: shipped.signal,
    });
    const files = await read(shop);
    await fill(shop, { currency: 'USD' });

    const { status } = await run(`undo ${shop} --to ${revision} --yes`);
    expect([status, await read(shop)]).toEqual([0, files]);
    await migrate();
    expect(migrationCount).toBe(1);
  });

  it('says what it left, and prints a command that rewinds that too', async () => {
    const to = await runJobs();
    await fill(shop, { currency: 'USD' });
    const { errors, output, status } = await run(`undo ${shop} ${to}`);
    expect([status, await read(shop)]).toEqual([0, { ...before, ...recorded }]);
    expect(output).toContain(`skip ${shop}/migrations/1/.once: it was recorded by a job`);
    await run(`${findAdvice(errors)} --yes`);
    expect(await read(shop)).toEqual(before);
    await run(`undo ${shop} ${to}`);
    expect(await read(shop)).toEqual(before);
  });

  it.each(['', ' --deleted'])('restores deleted records as the job left them%s', async (option) => {
    const to = await runJobs();
    await run(`rm -rf ${shop}`);
    const { errors, status } = await run(`undo ${shop} ${to}${option}`);
    expect([status, await read(shop)]).toEqual([0, { ...before, ...recorded }]);
    expect(errors).not.toContain('did not exist yet');
    if (option !== '') return;
    await run(`${findAdvice(errors)} --yes`);
    expect(await read(shop)).toEqual(before);
  });

  it('restores the records that a program has deleted', async () => {
    const to = await runJobs();
    await client().deleteTree(shop);
    await run(`undo ${shop} ${to}`);
    expect(await read(shop)).toEqual({ ...before, ...recorded });
  });

  it('does not bring back the failures that a job has cleared', async () => {
    await fill(shop, { 'job/.failures/1': 'old' });
    const revision = await client().revision();
    await fill(shop, { 'job/.failures/2': 'new' });
    await client().deleteTree(`${shop}/job/.failures`);
    const { status } = await run(`undo ${shop} --to ${revision} --yes`);
    expect([status, await read(shop)]).toEqual([0, {}]);
  });

  it('reverts a write by hand to the last value of the job', async () => {
    const to = await runJobs();
    await run(`put ${shop}/jobs/shipping/checkpoints/acme mistake`);
    await run(`undo ${shop} ${to}`);
    expect(await read(shop)).toEqual({ ...before, ...recorded });
  });

  it('keeps what a job has recorded after a deletion by hand', async () => {
    const to = await runJobs();
    await run(`rm ${shop}/jobs/invoices/.schedule`);
    await fill(shop, { 'jobs/invoices/.schedule': 'Wednesday' });
    await run(`undo ${shop} ${to}`);
    expect(await read(shop)).toMatchObject({ 'jobs/invoices/.schedule': 'Wednesday' });
  });

  it('rewinds an ordinary directory named "checkpoints"', async () => {
    await fill(shop, { 'model/checkpoints/best': '1' });
    const revision = await client().revision();
    await fill(shop, { 'model/checkpoints/best': '2' });
    await run(`undo ${shop} --to ${revision} --yes`);
    expect(await read(shop)).toEqual({ 'model/checkpoints/best': '1' });
  });
});

it.each([
  ['SHOP/jobs/shipping', 'order 1', undefined],
  ['SHOP/jobs/shipping/checkpoints/*', 'order 1', undefined],
  ['SHOP SHOP/jobs/shipping/checkpoints/acme', 'order 1', 'order 7'],
  ['SHOP/jobs/ship*/**', 'order 2', 'order 7'],
  ['SHOP/jobs', 'order 2', 'order 7'],
])('an undo of %s leaves the checkpoints %s and %s', async (paths, acme, zeta) => {
  const to = await runJobs();
  await run(`undo ${paths.replaceAll('SHOP', shop)} ${to}`);
  expect(await read(`${shop}/jobs/shipping/checkpoints`)).toEqual({ acme, zeta });
});

describe('the undo of one change', () => {
  it.each([
    'put SHOP/jobs/shipping/checkpoints/acme 0',
    'put SHOP/migrations/2/.once done',
    'rm SHOP/migrations/1/.once',
  ])('takes back "%s"', async (command) => {
    await runJobs();
    await run(command.replace('SHOP', shop));
    const { status } = await run('undo --last --yes');
    expect([status, await read(shop)]).toEqual([0, { ...before, ...recorded }]);
  });

  it('is not forced over what the job has recorded since', async () => {
    await runJobs();
    await run(`put ${shop}/jobs/shipping/checkpoints/acme 0`);
    const revision = await client().revision();
    await fill(shop, { 'jobs/shipping/checkpoints/acme': 'order 3' });
    const { errors } = await run(`undo ${shop} --change ${revision} --force --yes`);
    expect(await read(shop)).toMatchObject({ 'jobs/shipping/checkpoints/acme': 'order 3' });
    await run(`${findAdvice(errors)} --yes`);
    expect(await read(shop)).toMatchObject({ 'jobs/shipping/checkpoints/acme': 'order 2' });
  });

  it('in the web view rewinds a record only from the directory of its job', async () => {
    const revision = await client().set(`${shop}/migrations/1/.once`, 'done');
    const above = await planLines(client(), shop, revision);
    expect([above.lines, above.plan.skipped.map(({ reason }) => reason)]).toEqual([[], ['job']]);
    const { lines } = await planLines(client(), `${shop}/migrations/1`, revision);
    expect(lines).toEqual([`delete ${shop}/migrations/1/.once`]);
  });
});
