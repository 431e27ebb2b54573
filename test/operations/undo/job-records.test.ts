// An undo rewinds the records of a job only if it is given the job's path.
import { describe, expect, it } from 'vitest';
import { planLines } from '../undo-lines.ts';
import { before, recorded } from './job-fixtures.ts';
import { useSite } from './site.ts';

const site = useSite();
const { path } = site;
const latest = { ...before, ...recorded };

/** Lets the jobs make progress, and returns the revision before that. */
async function runJobs(): Promise<number> {
  const revision = await site.write(before);
  await site.write(recorded);
  return revision;
}

describe('an undo of a directory above a job', () => {
  it('repeats no step, due time or shard of a real service', async () => {
    const service = site.program.namespace(site.directory);
    const to = await site.write({ currency: 'EUR', 'tenants/acme.yaml': '' });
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
    const files = await site.read();
    await site.write({ currency: 'USD' });

    const { skipped } = await site.undo({ to });
    // The files of a process are skipped because they are temporary.
    const records = Object.entries(skipped).filter(([name]) => !name.includes('/.processes/'));
    const reasons = new Set(records.map(([, reason]) => reason));
    expect([reasons, await site.read()]).toEqual([new Set(['job']), files]);
    await migrate();
    expect(migrationCount).toBe(1);
  });

  it('restores deleted records as the job left them, with --deleted', async () => {
    const to = await runJobs();
    await site.change((user) => user.deleteTree(site.directory));
    const { skipped } = await site.undo({ to, isOnlyDeleted: true });
    expect([skipped, await site.read()]).toEqual([{}, latest]);
  });

  it('restores the records that a program has deleted', async () => {
    const to = await runJobs();
    await site.program.deleteTree(site.directory);
    await site.undo({ to });
    expect(await site.read()).toEqual(latest);
  });

  it('does not bring back the failures that a job has cleared', async () => {
    const to = await site.write({ 'job/.failures/1': 'old' });
    await site.write({ 'job/.failures/2': 'new' });
    await site.program.deleteTree(path('job/.failures'));
    const { plan, skipped } = await site.plan({ to });
    expect([plan.changes, skipped]).toEqual([[], { 'job/.failures/1': 'job' }]);
  });

  it('reverts a write by hand to the last value of the job', async () => {
    const to = await runJobs();
    await site.change({ 'jobs/shipping/checkpoints/acme': 'mistake' });
    await site.undo({ to });
    expect(await site.read()).toEqual(latest);
  });

  it('keeps what a job has recorded after a deletion by hand', async () => {
    const to = await runJobs();
    await site.change({ 'jobs/invoices/.schedule': null });
    await site.write({ 'jobs/invoices/.schedule': 'Wednesday' });
    await site.undo({ to });
    expect(await site.read()).toMatchObject({ 'jobs/invoices/.schedule': 'Wednesday' });
  });

  it('rewinds an ordinary directory named "checkpoints"', async () => {
    const to = await site.write({ 'model/checkpoints/best': '1' });
    await site.write({ 'model/checkpoints/best': '2' });
    await site.undo({ to });
    expect(await site.read()).toEqual({ 'model/checkpoints/best': '1' });
  });
});

it.each([
  [['jobs/shipping'], 'order 1', undefined],
  [['jobs/shipping/checkpoints/*'], 'order 1', undefined],
  [['', 'jobs/shipping/checkpoints/acme'], 'order 1', 'order 7'],
  [['jobs/ship*/**'], 'order 2', 'order 7'],
  [['jobs'], 'order 2', 'order 7'],
])('an undo of %j leaves the checkpoints %s and %s', async (paths, acme, zeta) => {
  await site.undo({ to: await runJobs(), paths });
  const files = await site.read();
  expect(['acme', 'zeta'].map((name) => files[`jobs/shipping/checkpoints/${name}`])).toEqual([
    acme,
    zeta,
  ]);
});

describe('the undo of one change', () => {
  it.each([
    { 'jobs/shipping/checkpoints/acme': '0' },
    { 'migrations/2/.once': 'done' },
    { 'migrations/1/.once': null },
  ])('takes back the command that wrote %j', async (files) => {
    await runJobs();
    const { skipped } = await site.undo({ change: await site.change(files) });
    expect([skipped, await site.read()]).toEqual([{}, latest]);
  });

  it('in the web view rewinds a record only from the directory of its job', async () => {
    const revision = await site.write({ 'migrations/1/.once': 'done' });
    const above = await planLines(site.program, site.directory, revision);
    expect([above.lines, above.plan.skipped.map(({ reason }) => reason)]).toEqual([[], ['job']]);
    const { lines } = await planLines(site.program, path('migrations/1'), revision);
    expect(lines).toEqual([`delete ${path('migrations/1/.once')}`]);
  });
});
