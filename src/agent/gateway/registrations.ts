import { limits } from '../../base/index.ts';
import type { Instance, ServiceTable } from '../../core/services/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import {
  contests,
  findObjection,
  isRetained,
  missedProbesMax,
  type Objection,
  type Registration,
  type RegistrationContext,
} from './address-rule.ts';
import type { ProbeResult } from './probe-port.ts';

type RegistrationsDeps = {
  readonly table: ServiceTable;
  readonly logger: Logger;
  readonly getContext: () => RegistrationContext;
  readonly isRouted: (service: string, tag: string) => boolean;
};

export const noRetention = Number.NEGATIVE_INFINITY;

/** Records the facts that `findObjection` needs, and applies its results to a service table. */
export class Registrations {
  readonly #deps: RegistrationsDeps;
  readonly #registrationByKey = new Map<string, Registration>();
  readonly #registrationsByAddress = new Map<string, readonly Registration[]>();
  /** The registrations whose result can change with time alone. */
  readonly #unsettled = new Set<Registration>();
  readonly #retained = new Set<Registration>();
  #nextOrder = 0;

  constructor(deps: RegistrationsDeps) {
    this.#deps = deps;
  }

  get all(): Iterable<Registration> {
    return this.#registrationByKey.values();
  }

  get retained(): ReadonlySet<Registration> {
    return this.#retained;
  }

  /**
   * Call after a change to the instance's file.
   *
   * @param retentionEndMs  if the change removed the file, the time until which the instance may be retained.
   */
  observe(service: string, id: string, retentionEndMs = noRetention): void {
    const { getContext, table } = this.#deps;
    const context = getContext();
    const found = table.findInstance(service, id);
    const known = this.#registrationByKey.get(toKey(service, id));
    const isSame =
      known?.instance.address === found?.instance.address &&
      known?.instance.machine === found?.instance.machine;
    if (known !== undefined && !isSame) this.#remove(known);
    if (found === null) return;
    const { fallbackEndMs, file, instance } = found;
    const isGone = fallbackEndMs !== null;
    const registration = (isSame ? known : null) ?? this.#add(service, id, instance, context);
    const isRewritten =
      registration.instance !== instance || registration.writtenAtMs !== file.atMs;
    Object.assign(registration, { instance, writtenAtMs: file.atMs });
    if (instance.state === 'passing' && (isRewritten || !registration.hasPassed))
      Object.assign(registration, this.#startRegistration(context), { hasPassed: true });
    if (instance.state === 'passing' && !isGone) registration.doubtedAtClusterMs = null;
    else registration.doubtedAtClusterMs ??= context.clusterMs;
    if (!isGone) {
      Object.assign(registration, { gone: null, missedProbeCount: 0 });
      this.#endRetention(registration, 'it is registered again');
    } else if (registration.gone === null) {
      // A cluster that records no authors gives no time for a write, and its deletions all look alike.
      const mayRetain = !instance.isStatic && file.atMs !== null && instance.state === 'passing';
      registration.gone = {
        graceEndMs: fallbackEndMs,
        retentionEndMs: mayRetain ? retentionEndMs : noRetention,
      };
      table.setFallbackEnd(service, id, Math.max(fallbackEndMs, registration.gone.retentionEndMs));
      registration.isNeeded = true;
      this.#unsettled.add(registration);
    }
    const neighbours = this.#neighboursOf(registration);
    for (const other of neighbours) {
      if (other.contestedAtClusterMs !== null || !contests(registration, other)) continue;
      other.contestedAtClusterMs = context.clusterMs;
      this.#unsettled.add(other);
    }
    this.#decide(neighbours.includes(registration) ? neighbours : [registration], context);
  }

  /** Records that the address has refused a connection. The next `review` applies that. */
  recordRefusal(address: string): void {
    const { clusterMs } = this.#deps.getContext();
    for (const registration of this.#registrationsByAddress.get(address) ?? [])
      registration.refusedAtClusterMs = clusterMs;
  }

  /** Returns the addresses whose use depends on a probe. */
  listAddressesToProbe(includesAll: boolean): ReadonlySet<string> {
    const registrations = includesAll
      ? [...this.all]
      : [...this.#unsettled].filter(
          ({ gone }) => gone !== null && gone.retentionEndMs > gone.graceEndMs,
        );
    return new Set(registrations.map(({ instance }) => instance.address));
  }

  /** Applies the passing of time, and the results of probes. Returns true if an objection changed. */
  review(probes: ReadonlyMap<string, ProbeResult>, includesAll: boolean): boolean {
    const context = this.#deps.getContext();
    const registrations = [...(includesAll ? this.all : this.#unsettled)];
    const services = new Set(
      registrations.filter(({ gone }) => gone !== null).map(({ service }) => service),
    );
    const neededIds = new Map(
      [...services].map((name) => [name, this.#findNeededIds(name, context.nowMs)]),
    );
    for (const registration of registrations) {
      const probe = probes.get(registration.instance.address);
      // Another program may be the next to open a port, so a gone instance gets no second chance.
      const isGivenUp =
        registration.gone !== null && registration.missedProbeCount >= missedProbesMax;
      if (probe === 'open' && !isGivenUp) registration.missedProbeCount = 0;
      else if (probe !== undefined) registration.missedProbeCount++;
      if (probe === 'closed') registration.refusedAtClusterMs = context.clusterMs;
      registration.isNeeded = neededIds.get(registration.service)?.has(registration.id) === true;
    }
    return this.#decide(registrations, context);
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

  #decide(registrations: readonly Registration[], context: RegistrationContext): boolean {
    const { logger, table } = this.#deps;
    // Decide all first, so that two registrations can displace each other.
    const results = registrations.map(
      (registration) =>
        [
          registration,
          findObjection(registration, this.#neighboursOf(registration), context),
        ] as const,
    );
    let hasChanged = false;
    for (const [registration, objection] of results) {
      const { gone, id, service } = registration;
      const reason = objection && describeObjection(objection);
      if (objection?.kind !== registration.objection?.kind) {
        hasChanged = true;
        // A process that serves two names restarts with one of them passing before the other.
        if (objection?.kind === 'displaced' && registration.doubtedAtClusterMs === null)
          logger.error({ ...toLogFields(registration), reason }, 'the instance gets no requests');
      }
      registration.objection = objection;
      table.exclude(service, id, reason);
      if (gone !== null && reason !== null) {
        table.setFallbackEnd(service, id, context.nowMs);
        this.#remove(registration, reason);
      } else if (isRetained(registration, context.nowMs) && !this.#retained.has(registration)) {
        this.#retained.add(registration);
        const seconds = Math.round(((gone?.retentionEndMs ?? 0) - context.nowMs) / 1000);
        logger.error(
          { ...toLogFields(registration), secondsMax: seconds },
          'the service has lost its last registration, so the gateway uses this instance while it accepts connections; check its registrar, or stop the program at this address',
        );
      } else if (gone === null && objection === null) this.#unsettled.delete(registration);
    }
    return hasChanged;
  }

  #neighboursOf({ instance }: Registration): readonly Registration[] {
    return this.#registrationsByAddress.get(instance.address) ?? [];
  }

  #startRegistration({ clusterMs }: RegistrationContext) {
    const order = this.#nextOrder++;
    return {
      registeredAtClusterMs: clusterMs,
      order,
      contestedAtClusterMs: null,
      refusedAtClusterMs: null,
      objection: null,
    };
  }

  #add(
    service: string,
    id: string,
    instance: Instance,
    context: RegistrationContext,
  ): Registration {
    const registration: Registration = {
      service,
      id,
      instance,
      writtenAtMs: null,
      ...this.#startRegistration(context),
      hasPassed: false,
      doubtedAtClusterMs: null,
      gone: null,
      isNeeded: false,
      missedProbeCount: 0,
    };
    this.#registrationByKey.set(toKey(service, id), registration);
    const neighbours = this.#neighboursOf(registration);
    if (neighbours.length < limits.serviceRivalsMax)
      this.#registrationsByAddress.set(instance.address, [...neighbours, registration]);
    return registration;
  }

  #remove(registration: Registration, reason = 'its registration has changed'): void {
    const { id, instance, service } = registration;
    const others = this.#neighboursOf(registration).filter((other) => other !== registration);
    if (others.length > 0) this.#registrationsByAddress.set(instance.address, others);
    else this.#registrationsByAddress.delete(instance.address);
    this.#registrationByKey.delete(toKey(service, id));
    this.#unsettled.delete(registration);
    this.#endRetention(registration, reason);
  }

  #endRetention(registration: Registration, reason: string): void {
    if (this.#retained.delete(registration))
      this.#deps.logger.info(
        { ...toLogFields(registration), reason },
        'the instance is no longer held',
      );
  }
}

const toKey = (service: string, id: string): string => `${service} ${id}`;

const toLogFields = ({ id, instance, service }: Registration) => ({
  service,
  id,
  instance: instance.address,
});

function describeObjection(objection: Objection): string {
  if (objection.kind === 'displaced') return `the service ${objection.by} has its address`;
  return objection.kind === 'expired' ? 'it is no longer used' : 'it does not accept connections';
}
