// Counts the timers of an idle node, because its wake-ups are most of its CPU time.
import { expect, test, vi } from 'vitest';
import { SimProcess } from '../../sim/process.ts';
import { defaultTiming } from '../../src/server/node/index.ts';
import { ScriptedCluster } from './by-hand.ts';

const ticksPerMinute = 600;
const housekeepingStepsPerMinute = 120;

function getProcess(machine) {
  const inspect = vi.spyOn(SimProcess.prototype, 'inspectWithoutClockCost');
  machine.inspectWithoutClockCost(() => {});
  const [process] = inspect.mock.contexts;
  inspect.mockRestore();
  return process;
}

test('in an idle minute, the timers of a node wake it only for ticks and housekeeping steps', async () => {
  const scripted = await ScriptedCluster.of(3, { timing: defaultTiming });
  const wakeUps = scripted.cluster.machines.map((machine) => {
    const [process, times] = [getProcess(machine), new Set()];
    const { after } = process;
    process.after = (ms, then) =>
      after(ms, () => {
        times.add(Math.floor(process.localMs));
        then();
      });
    return times;
  });
  await scripted.pass(20_000);
  for (const times of wakeUps) times.clear();
  await scripted.pass(60_000);
  for (const { size } of wakeUps) {
    expect(size).toBeGreaterThanOrEqual(ticksPerMinute);
    expect(size).toBeLessThanOrEqual(ticksPerMinute + housekeepingStepsPerMinute + 20);
  }
});
