import { expect, it, onTestFinished, vi } from 'vitest';
import { Supervisor } from '../../../src/agent/supervisor/supervisor.ts';
import { createTestRun } from './runs.ts';

it('writes a heartbeat in every iteration of a slow event loop', async () => {
  const { folder: runDirectory, state } = createTestRun();
  runDirectory.create();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const supervisor = new Supervisor({
    runDirectory,
    program: ['sleep', '1000'],
    launchedBy: { line: [], unit: null },
    cwd: state,
    env: {},
    stopSignal: 'SIGTERM',
    stopGraceMs: 0,
    restartCommand: null,
    print: async (bytes) => bytes.length,
    hangOptions: { livenessProbe: null, watchdogMs: null, startupTimeoutMs: 0 },
    watchHealth: null,
    port: null,
    connectToCluster: null,
    unhealthyHandoverMs: 60_000,
    dataSync: null,
    variables: null,
  });
  const ended = supervisor.run();
  const heartbeats = new Set();
  const start = performance.now();
  for (let turn = 1; turn <= 4; turn++) {
    const clock = vi.spyOn(performance, 'now').mockReturnValue(start + turn * 1500);
    vi.advanceTimersToNextTimer();
    clock.mockRestore();
    heartbeats.add(runDirectory.readFirstLine('keeper'));
  }
  vi.useRealTimers();
  supervisor.stop();
  await ended;
  expect(heartbeats.size).toBe(4);
});
