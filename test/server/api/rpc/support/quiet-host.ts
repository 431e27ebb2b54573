import { Alarms } from '../../../../../src/core/health/index.ts';
import type { Host } from '../../../../../src/server/api/rpc/index.ts';

/** A healthy host with fixed readings. */
export const quietHost = (): Host => ({
  alarms: new Alarms(),
  uptimeMs: () => 61_000,
  disk: () => ({ freeBytes: 5e9, dataBytes: 1e6 }),
  syncMs: () => 5,
  sustainedSyncMs: () => 5,
  backup: () => null,
  clockMs: () => 4000,
  logLevel: () => 'info',
  lostLogLines: () => 0,
  setLogLevel: () => {},
});
