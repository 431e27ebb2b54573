// @slow
import { expect, it, onTestFinished, vi } from 'vitest';
import { Supervisor } from '../../../src/agent/supervisor/supervisor.ts';
import { createPlan } from './plan.ts';

it('writes a heartbeat in every iteration of a slow event loop', async () => {
  const plan = createPlan();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const supervisor = new Supervisor(plan);
  const ended = supervisor.run();
  const heartbeats = new Set();
  const start = performance.now();
  for (let turn = 1; turn <= 4; turn++) {
    const clock = vi.spyOn(performance, 'now').mockReturnValue(start + turn * 1500);
    vi.advanceTimersToNextTimer();
    clock.mockRestore();
    heartbeats.add(plan.runDirectory.readFirstLine('keeper'));
  }
  vi.useRealTimers();
  supervisor.stop();
  await ended;
  expect(heartbeats.size).toBe(4);
});
