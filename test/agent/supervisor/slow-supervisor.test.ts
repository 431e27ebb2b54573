import { expect, it, onTestFinished, vi } from 'vitest';
import { Supervisor } from '../../../src/agent/supervisor/supervisor.ts';
import { createTestRun } from './runs.ts';

it('writes a heartbeat in every iteration of a slow event loop', async () => {
  const { folder, state } = createTestRun();
  folder.make();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const supervisor = new Supervisor({
    folder,
    program: ['sleep', '1000'],
    launchedBy: { line: [], unit: null },
    cwd: state,
    env: {},
    stopSignal: 'SIGTERM',
    graceMs: 0,
    again: null,
    print: async (bytes) => bytes.length,
    hangSigns: { ask: null, watchdogMs: null, startMs: 0 },
    watchHealth: null,
    port: null,
    join: null,
    unhealthyHandoverMs: 60_000,
    kept: null,
    variables: null,
  });
  const ended = supervisor.run();
  const heartbeats = new Set();
  const start = performance.now();
  for (let turn = 1; turn <= 4; turn++) {
    const clock = vi.spyOn(performance, 'now').mockReturnValue(start + turn * 1500);
    vi.advanceTimersToNextTimer();
    clock.mockRestore();
    heartbeats.add(folder.read('keeper'));
  }
  vi.useRealTimers();
  supervisor.stop();
  await ended;
  expect(heartbeats.size).toBe(4);
});
