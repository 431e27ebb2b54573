import { Alarms } from '../../../../../src/core/health/index.ts';
import type { Host } from '../../../../../src/io/interfaces/index.ts';

/** A healthy host with fixed readings. */
export const quietHost = (): Host => ({
  alarms: new Alarms(),
  uptimeMs: () => 61_000,
  diskUsage: () => ({ freeBytes: 5e9, dataBytes: 1e6 }),
  meanSyncMs: () => 5,
  sustainedSyncMs: () => 5,
  backupStatus: () => null,
  wallClockMs: () => 4000,
  logLevel: () => 'info',
  lostLogLines: () => 0,
  setLogLevel: () => {},
});
