import { escapeControls, type InternalErrors, limits } from '../../../../../base/index.ts';
import type { Alarms } from '../../../../../core/health/index.ts';
import type { LeasePool, Scan } from '../../../../../core/tree/index.ts';
import type { Clock } from '../../../../../io/interfaces/index.ts';
import { type Cancel, type Lane, type NodeHandle, runScan } from '../../../../node/index.ts';
import { classifyLease } from '../../native/inventory.ts';
import type { AlarmDetails } from '../alarm-details.ts';
import type { ClientPort } from '../open-connections.ts';
import { scanConnections, scanLeases } from './clients.ts';
import { scanData } from './data.ts';
import type { LargestUser } from './tally.ts';

const alarmNamesByResource = {
  memory: ['memory-low', 'memory-full', 'memory-too-small'],
  disk: ['disk-quota-low', 'disk-quota-full'],
  leases: ['leases-low', 'leases-full'],
  sessions: ['sessions-low', 'sessions-full'],
  connections: ['connections-low', 'connections-full'],
  watches: ['watches-low', 'watches-full', 'watches-refused'],
  clientMemory: ['client-memory-full'],
} as const;

type Resource = keyof typeof alarmNamesByResource;

const resourceByAlarmName = new Map<string, Resource>(
  Object.entries(alarmNamesByResource).flatMap(([resource, names]) =>
    names.map((name) => [name, resource as Resource] as const),
  ),
);

/** The search for one resource, for as long as one of its alarms is active. */
type Search = {
  /** Infinite while a scan runs. */
  nextScanAtMs: number;
  cancelScan: Cancel | null;
  largest: LargestUser | null;
};

export type LargestUserFinderDeps = {
  readonly node: Pick<NodeHandle, 'view' | 'status'>;
  readonly clock: Pick<Clock, 'now'>;
  readonly alarms: Alarms;
  readonly lane: Lane;
  readonly clientPorts: Iterable<ClientPort>;
  readonly details: AlarmDetails;
  readonly errors: InternalErrors;
};

/** Adds the largest user to each active alarm about a shared limit. It scans in time slices, and only during such an alarm. */
export class LargestUserFinder {
  readonly #deps: LargestUserFinderDeps;
  readonly #searchByResource = new Map<Resource, Search>();

  constructor(deps: LargestUserFinderDeps) {
    this.#deps = deps;
  }

  /** Starts the scans that are due, and ends those whose alarms have cleared. */
  update(): void {
    const needed = new Set<Resource>();
    for (const { name } of this.#deps.alarms.active) {
      const resource = resourceByAlarmName.get(name);
      if (resource !== undefined) needed.add(resource);
    }
    for (const [resource, { cancelScan }] of this.#searchByResource) {
      if (needed.has(resource)) continue;
      cancelScan?.();
      this.#searchByResource.delete(resource);
    }
    for (const resource of needed) this.#continueSearch(resource);
  }

  stop(): void {
    for (const { cancelScan } of this.#searchByResource.values()) cancelScan?.();
    this.#searchByResource.clear();
  }

  #continueSearch(resource: Resource): void {
    const { clock, errors, lane } = this.#deps;
    const search = this.#searchByResource.get(resource) ?? {
      nextScanAtMs: 0,
      cancelScan: null,
      largest: null,
    };
    this.#searchByResource.set(resource, search);
    // NAME-full may just have replaced NAME-low.
    this.#publish(resource, search);
    const startMs = clock.now();
    if (startMs < search.nextScanAtMs) return;
    search.nextScanAtMs = Number.POSITIVE_INFINITY;
    const onDone = (largest: LargestUser | null): void => {
      const pauseMs = (clock.now() - startMs) * limits.largestUserPauseFactor;
      search.nextScanAtMs = clock.now() + Math.max(limits.largestUserPauseMsMin, pauseMs);
      search.largest = largest;
      this.#publish(resource, search);
    };
    search.cancelScan = runScan(lane, this.#scan(resource), onDone, (error) => {
      onDone(null);
      errors.report('admin', error, 'largest user');
    });
  }

  #scan(resource: Resource): Scan<LargestUser | null> {
    const { node, clientPorts } = this.#deps;
    const getState = () => node.view();
    switch (resource) {
      case 'memory': {
        const { disk } = node.status();
        return scanData(getState, (one) => one.bytes - (disk === null ? 0 : one.diskOnlyBytes));
      }
      case 'disk':
        return scanData(getState, ({ bytes }) => bytes);
      case 'leases':
      case 'sessions':
        return this.#scanLeasePool(resource);
      case 'connections':
        return scanConnections(clientPorts, () => 1);
      case 'watches':
        return scanConnections(clientPorts, ({ client }) => client?.memory.streams.usedBytes ?? 0);
      case 'clientMemory':
        return scanConnections(clientPorts, ({ client }) => {
          if (client === null) return 0;
          const { input, requests, results, responses } = client.memory;
          return input.usedBytes + requests.usedBytes + results.usedBytes + responses.usedBytes;
        });
    }
  }

  /** Counts the leases that `countTowardsLimit` does. */
  #scanLeasePool(pool: LeasePool): Scan<LargestUser | null> {
    const counted = pool === 'leases' ? 'lease' : 'session';
    return scanLeases(
      () => this.#deps.node.view(),
      (lease, state) => Number(classifyLease(state, lease).kind === counted),
    );
  }

  #publish(resource: Resource, { largest }: Search): void {
    if (largest === null) return;
    for (const name of alarmNamesByResource[resource])
      this.#deps.details.set(name, formatLargestUser(largest), largest.user);
  }
}

/** The share is coarse, so that all nodes usually report the same text, which `doozer status` then prints once. */
function formatLargestUser({ user, amount, total }: LargestUser): string {
  const tenths = Math.min(9, Math.floor((10 * amount) / total));
  const share = tenths === 0 ? 'under 10 %' : `at least ${10 * tenths} %`;
  return `largest user, with ${share}: ${escapeControls(user)}`;
}
