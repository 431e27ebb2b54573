// Alarms for the limits that a cluster or a node can fill: NAME-low near the limit, and NAME-full at it.

import {
  type Advice,
  formatByteSize,
  getAdvice,
  limits,
  listMembers,
} from '../../../../base/index.ts';
import { type Alarm, fullThresholdPercent } from '../../../../core/health/index.ts';
import { keysDirectory, slotsDirectory } from '../../../../core/paths/index.ts';
import { routesDirectory, servicesDirectory } from '../../../../core/services/index.ts';
import { countTowardsLimit, type TreeState } from '../../../../core/tree/index.ts';
import type { Host } from '../../../../io/interfaces/index.ts';
import { mentionLeftovers } from './disk-usage.ts';

export const capacityAlarmNames = [
  'leases-low',
  'leases-full',
  'sessions-low',
  'sessions-full',
  'key-spaces-low',
  'key-spaces-full',
  'members-low',
  'members-full',
  'slots-low',
  'slots-full',
  'instances-low',
  'instances-full',
  'routes-low',
  'watches-low',
  'watches-full',
  'connections-low',
  'disk-low',
] as const;

type CapacityAlarmName = (typeof capacityAlarmNames)[number];

type Capacity = {
  readonly lowAlarm: CapacityAlarmName;
  /** Absent if another component reports that the limit is reached. */
  readonly fullAlarm?: CapacityAlarmName;
  readonly used: number;
  readonly max: number;
  readonly scope: 'the cluster' | 'this node';
  readonly itemsLabel: string;
  /** The consequence of reaching the limit, as the alarm states it. */
  readonly effectAtLimit: string;
  readonly advice: string;
};

/** The `cause` omits the current usage, because every change of that text is logged. */
function toAlarms({
  lowAlarm,
  fullAlarm,
  used,
  max,
  scope,
  itemsLabel,
  effectAtLimit,
  advice,
}: Capacity): Alarm[] {
  if (100 * used < limits.capacityAlarmPercent * max) return [];
  const limit = `its limit of ${max} ${itemsLabel}`;
  if (fullAlarm !== undefined && 100 * used >= fullThresholdPercent * max) {
    return [
      { name: fullAlarm, cause: `${scope} has reached ${limit}: ${effectAtLimit}`, next: advice },
    ];
  }
  const cause = `${scope} uses over ${limits.capacityAlarmPercent} % of ${limit}, at which ${effectAtLimit}`;
  return [{ name: lowAlarm, cause, next: advice }];
}

const formatLeakAdvice = (options: string): string =>
  `find the client that holds them: \`doozer lease list ${options}\`; stop it, then end them with the command that the summary prints`;

function listLeaseCapacities(state: TreeState): Capacity[] {
  const findLeak = formatLeakAdvice('--summary');
  const common = { scope: 'the cluster', max: state.limits.leasesMax, advice: findLeak } as const;
  const used = countTowardsLimit(state, 'leases');
  const leases = { ...common, lowAlarm: 'leases-low', fullAlarm: 'leases-full', used } as const;
  return [
    {
      ...leases,
      itemsLabel: 'leases',
      effectAtLimit: 'only locks and clients with few leases get new ones',
    },
    {
      ...common,
      lowAlarm: 'sessions-low',
      fullAlarm: 'sessions-full',
      used: countTowardsLimit(state, 'sessions'),
      itemsLabel: 'sessions',
      effectAtLimit: 'clients with many sessions cannot open another one to write',
      advice: formatLeakAdvice('--summary --kind session'),
    },
  ];
}

function listTreeCapacities(
  state: TreeState,
  serviceFiles: number,
  { removeMember, option }: Advice,
): Capacity[] {
  const { directories, membership } = state;
  const scope = 'the cluster';
  // Without services, /route may be an ordinary directory.
  const routes = directories.has(servicesDirectory) ? (directories.get(routesDirectory) ?? 0) : 0;
  return [
    {
      lowAlarm: 'key-spaces-low',
      fullAlarm: 'key-spaces-full',
      used: directories.get(keysDirectory) ?? 0,
      max: limits.keySpacesMax,
      scope,
      itemsLabel: 'key spaces',
      effectAtLimit: 'new key spaces are rejected',
      advice:
        'key spaces cannot be deleted, so find the program that creates them and make it reuse one: `doozer ls -l /ctl/keys`',
    },
    {
      lowAlarm: 'members-low',
      fullAlarm: 'members-full',
      used: listMembers(membership).length,
      max: limits.membersMax,
      scope,
      itemsLabel: 'members',
      effectAtLimit: 'no node can join',
      advice: `remove spares: ${removeMember('NODE')}; a node that only serves clients can run with ${option('replica')}`,
    },
    {
      lowAlarm: 'slots-low',
      fullAlarm: 'slots-full',
      used: directories.get(slotsDirectory) ?? 0,
      max: limits.slotsMax,
      scope,
      itemsLabel: 'voter slots',
      effectAtLimit: 'further slots disable all changes through /ctl/cal',
      advice:
        'list the slots: `doozer ls -l /ctl/cal`; delete the empty ones: `doozer del /ctl/cal/SLOT -1`',
    },
    {
      lowAlarm: 'instances-low',
      fullAlarm: 'instances-full',
      used: serviceFiles,
      max: limits.serviceFilesMax,
      scope,
      itemsLabel: 'service instances',
      effectAtLimit: 'gateways and clients ignore further ones',
      advice:
        'find the service with the most files, and delete those that are unused: `doozer du /service`',
    },
    {
      lowAlarm: 'routes-low',
      // Beyond the limit, `doozer status` reports the ignored hosts itself.
      used: routes > limits.routeHostsMax ? 0 : routes,
      max: limits.routeHostsMax,
      scope,
      itemsLabel: 'hosts with routes',
      effectAtLimit: 'gateways ignore further ones',
      advice: 'delete the routes of unused hosts: `doozer ls -l /route`',
    },
  ];
}

function listNodeCapacities(host: Host): Capacity[] {
  const load = host.clientLoad?.() ?? null;
  if (load === null) return [];
  const scope = 'this node';
  const watches: Capacity = {
    lowAlarm: 'watches-low',
    fullAlarm: 'watches-full',
    ...load.watches,
    scope,
    itemsLabel: 'watches',
    effectAtLimit: 'new watches are rejected',
    advice:
      'find the client with the most WAITS: `doozer clients`; stop it if it leaks watches, or give this node more memory, or spread the clients over more nodes',
  };
  const connections: Capacity = {
    lowAlarm: 'connections-low',
    ...load.connections,
    scope,
    itemsLabel: 'connections',
    effectAtLimit: 'new connections are rejected',
    advice:
      'list the connections with `doozer clients`; stop programs that leak connections, or raise the limit (docs/operations/first-cluster.md, "Connections")',
  };
  return isActive(host, 'connections-full') ? [watches] : [watches, connections];
}

const isActive = ({ alarms }: Host, name: string): boolean =>
  alarms.active.some((alarm) => alarm.name === name);

function checkDiskSpace(host: Host): Alarm[] {
  const { freeBytes, dataBytes } = host.diskUsage();
  if (freeBytes === null || dataBytes === null || isActive(host, 'disk-full')) return [];
  const isLow =
    freeBytes < limits.diskAlarmBytes ||
    100 * dataBytes >= limits.capacityAlarmPercent * (dataBytes + freeBytes);
  if (!isLow) return [];
  return [
    mentionLeftovers(
      {
        name: 'disk-low',
        cause: `less than ${formatByteSize(limits.diskAlarmBytes)} is free, or the data directory uses over ${limits.capacityAlarmPercent} % of the space available to it`,
        next: `free up space on the disk of the data directory, or ${getAdvice(host.program).deleteData}`,
      },
      host,
    ),
  ];
}

/** @param serviceFiles  the number of files in the directories of /service. */
export const checkCapacities = (state: TreeState, host: Host, serviceFiles: number): Alarm[] => [
  ...[
    ...listLeaseCapacities(state),
    ...listTreeCapacities(state, serviceFiles, getAdvice(host.program)),
    ...listNodeCapacities(host),
  ].flatMap(toAlarms),
  ...checkDiskSpace(host),
];
