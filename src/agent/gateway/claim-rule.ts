// Decides whether an address may get a service's requests. A registration is only a claim on an
// address: its machine may have died since, and another program may have taken its place.
import { formerMachine, type Instance } from '../../core/services/index.ts';

/**
 * An instance, with what the gateway has observed about it. Times named `…ClusterMs` are on a clock that
 * stops while the cluster does not respond, as leases do. The others are on the local clock.
 */
export type Claim = {
  readonly service: string;
  readonly id: string;
  instance: Instance;
  writtenAtMs: number | null;
  /** When the instance appeared, or was last written as passing. `order` sorts these events. */
  claimedAtClusterMs: number;
  order: number;
  hasPassed: boolean;
  /** Since when it has not been both registered and passing, or `null` if it is. */
  doubtedAtClusterMs: number | null;
  /** When another machine first registered this address, or `null`. */
  contestedAtClusterMs: number | null;
  /** `null` while its file exists. Between the two times, the instance is *held*. */
  gone: { readonly graceEndMs: number; readonly holdEndMs: number } | null;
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

export type ClaimContext = {
  readonly nowMs: number;
  readonly clusterMs: number;
  /** True if the table is so old that only a probe is evidence for an address. */
  readonly isStale: boolean;
};

export const missedProbesMax = 3;
/** A lease or a check reports a death within this many lease lengths, even across an election. */
const detectionLengths = 2;

export const isHeld = ({ gone }: Claim, nowMs: number): boolean =>
  gone !== null && nowMs >= gone.graceEndMs;

const hasLostAddress = ({ instance }: Claim): boolean => instance.machine === formerMachine;
const hasAddress = (claim: Claim): boolean =>
  claim.instance.machine !== undefined && !hasLostAddress(claim);

/** Returns true if `rival` is a later claim by another service on another machine. */
export function contests(rival: Claim, claim: Claim): boolean {
  const isOtherMachine =
    hasAddress(rival) && hasAddress(claim) && rival.instance.machine !== claim.instance.machine;
  return isOtherMachine && rival.service !== claim.service && rival.order > claim.order;
}

/**
 * Returns why the claim's address must not get the requests of its service, or `null` if it may.
 * `neighbours` are the claims on the same address.
 */
export function findObjection(
  claim: Claim,
  neighbours: readonly Claim[],
  { clusterMs, isStale, nowMs }: ClaimContext,
): Objection | null {
  const { contestedAtClusterMs, doubtedAtClusterMs, gone, missedProbeCount, objection } = claim;
  // A registration that outlives the contest has a living registrar. Each claim has one contest, so that
  // an account cannot keep another's service down by registering its address.
  const isContested =
    contestedAtClusterMs !== null && clusterMs < contestedAtClusterMs + detectionMs(claim);
  if (objection?.kind === 'displaced' && (isContested || doubtedAtClusterMs !== null))
    return objection;
  const rival = neighbours.find(
    (other) =>
      (isContested && contests(other, claim)) ||
      succeeds(other, claim) ||
      displaces(other, claim, nowMs),
  );
  if (rival !== undefined) return { kind: 'displaced', by: rival.service };
  if (isStale && missedProbeCount > 0) return { kind: 'unreachable' };
  if (gone !== null && hasProgramEnded(claim)) return { kind: 'unreachable' };
  if (gone === null || !isHeld(claim, nowMs)) return null;
  if (missedProbeCount >= missedProbesMax) return { kind: 'unreachable' };
  return claim.isNeeded && nowMs < gone.holdEndMs ? null : { kind: 'expired' };
}

/** Returns true if the port may have refused a connection since the lease was last renewed. */
function hasProgramEnded(claim: Claim): boolean {
  const { doubtedAtClusterMs, refusedAtClusterMs } = claim;
  if (doubtedAtClusterMs === null || refusedAtClusterMs === null) return false;
  return refusedAtClusterMs >= doubtedAtClusterMs - detectionMs(claim);
}

/** A lost address alone is no objection, because a floating IP moves between the machines of one service. */
const succeeds = (rival: Claim, claim: Claim): boolean =>
  hasLostAddress(claim) && hasAddress(rival) && rival.service !== claim.service;

/**
 * One program may serve several services at one address, so a rival displaces only an instance that is in
 * doubt, and only if the two are not known to have worked side by side.
 */
function displaces(rival: Claim, claim: Claim, nowMs: number): boolean {
  const { doubtedAtClusterMs, gone, hasPassed, order, service } = claim;
  if (doubtedAtClusterMs === null || rival.service === service) return false;
  if (rival.instance.portTaken || hasLostAddress(rival)) return false;
  if (isHeld(claim, nowMs) && rival.gone === null) return true;
  if (!hasPassed && rival.hasPassed) return !contests(claim, rival);
  const isRecent = rival.claimedAtClusterMs > doubtedAtClusterMs - detectionMs(claim);
  return rival.order > order && isRecent && (rival.hasPassed || gone !== null);
}

const detectionMs = ({ instance }: Claim): number => detectionLengths * instance.lengthMs;
