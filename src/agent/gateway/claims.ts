import { limits } from '../../base/index.ts';
import type { Instance, ServiceTable } from '../../core/services/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import {
  type Claim,
  type ClaimContext,
  contests,
  findObjection,
  isHeld,
  missedProbesMax,
  type Objection,
} from './claim-rule.ts';
import type { ProbeResult } from './probe-port.ts';

type ClaimsDeps = {
  readonly table: ServiceTable;
  readonly logger: Logger;
  readonly getContext: () => ClaimContext;
  readonly isRouted: (service: string, tag: string) => boolean;
};

export const noHold = Number.NEGATIVE_INFINITY;

/** Records the facts that `findObjection` needs, and applies its results to a service table. */
export class AddressClaims {
  readonly #deps: ClaimsDeps;
  readonly #claimByKey = new Map<string, Claim>();
  readonly #claimsByAddress = new Map<string, readonly Claim[]>();
  /** The claims whose result can change with time alone. */
  readonly #unsettled = new Set<Claim>();
  readonly #held = new Set<Claim>();
  #nextOrder = 0;

  constructor(deps: ClaimsDeps) {
    this.#deps = deps;
  }

  get all(): Iterable<Claim> {
    return this.#claimByKey.values();
  }

  get held(): ReadonlySet<Claim> {
    return this.#held;
  }

  /**
   * Call after a change to the instance's file.
   *
   * @param holdEndMs  if the change removed the file, the time until which the instance may be held.
   */
  observe(service: string, id: string, holdEndMs = noHold): void {
    const { getContext, table } = this.#deps;
    const context = getContext();
    const found = table.findInstance(service, id);
    const known = this.#claimByKey.get(toKey(service, id));
    const isSame =
      known?.instance.address === found?.instance.address &&
      known?.instance.machine === found?.instance.machine;
    if (known !== undefined && !isSame) this.#remove(known);
    if (found === null) return;
    const { fallbackEndMs, file, instance } = found;
    const isGone = fallbackEndMs !== null;
    const claim = (isSame ? known : null) ?? this.#add(service, id, instance, context);
    const isRewritten = claim.instance !== instance || claim.writtenAtMs !== file.atMs;
    Object.assign(claim, { instance, writtenAtMs: file.atMs });
    if (instance.state === 'passing' && (isRewritten || !claim.hasPassed))
      Object.assign(claim, this.#startClaim(context), { hasPassed: true });
    if (instance.state === 'passing' && !isGone) claim.doubtedAtClusterMs = null;
    else claim.doubtedAtClusterMs ??= context.clusterMs;
    if (!isGone) {
      Object.assign(claim, { gone: null, missedProbeCount: 0 });
      this.#endHold(claim, 'it is registered again');
    } else if (claim.gone === null) {
      // A cluster that records no authors gives no time for a write, and its deletions all look alike.
      const mayHold = !instance.isStatic && file.atMs !== null && instance.state === 'passing';
      claim.gone = { graceEndMs: fallbackEndMs, holdEndMs: mayHold ? holdEndMs : noHold };
      table.setFallbackEnd(service, id, Math.max(fallbackEndMs, claim.gone.holdEndMs));
      claim.isNeeded = true;
      this.#unsettled.add(claim);
    }
    const neighbours = this.#neighboursOf(claim);
    for (const other of neighbours) {
      if (other.contestedAtClusterMs !== null || !contests(claim, other)) continue;
      other.contestedAtClusterMs = context.clusterMs;
      this.#unsettled.add(other);
    }
    this.#decide(neighbours.includes(claim) ? neighbours : [claim], context);
  }

  /** Records that the address has refused a connection. The next `review` applies that. */
  recordRefusal(address: string): void {
    const { clusterMs } = this.#deps.getContext();
    for (const claim of this.#claimsByAddress.get(address) ?? [])
      claim.refusedAtClusterMs = clusterMs;
  }

  /** Returns the addresses whose use depends on a probe. */
  listAddressesToProbe(includesAll: boolean): ReadonlySet<string> {
    const claims = includesAll
      ? [...this.all]
      : [...this.#unsettled].filter(
          ({ gone }) => gone !== null && gone.holdEndMs > gone.graceEndMs,
        );
    return new Set(claims.map(({ instance }) => instance.address));
  }

  /** Applies the passing of time, and the results of probes. Returns true if an objection changed. */
  review(probes: ReadonlyMap<string, ProbeResult>, includesAll: boolean): boolean {
    const context = this.#deps.getContext();
    const claims = [...(includesAll ? this.all : this.#unsettled)];
    const services = new Set(
      claims.filter(({ gone }) => gone !== null).map(({ service }) => service),
    );
    const neededIds = new Map(
      [...services].map((name) => [name, this.#findNeededIds(name, context.nowMs)]),
    );
    for (const claim of claims) {
      const probe = probes.get(claim.instance.address);
      // Another program may be the next to open a port, so a gone instance gets no second chance.
      const isGivenUp = claim.gone !== null && claim.missedProbeCount >= missedProbesMax;
      if (probe === 'open' && !isGivenUp) claim.missedProbeCount = 0;
      else if (probe !== undefined) claim.missedProbeCount++;
      if (probe === 'closed') claim.refusedAtClusterMs = context.clusterMs;
      claim.isNeeded = neededIds.get(claim.service)?.has(claim.id) === true;
    }
    return this.#decide(claims, context);
  }

  /** Returns the gone instances that no registered one replaces, even one that is restarting. */
  #findNeededIds(service: string, nowMs: number): ReadonlySet<string> {
    const { isRouted, table } = this.#deps;
    const all = [...table.eachInstance(service, nowMs)].filter(
      ({ instance, trouble, weight }) => weight > 0 && trouble === null && !instance?.portTaken,
    );
    const registered = all.filter(({ isGone }) => !isGone);
    const servedTags = new Set(registered.flatMap(({ instance }) => instance?.tags ?? []));
    const isUnserved = (tag: string): boolean => !servedTags.has(tag) && isRouted(service, tag);
    const needed = all.filter(
      ({ instance, isGone }) =>
        isGone && (registered.length === 0 || instance?.tags.some(isUnserved)),
    );
    return new Set(needed.map(({ id }) => id));
  }

  #decide(claims: readonly Claim[], context: ClaimContext): boolean {
    const { logger, table } = this.#deps;
    // Decide all first, so that two claims can displace each other.
    const results = claims.map(
      (claim) => [claim, findObjection(claim, this.#neighboursOf(claim), context)] as const,
    );
    let hasChanged = false;
    for (const [claim, objection] of results) {
      const { gone, id, service } = claim;
      const reason = objection && describeObjection(objection);
      if (objection?.kind !== claim.objection?.kind) {
        hasChanged = true;
        // A process that serves two names restarts with one of them passing before the other.
        if (objection?.kind === 'displaced' && claim.doubtedAtClusterMs === null)
          logger.error({ ...toLogFields(claim), reason }, 'the instance gets no requests');
      }
      claim.objection = objection;
      table.exclude(service, id, reason);
      if (gone !== null && reason !== null) {
        table.setFallbackEnd(service, id, context.nowMs);
        this.#remove(claim, reason);
      } else if (isHeld(claim, context.nowMs) && !this.#held.has(claim)) {
        this.#held.add(claim);
        const seconds = Math.round(((gone?.holdEndMs ?? 0) - context.nowMs) / 1000);
        logger.error(
          { ...toLogFields(claim), secondsMax: seconds },
          'the service has lost its last registration, so the gateway uses this instance while it accepts connections; check its registrar, or stop the program at this address',
        );
      } else if (gone === null && objection === null) this.#unsettled.delete(claim);
    }
    return hasChanged;
  }

  #neighboursOf({ instance }: Claim): readonly Claim[] {
    return this.#claimsByAddress.get(instance.address) ?? [];
  }

  #startClaim({ clusterMs }: ClaimContext) {
    const order = this.#nextOrder++;
    return {
      claimedAtClusterMs: clusterMs,
      order,
      contestedAtClusterMs: null,
      refusedAtClusterMs: null,
      objection: null,
    };
  }

  #add(service: string, id: string, instance: Instance, context: ClaimContext): Claim {
    const claim: Claim = {
      service,
      id,
      instance,
      writtenAtMs: null,
      ...this.#startClaim(context),
      hasPassed: false,
      doubtedAtClusterMs: null,
      gone: null,
      isNeeded: false,
      missedProbeCount: 0,
    };
    this.#claimByKey.set(toKey(service, id), claim);
    const neighbours = this.#neighboursOf(claim);
    if (neighbours.length < limits.serviceRivalsMax)
      this.#claimsByAddress.set(instance.address, [...neighbours, claim]);
    return claim;
  }

  #remove(claim: Claim, reason = 'its registration has changed'): void {
    const { id, instance, service } = claim;
    const others = this.#neighboursOf(claim).filter((other) => other !== claim);
    if (others.length > 0) this.#claimsByAddress.set(instance.address, others);
    else this.#claimsByAddress.delete(instance.address);
    this.#claimByKey.delete(toKey(service, id));
    this.#unsettled.delete(claim);
    this.#endHold(claim, reason);
  }

  #endHold(claim: Claim, reason: string): void {
    if (this.#held.delete(claim))
      this.#deps.logger.info({ ...toLogFields(claim), reason }, 'the instance is no longer held');
  }
}

const toKey = (service: string, id: string): string => `${service} ${id}`;

const toLogFields = ({ id, instance, service }: Claim) => ({
  service,
  id,
  instance: instance.address,
});

function describeObjection(objection: Objection): string {
  if (objection.kind === 'displaced') return `the service ${objection.by} has its address`;
  return objection.kind === 'expired' ? 'it is no longer used' : 'it does not accept connections';
}
