// What an undo prints about the records of jobs. `test/operations/undo` has its decisions.
import { beforeEach, describe, expect, it } from 'vitest';
import { before, recorded } from '../../operations/undo/job-fixtures.ts';
import { useRealNode } from '../real-node.ts';

const { client, fill, read, run } = useRealNode();

let shopCount = 0;
let shop = '';
beforeEach(() => {
  shop = `/shop${++shopCount}`;
});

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

  it('prints that command too after it has restored deleted records', async () => {
    const to = await runJobs();
    await run(`rm -rf ${shop}`);
    const { errors, status } = await run(`undo ${shop} ${to}`);
    expect([status, await read(shop)]).toEqual([0, { ...before, ...recorded }]);
    expect(errors).not.toContain('did not exist yet');
    await run(`${findAdvice(errors)} --yes`);
    expect(await read(shop)).toEqual(before);
  });
});

describe('the undo of one change', () => {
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
});
