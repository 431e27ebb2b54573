import { afterEach, expect, it } from 'vitest';
import { findPrograms } from '../../../src/operations/locks/lock-programs.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { startProgram } from '../program.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

const toEntries = (count: number) =>
  Array.from({ length: count }, (_, i) => ({ file: { path: `/${i}` }, isHeld: true }));
const toProgram = ({ path }) => ({ id: 'web 1', name: 'shop', path, verdict: 'accepts' });
const unchecked = [{ node: 'busy', reason: 'it does not respond' }];

it('asks again for the names of a node that was late', async () => {
  const surveyConfig = async ({ files }) => ({
    programs: [toProgram(files[0])],
    unchecked: files.length > 1 ? unchecked : [],
  });
  const { programByPath, shortfall } = await findPrograms(
    { admin: { surveyConfig } },
    toEntries(2),
  );
  expect([programByPath.size, shortfall]).toEqual([2, null]);
});

it.each([
  [1, async ({ files }) => ({ programs: files.map(toProgram), unchecked }), null],
  [1, () => Promise.reject(new Error('timed out')), '1 of 1 entries is unknown: timed out'],
  [1030, async ({ files }) => ({ programs: files.map(toProgram), unchecked: [] }), '6 of 1030'],
])('warns only if names are missing (%#)', async (count, surveyConfig, text) => {
  const { shortfall } = await findPrograms({ admin: { surveyConfig } }, toEntries(count));
  expect(shortfall).toEqual(text && expect.stringContaining(text));
});

it('says which node has not named its programs @slow', async () => {
  const [first, , last] = await nodes.voters(3);
  const holder = await nodes.clientWith({ addresses: [last.address], onlyThese: true });
  await holder.lock('/lock/a', { lengthMs: 600_000 });
  await last.stop();
  const { exit, said } = startProgram(['doozer', 'locks', '--json', '--address', first.address]);
  expect((await exit).code).toBe(0);
  expect(JSON.parse(said.output)).toMatchObject({ held: true });
  expect(said.errors).toContain(`the program of 1 of 1 entries is unknown: node ${last.address}`);
});
