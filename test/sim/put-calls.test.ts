// Counts the calls of a put, because a cost that grows by 1 % at a time is lost in any timing.
import { Session } from 'node:inspector/promises';
import { expect, onTestFinished, test } from 'vitest';
import { defaultTiming } from '../../src/server/node/index.ts';
import { ScriptedCluster } from './by-hand.ts';

/** Lower this when a change saves calls. `npm run bench -- --cases put-calls` shows where they are. */
const callsPerPut = 5540;
const puts = 200;

test('a put on three nodes takes as many calls as before, within 5 %', async () => {
  const session = new Session();
  session.connect();
  onTestFinished(() => session.disconnect());
  await session.post('Profiler.enable');
  await session.post('Profiler.startPreciseCoverage', { callCount: true });
  const scripted = await ScriptedCluster.of(3, { timing: defaultTiming });
  const run = async () => {
    for (let i = 0; i < puts; i++) await scripted.write('a');
    return (await session.post('Profiler.takePreciseCoverage')).result;
  };
  await run();
  const calls = (await run())
    .filter(({ url }) => /(?<!node_modules.*)\/src\/(base|core|io|protocol|server)\//.test(url))
    .flatMap(({ functions }) => functions)
    .reduce((sum, { ranges }) => sum + ranges[0].count, 0);
  await session.post('Profiler.stopPreciseCoverage');
  expect(calls / puts).toBeLessThan(1.05 * callsPerPut);
  expect(calls / puts).toBeGreaterThan(0.95 * callsPerPut);
});
