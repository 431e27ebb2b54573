import { Alarms } from '../src/core/health/index.ts';
import type { Host } from '../src/io/interfaces/index.ts';

/** The Unix time at which a run starts. */
export const wallStartMs = 1_800_000_000_000;

/** Only with a host does a node record the wall times that a restore by time and a schedule use. */
export const createHost = (wallClockMs: () => number): Host => ({
  wallClockMs,
  uptimeMs: () => 0,
  diskUsage: () => ({ freeBytes: null, dataBytes: null }),
  meanSyncMs: () => null,
  sustainedSyncMs: () => 0,
  backupStatus: () => null,
  lostLogLines: () => 0,
  logLevel: () => 'info',
  setLogLevel: () => {},
  alarms: new Alarms(),
});
