import { createTestRun } from './runs.ts';

/** Returns the plan of a local run without a watchdog, for a supervisor in the test's own process. */
export function createPlan() {
  const { folder: runDirectory, state } = createTestRun();
  runDirectory.create();
  return {
    runDirectory,
    program: ['sleep', '1000'],
    launchedBy: { line: [], unit: null },
    cwd: state,
    env: {},
    stopSignal: 'SIGTERM',
    drainMs: 0,
    stopGraceMs: 0,
    restartCommand: null,
    print: async (bytes) => bytes.length,
    hangOptions: { livenessProbe: null, watchdogMs: null, startupTimeoutMs: 0 },
    watchHealth: null,
    port: null,
    connectToCluster: null,
    unhealthyHandoverMs: 60_000,
    unsavedWaitMs: null,
    stopMs: 90_000,
    clusterEnv: {},
    data: null,
    variables: null,
  };
}
