import { expect, it, onTestFinished, vi } from 'vitest';
import { Supervisor } from '../../../src/agent/supervisor/supervisor.ts';
import { waitForAbort } from '../../../src/io/async/index.ts';
import { until } from '../../support/until.ts';
import { createPlan } from './plan.ts';

/** Starts a supervisor whose lock, load and health checks the test controls. */
function supervise(plan = {}) {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] });
  const waits = { lock: [], load: [], health: [] };
  const waitFor = (what, signal) =>
    Promise.race([new Promise((resolve) => waits[what].push(resolve)), waitForAbort(signal)]);
  const setHandoverOffer = vi.fn();
  const waitForTenure = async (signal) => (await waitFor('lock', signal)) ?? null;
  const tenureSource = { waitForTenure, setHandoverOffer };
  const dataSync = {
    isStuck: false,
    prepare: (_tenure, _log, signal) => waitFor('load', signal),
    saveFinal: vi.fn(async () => {}),
  };
  const supervisor = new Supervisor({
    ...createPlan(),
    watchHealth: async (report) => void waits.health.push(report),
    connectToCluster: () => ({ tenureSource, reportHealth: () => {}, close: async () => {} }),
    unhealthyHandoverMs: 60_000,
    dataSync,
    ...plan,
  });
  const ended = supervisor.run();
  onTestFinished(async () => {
    vi.useRealTimers();
    supervisor.stop();
    await ended;
  });
  const next = async (what) => {
    await until(() => waits[what].length > 0, `the supervisor to wait for the ${what}`);
    return waits[what].shift();
  };
  const grantLock = async (grant) => {
    const stop = new AbortController();
    const { signal: killSignal } = new AbortController();
    const resolve = grant ?? (await next('lock'));
    resolve({ fencingToken: 1, env: {}, stopSignal: stop.signal, killSignal });
    return stop;
  };
  const isOfferedAfter = (ms: number) => {
    vi.advanceTimersByTime(ms);
    return setHandoverOffer.mock.lastCall[0];
  };
  return { dataSync, grantLock, isOfferedAfter, next };
}

it('gives the program its full time after a long load, and keeps it once it is healthy', async () => {
  const { grantLock, isOfferedAfter, next } = supervise();
  await grantLock();
  const finishLoad = await next('load');
  expect(isOfferedAfter(120_000)).toBe(false);
  finishLoad(true);
  const reportHealth = await next('health');
  expect(isOfferedAfter(59_000)).toBe(false);
  expect(isOfferedAfter(2000)).toBe(true);
  reportHealth('passing');
  expect(isOfferedAfter(100)).toBe(false);
});

it('gives the program its full time after an outage that did not end the lock', async () => {
  const { grantLock, isOfferedAfter, next } = supervise({ dataSync: null });
  const tenure = await grantLock();
  await next('health');
  tenure.abort('the cluster is not responding');
  const grant = await next('lock');
  vi.advanceTimersByTime(120_000);
  await grantLock(grant);
  await next('health');
  expect(isOfferedAfter(59_000)).toBe(false);
  expect(isOfferedAfter(2000)).toBe(true);
});

it('offers a handover while the load keeps failing', async () => {
  const { dataSync, grantLock, isOfferedAfter, next } = supervise();
  await grantLock();
  await next('load');
  dataSync.isStuck = true;
  expect(isOfferedAfter(100)).toBe(true);
});

it('makes the final save if the lock is given up between two starts', async () => {
  const { dataSync, grantLock, next } = supervise({ program: ['sh', '-c', 'exit 1'] });
  await grantLock();
  (await next('load'))(true);
  const tenure = await grantLock();
  const finishLoad = await next('load');
  expect(dataSync.saveFinal).not.toHaveBeenCalled();
  tenure.abort('other machines are waiting');
  finishLoad(false);
  await next('lock');
  expect(dataSync.saveFinal).toHaveBeenCalledOnce();
});
