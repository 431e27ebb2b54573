// A checkpoint that is saved until the history drops its versions.
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { useSite } from './site.ts';

beforeAll(() => {
  vi.spyOn(limits, 'historyEventBytesMax', 'get').mockReturnValue(200_000);
  vi.spyOn(limits, 'historyBytesMax', 'get').mockReturnValue(50_000);
});
afterAll(() => vi.restoreAllMocks());
const site = useSite({ minVoters: 1, eventSeconds: 3600 });
const toValue = (n: number) => String(n).padEnd(10_000);

it('keeps the last value, also after a deletion', async () => {
  const name = 'job/checkpoints/1';
  const to = await site.write({ 'job/.layout': '', [name]: 'first' });
  for (let n = 0; n < 35; n++) await site.write({ [name]: toValue(n) });
  const query = { glob: site.path(name), unit: 'revision', after: to, includesBodies: false };
  await expect(site.program.admin.history(query)).rejects.toMatchObject({ code: 'ERR_COMPACTED' });

  expect((await site.undo({ to })).skipped).toEqual({ [name]: 'job' });
  await site.program.deleteTree(site.directory);
  expect((await site.undo({ to })).skipped).toEqual({});
  expect((await site.read())[name]).toBe(toValue(34));
});

it('names the job if the history has only the deletion of its checkpoint', async () => {
  const name = 'job/checkpoints/1';
  const to = await site.write({ 'job/.layout': '' });
  for (let n = 0; n < 35; n++) await site.write({ [name]: toValue(n) });
  await site.change({ [name]: null });
  for (let n = 0; n < 35; n++) await site.program.set('/elsewhere', toValue(n));
  const { plan } = await site.undo({ to });
  expect(plan.listKeptJobs()).toEqual([site.path('job')]);
  expect((await site.read())[name]).toBe(toValue(34));
});
