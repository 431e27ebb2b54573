import { assert } from './assert.ts';
import { backupLimits } from './limits/backup.ts';
import { clusterLimits } from './limits/cluster.ts';
import { configLimits } from './limits/config.ts';
import { connectionsLimits } from './limits/connections.ts';
import { dataLimits } from './limits/data.ts';
import { etcdLimits } from './limits/etcd.ts';
import { gatewayLimits } from './limits/gateway.ts';
import { processLimits } from './limits/process.ts';
import { storageLimits } from './limits/storage.ts';
import { storesLimits } from './limits/stores.ts';
import { supervisorLimits } from './limits/supervisor.ts';
import { kib } from './limits/units.ts';
import { webLimits } from './limits/web.ts';

/**
 * Limits and timeouts. Sizes are in bytes, and durations in the unit that the name gives. Other
 * values are counts. The comments say what happens when a limit is exceeded.
 */
export const limits = {
  ...backupLimits,
  ...clusterLimits,
  ...configLimits,
  ...connectionsLimits,
  ...dataLimits,
  ...etcdLimits,
  ...gatewayLimits,
  ...processLimits,
  ...storageLimits,
  ...storesLimits,
  ...supervisorLimits,
  ...webLimits,
} as const;

assert(
  limits.etcdRequestBytesCeiling + limits.appendBytesMax < limits.requestFrameBytesMax &&
    2 * limits.requestFrameBytesMax <= limits.nodeFrameBytesMax,
  'the largest etcd value must fit in a request, and twice in a response',
);
assert(
  limits.valueBytesMax + limits.pathBytesMax < limits.frameBytesMax / 2,
  'the largest value must fit in a frame',
);
assert(
  limits.appendBytesMax + limits.valueBytesMax + 64 * kib < limits.frameBytesMax,
  'an append request must fit in a frame',
);
assert(
  limits.lockSettleMs >= 2 * limits.lockValidMs,
  'the last writes of the previous lock holder must finish before the next holder starts',
);
assert(
  (limits.connectionsMax + limits.connectionsReserve) * 600 < limits.nodeFrameBytesMax,
  'the list of all connections must fit in a frame, even with the longest names',
);
assert(
  limits.appendBytesMax <= limits.inFlightBytesMax,
  'inFlightBytesMax must allow one append request',
);
assert(
  limits.heartbeatTicks * 2 < limits.electionTimeoutTicks,
  'the election timeout must exceed two heartbeat intervals',
);
assert(
  limits.silenceMinMs >= 10 * limits.heartbeatTicks * limits.tickMs,
  'the minimum member timeout must cover ten heartbeats',
);
assert(
  limits.diskLowBytes + limits.diskReserveBytes <= limits.diskClearBytes,
  'diskClearBytes must leave space to refill the reserve',
);
assert(
  limits.wrongSecretMsMax < limits.peerHelloTimeoutMs,
  'a peer with a wrong secret must get the response before its hello times out',
);
assert(
  limits.webUnsentBytesMax > 4 * limits.webBodyBytesMax,
  'the send buffer of a web page must fit the file that it shows',
);
assert(
  limits.drainMs + limits.closeGraceMs < limits.stopMs / 2,
  'draining clients must take less than half of the shutdown deadline',
);
assert(limits.catchUpLogBytes < limits.snapshotEveryBytes, 'a snapshot must shorten the log');
