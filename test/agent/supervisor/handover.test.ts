import { expect, it, onTestFinished, vi } from 'vitest';
import { Supervisor } from '../../../src/agent/supervisor/supervisor.ts';
import { until } from '../../support/until.ts';
import { createTestRun } from './runs.ts';

/** Starts a supervisor that holds the lock and is loading data, for a program that never gets healthy. */
async function startLoading() {
  const { folder: runDirectory, state } = createTestRun();
  runDirectory.create();
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] });
  const { signal } = new AbortController();
  const tenure = { fencingToken: 1, env: {}, stopSignal: signal, killSignal: signal };
  const offerHandover = vi.fn();
  const tenureSource = { waitForTenure: async () => tenure, offerHandover };
  let finishLoad = null;
  const dataSync = {
    isStuck: false,
    prepare: () =>
      new Promise((resolve) => {
        finishLoad = resolve;
      }),
    saveFinal: async () => {},
  };
  const watchHealth = vi.fn(async () => {});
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
    watchHealth,
    port: null,
    connectToCluster: () => ({ tenureSource, reportHealth: () => {}, close: async () => {} }),
    unhealthyHandoverMs: 60_000,
    dataSync,
    variables: null,
  });
  const ended = supervisor.run();
  onTestFinished(async () => {
    vi.useRealTimers();
    supervisor.stop();
    finishLoad(false);
    await ended;
  });
  await until(() => finishLoad !== null);
  return { dataSync, finishLoad, offerHandover, watchHealth };
}

it('gives the program its full time to become healthy after a long load', async () => {
  const { finishLoad, offerHandover, watchHealth } = await startLoading();
  vi.advanceTimersByTime(120_000);
  finishLoad(true);
  await until(() => watchHealth.mock.calls.length > 0);
  vi.advanceTimersByTime(59_000);
  expect(offerHandover).not.toHaveBeenCalled();
  vi.advanceTimersByTime(2000);
  expect(offerHandover).toHaveBeenCalled();
});

it('offers a handover while the load keeps failing', async () => {
  const { dataSync, offerHandover } = await startLoading();
  dataSync.isStuck = true;
  vi.advanceTimersToNextTimer();
  expect(offerHandover).toHaveBeenCalled();
});
