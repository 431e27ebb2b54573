// @slow
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { createVisitor } from './apps.ts';
import { useNode } from './harness.ts';

const stage = useNode();
const plans = ['Express', 'Fastify'].flatMap((framework) => [
  { framework, directory: `/${framework}/sessions`, sessions: {} },
  { framework, directory: `/${framework}/hits`, limiter: { limit: 3, windowMs: 3_600_000 } },
]);
let child;
let remoteApps;
beforeAll(async () => {
  const args = [stage.daemon.address, JSON.stringify(plans)];
  child = fork(new URL('./apps.ts', import.meta.url), args, { execArgv: [] });
  [remoteApps] = await once(child, 'message');
});
afterAll(() => child.kill());

describe.each([
  ['Express', 0],
  ['Fastify', 2],
])('two processes of %s', (framework, index) => {
  test('share a session, and a logout in one wins over a save in the other', async () => {
    const there = remoteApps[index];
    const visit = createVisitor();
    const here = await stage.open(framework, {
      ...plans[index],
      hold: () => visit(there, '/logout'),
    });
    await visit(there, '/login');
    const { cookie } = visit;
    expect(await visit(here, '/slow/write')).toMatchObject({ status: 200, user: 'ada' });
    for (const app of [here, there]) expect((await visit(app, '/', cookie)).user).toBe(null);
  });

  test('share a limit', async () => {
    const [here, there] = [await stage.open(framework, plans[index + 1]), remoteApps[index + 1]];
    const statuses = [];
    for (const app of [here, there, here, there, here])
      statuses.push((await createVisitor()(app)).status);
    expect(statuses).toEqual([200, 200, 200, 429, 429]);
  });
});
