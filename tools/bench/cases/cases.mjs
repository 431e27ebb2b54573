// All benchmark cases, in table order.
import { backupCases } from './backup.mjs';
import { commandScaleCases } from './commands-at-scale.mjs';
import { configCase, configCostCases } from './config.mjs';
import { deleteTreeCase } from './delete-tree.mjs';
import { etcdApiCases } from './etcd/etcd-api.mjs';
import { kubernetesCases } from './etcd/kubernetes.mjs';
import { smallKeyCases } from './etcd/small-keys.mjs';
import { expiringCases } from './expiring.mjs';
import { failoverCases } from './failover.mjs';
import { featureCases } from './features/features.ts';
import { gatewayCases } from './gateway.mjs';
import { growthCases } from './growth.mjs';
import { httpWatchesCase } from './http-watches.mjs';
import { idleCases } from './idle.mjs';
import { queueCases } from './jobs/queue.mjs';
import { scheduleFleetCases } from './jobs/schedule-fleet.mjs';
import { jobCases } from './jobs/schedules.mjs';
import { shareCases } from './jobs/share.mjs';
import { keysCase } from './keys.mjs';
import { largeCases } from './large.mjs';
import { leasesCase } from './leases.mjs';
import { libraryCases } from './library.mjs';
import { limitCases } from './limits.mjs';
import { lockCases } from './locks.mjs';
import { microCase } from './micro.mjs';
import { neighbourCases } from './neighbours.mjs';
import { newMemberCase } from './new-member.mjs';
import { putCallsCase } from './put-calls.mjs';
import { putCostCases } from './put-costs.mjs';
import { replicaCases } from './replicas.mjs';
import { servicesCase } from './services.mjs';
import { snapshotCase } from './snapshot.mjs';
import { stalledCases } from './stalled.mjs';
import { stallsCase } from './stalls.mjs';
import { startupCases } from './startup.mjs';
import { storeCases } from './stores.mjs';
import { trafficCases } from './traffic.mjs';
import { valueSizeCases } from './value-sizes.mjs';
import { walkCases } from './walk.mjs';
import { watchCases } from './watching.mjs';
import { webViewCases } from './web-view.mjs';

/**
 * A case is { name, about, systems, metrics, open, rounds?, tool?, isTogether? }. `open(stage)` sets up one contender
 * and resolves with { round, close }. `round(n)` resolves with that round's measurements, which
 * include the keys of `metrics`. `rounds(options, contender)` overrides --rounds. A metric is
 * { key, unit, target? }. Higher is better for the unit `/s`, and lower for all others. A case is
 * skipped if the load generator that `tool` names is not available. With `isTogether`, the contenders'
 * rounds run at the same time.
 */
export const cases = [
  ...libraryCases,
  ...featureCases,
  ...trafficCases,
  ...putCostCases,
  putCallsCase,
  ...valueSizeCases,
  ...watchCases,
  configCase,
  ...configCostCases,
  ...walkCases,
  deleteTreeCase,
  newMemberCase,
  ...etcdApiCases,
  ...smallKeyCases,
  ...kubernetesCases,
  ...stalledCases,
  ...neighbourCases,
  stallsCase,
  ...backupCases,
  snapshotCase,
  ...failoverCases,
  ...largeCases,
  leasesCase,
  ...expiringCases,
  ...storeCases,
  ...lockCases,
  ...shareCases,
  ...jobCases,
  ...scheduleFleetCases,
  ...commandScaleCases,
  ...queueCases,
  servicesCase,
  ...gatewayCases,
  keysCase,
  ...replicaCases,
  ...growthCases,
  ...limitCases,
  httpWatchesCase,
  ...webViewCases,
  ...startupCases,
  ...idleCases,
  microCase,
];

/** Names that `--cases` accepts for several cases. */
export const groups = {
  expiring: expiringCases.map(({ name }) => name),
  features: featureCases.map(({ name }) => name),
  library: libraryCases.map(({ name }) => name),
  limits: limitCases.map(({ name }) => name),
  neighbours: neighbourCases.map(({ name }) => name),
  queues: queueCases.map(({ name }) => name),
  stores: storeCases.map(({ name }) => name),
  'etcd-at-scale': [
    ...['etcd-tls-put-64', 'etcd-tls-get-64', 'etcd-history', 'etcd-pod-256', 'etcd-pod-512'],
    ...['kube-fill', 'kube-node', 'kube-cluster', 'kube-first-start'],
  ],
};
