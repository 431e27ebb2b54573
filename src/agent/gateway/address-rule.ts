// Decides whether an address may get a service's requests. A registration may no longer own its
// address: its machine may have died since, and another program may have taken its place.
import { formerMachine, type Instance } from '../../core/services/index.ts';

/**
 * An instance, with what the gateway has observed about it. Times named `…ClusterMs` are on a clock that
 * stops while the cluster does not respond, as leases do. The others are on the local clock.
 */
export type Registration = {
  readonly service: string;
  readonly id: string;
  instance: Instance;
  writtenAtMs: number | null;
  /** When the instance appeared, or was last written as passing. `order` sorts these events. */
  registeredAtClusterMs: number;
  order: number;
  hasPassed: boolean;
  /** Since when it has not been both registered and passing, or `null` if it is. */
  doubtedAtClusterMs: number | null;
  /** When another machine first registered this address, or `null`. */
  contestedAtClusterMs: number | null;
  /** `null` while its file exists. Between the two times, the instance is *retained*. */
  gone: { readonly graceEndMs: number; readonly retentionEndMs: number } | null;
  /** When its port last refused a connection since it was written as passing, or `null`. */
  refusedAtClusterMs: number | null;
  /** True if it is gone, and its service or a route's tag has no registered instance. */
  isNeeded: boolean;
  /** Consecutive failed probes. */
  missedProbeCount: number;
  /** The previous result of `findObjection`. */
  objection: Objection | null;
};

export type Objection =
  | { readonly kind: 'displaced'; readonly by: string }
  | { readonly kind: 'unreachable' | 'expired' };

export type RegistrationContext = {
  readonly nowMs: number;
  readonly clusterMs: number;
  /** True if the table is so old that only a probe is evidence for an address. */
  readonly isStale: boolean;
};

export const missedProbesMax = 3;
/** A lease or a check reports a death within this many lease lengths, even across an election. */
const detectionLengths = 2;

export const isRetained = ({ gone }: Registration, nowMs: number): boolean =>
  gone !== null && nowMs >= gone.graceEndMs;

const hasLostAddress = ({ instance }: Registration): boolean => instance.machine === formerMachine;
const hasAddress = (registration: Registration): boolean =>
  registration.instance.machine !== undefined && !hasLostAddress(registration);

/** Returns true if `rival` is a later registration by another service on another machine. */
export function contests(rival: Registration, registration: Registration): boolean {
  const isOtherMachine =
    hasAddress(rival) &&
    hasAddress(registration) &&
    rival.instance.machine !== registration.instance.machine;
  return (
    isOtherMachine && rival.service !== registration.service && rival.order > registration.order
  );
}

/**
 * Returns why the registration's address must not get the requests of its service, or `null` if it may.
 * `neighbours` are the registrations of the same address.
 */
export function findObjection(
  registration: Registration,
  neighbours: readonly Registration[],
  { clusterMs, isStale, nowMs }: RegistrationContext,
): Objection | null {
  const { contestedAtClusterMs, doubtedAtClusterMs, gone, missedProbeCount, objection } =
    registration;
  // A registration that outlives the contest has a living registrar. Each registration has one contest, so that
  // an account cannot keep another's service down by registering its address.
  const isContested =
    contestedAtClusterMs !== null && clusterMs < contestedAtClusterMs + detectionMs(registration);
  if (objection?.kind === 'displaced' && (isContested || doubtedAtClusterMs !== null))
    return objection;
  const rival = neighbours.find(
    (other) =>
      (isContested && contests(other, registration)) ||
      succeeds(other, registration) ||
      displaces(other, registration, nowMs),
  );
  if (rival !== undefined) return { kind: 'displaced', by: rival.service };
  if (isStale && missedProbeCount > 0) return { kind: 'unreachable' };
  if (gone !== null && hasProgramEnded(registration)) return { kind: 'unreachable' };
  if (gone === null || !isRetained(registration, nowMs)) return null;
  if (missedProbeCount >= missedProbesMax) return { kind: 'unreachable' };
  return registration.isNeeded && nowMs < gone.retentionEndMs ? null : { kind: 'expired' };
}

/** Returns true if the port may have refused a connection since the lease was last renewed. */
function hasProgramEnded(registration: Registration): boolean {
  const { doubtedAtClusterMs, refusedAtClusterMs } = registration;
  if (doubtedAtClusterMs === null || refusedAtClusterMs === null) return false;
  return refusedAtClusterMs >= doubtedAtClusterMs - detectionMs(registration);
}

/** A lost address alone is no objection, because a floating IP moves between the machines of one service. */
const succeeds = (rival: Registration, registration: Registration): boolean =>
  hasLostAddress(registration) && hasAddress(rival) && rival.service !== registration.service;

/**
 * One program may serve several services at one address, so a rival displaces only an instance that is in
 * doubt, and only if the two are not known to have worked side by side.
 */
function displaces(rival: Registration, registration: Registration, nowMs: number): boolean {
  const { doubtedAtClusterMs, gone, hasPassed, order, service } = registration;
  if (doubtedAtClusterMs === null || rival.service === service) return false;
  if (rival.instance.portTaken || hasLostAddress(rival)) return false;
  if (isRetained(registration, nowMs) && rival.gone === null) return true;
  if (!hasPassed && rival.hasPassed) return !contests(registration, rival);
  const isRecent = rival.registeredAtClusterMs > doubtedAtClusterMs - detectionMs(registration);
  return rival.order > order && isRecent && (rival.hasPassed || gone !== null);
}

const detectionMs = ({ instance }: Registration): number => detectionLengths * instance.lengthMs;
