// All cases, in the order of the table.
import { backupCases } from './backup.mjs';
import { failoverCases } from './failover.mjs';
import { gatewayCases } from './gateway.mjs';
import { growthCases } from './growth.mjs';
import { httpWatchesCase } from './http-watches.mjs';
import { idleCase } from './idle.mjs';
import { keysCase } from './keys.mjs';
import { largeCases } from './large.mjs';
import { leasesCase } from './leases.mjs';
import { microCase } from './micro.mjs';
import { putCostCases } from './put-costs.mjs';
import { replicaCases } from './replicas.mjs';
import { servicesCase } from './services.mjs';
import { snapshotCase } from './snapshot.mjs';
import { stalledCases } from './stalled.mjs';
import { stallsCase } from './stalls.mjs';
import { trafficCases } from './traffic.mjs';
import { watchCases } from './watching.mjs';
import { webViewCases } from './web-view.mjs';

/**
 * A case: { name, about, systems, metrics, open, rounds? }. `open(stage)` makes things ready for one contender and
 * resolves with { round, close }; `round(n)` resolves with the figures of one, by the keys of `metrics` and more.
 * `rounds(options, contender)` where it is not --rounds. A metric: { key, unit, target? }; of what has the unit `/s`
 * more is better, of all else less.
 */
export const cases = [
  ...trafficCases,
  ...putCostCases,
  ...watchCases,
  ...stalledCases,
  stallsCase,
  ...backupCases,
  snapshotCase,
  ...failoverCases,
  ...largeCases,
  leasesCase,
  servicesCase,
  ...gatewayCases,
  keysCase,
  ...replicaCases,
  ...growthCases,
  httpWatchesCase,
  ...webViewCases,
  idleCase,
  microCase,
];
