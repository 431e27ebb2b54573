import { limits } from '../../../base/index.ts';
import type { Endpoint, Route } from '../../../core/services/index.ts';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import { probePort } from '../probe-port.ts';
import type { ServiceDirectory } from '../service-directory.ts';
import { markWhileBusy } from './drain-marker.ts';
import { ProxiedInstance } from './instance.ts';
import type { ProxyTimeouts } from './times.ts';
import { UnservedLog } from './unserved-log.ts';
import { WaitSet } from './wait-set.ts';

export type ServicesDeps = {
  readonly directory: ServiceDirectory;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns a number in [0, 1). Tests replace `Math.random`. */
  readonly random: () => number;
  readonly timeouts: ProxyTimeouts;
  /** Tests replace the probe, because loopback cannot drop packets. */
  readonly probePort?: typeof probePort | undefined;
};

const retryBudgetMax = limits.proxyRetryBurstMax * limits.proxyRequestsPerRetry;

const noEndpoints: readonly Endpoint[] = [];

/** The proxy's state for a service, or for the subset of its instances that has a tag. */
export class ProxiedService {
  readonly name: string;
  /** The service name and tag. */
  readonly nameAndTagKey: string;
  readonly #tag: string | null;
  /** The number of requests in flight. */
  inFlightCount = 0;
  /** Requests waiting for an available instance. */
  readonly waitingRequests = new WaitSet();
  readonly #deps: ServicesDeps;
  #instances = new Map<string, ProxiedInstance>();
  /** Deregistered instances that may still have requests in flight. */
  readonly #leavingInstances = new Set<ProxiedInstance>();
  /** The leaving instances whose supervisors are asked to wait for their requests. */
  readonly #markedInstances = new Set<ProxiedInstance>();
  /** Until then, the successor of a singleton that has drained is expected. */
  #handoverEndMs = Number.NEGATIVE_INFINITY;
  readonly #unservedLog: UnservedLog;
  /** `null` if the instances must be rebuilt. */
  #endpoints: readonly Endpoint[] | null = noEndpoints;
  readonly #unsubscribe: () => void;
  /**
   * The retry budget. Each completed request adds 1, and each retry costs `proxyRequestsPerRetry`.
   */
  #retryBudget: number = retryBudgetMax;

  constructor(route: Route, deps: ServicesDeps, unservedLog: UnservedLog) {
    const { service, tag } = route;
    this.name = service;
    this.nameAndTagKey = serviceKey(route);
    this.#tag = tag;
    this.#unservedLog = unservedLog;
    this.#deps = deps;
    this.#unsubscribe = deps.directory.onAddressLost(service, (address) => this.#onLost(address));
  }

  get instances(): Iterable<ProxiedInstance> {
    return this.#instances.values();
  }

  /** Whether the service is registered. */
  get isRegistered(): boolean {
    return this.#deps.directory.usableEndpoints(this.name, null) !== null;
  }

  /** Whether the restart of an instance waits for requests of this gateway, or a singleton is moving. */
  get isDraining(): boolean {
    return this.#markedInstances.size > 0 || this.#isHandingOver;
  }

  get #isHandingOver(): boolean {
    return this.#deps.clock.now() < this.#handoverEndMs;
  }

  /** Whether this state can be evicted. */
  get isIdle(): boolean {
    return this.#instances.size === 0 && this.inFlightCount === 0 && !this.#isHandingOver;
  }

  /** Reloads the endpoints from the service directory. Returns true if they changed. */
  refresh(): boolean {
    const endpoints = this.#deps.directory.usableEndpoints(this.name, this.#tag) ?? noEndpoints;
    if (endpoints.length === 0 && this.#isSingletonDraining())
      this.#handoverEndMs = this.#deps.clock.now() + limits.runDrainMs;
    if (endpoints === this.#endpoints) return false;
    this.#endpoints = endpoints;
    const before = this.#instances;
    this.#instances = new Map();
    const isServed = endpoints.some(({ state }) => state === 'passing');
    if (isServed) this.#handoverEndMs = Number.NEGATIVE_INFINITY;
    for (const endpoint of endpoints) {
      const { address, state } = endpoint;
      const isSpare = isServed && state === 'failing';
      const known = before.get(address);
      // An instance that starts failing its checks may have died with requests in flight, so treat
      // it as if it had been removed.
      const isSame = known?.isUnhealthyFallback === isSpare;
      const instance = isSame ? known : new ProxiedInstance(endpoint, isSpare, this.#deps.timeouts);
      instance.endpoint = endpoint;
      if (isSame) before.delete(address);
      this.#instances.set(address, instance);
    }
    for (const instance of before.values()) this.#retire(instance);
    for (const leaving of this.#leavingInstances) {
      leaving.hasSuccessor = endpoints.some(
        ({ address, state }) => state === 'passing' && address !== leaving.endpoint.address,
      );
      leaving.disconnectIfDead();
      this.#markIfDraining(leaving);
    }
    return true;
  }

  #markIfDraining(leaving: ProxiedInstance): void {
    const { address } = leaving.endpoint;
    const isBusy = (): boolean => leaving.connections.hasFiniteRequests;
    if (this.#markedInstances.has(leaving) || !isBusy() || !this.#isDrainingAt(address)) return;
    this.#markedInstances.add(leaving);
    void markWhileBusy(address, isBusy).then(() => this.#markedInstances.delete(leaving));
  }

  #isDrainingAt(address: string): boolean {
    return this.#deps.directory
      .instances(this.name)
      .some(({ instance }) => instance?.address === address && instance.state === 'draining');
  }

  #isSingletonDraining(): boolean {
    return this.#deps.directory
      .instances(this.name)
      .some(({ instance }) => instance?.isSingle && instance.state === 'draining');
  }

  reportUnserved(): void {
    this.#unservedLog.report(this.nameAndTagKey, { service: this.name, tag: this.#tag });
  }

  reportRefusal({ endpoint }: ProxiedInstance): void {
    this.#deps.directory.reportRefusal(endpoint.address);
  }

  close(): void {
    this.#unsubscribe();
    for (const instance of this.instances) this.#retire(instance);
  }

  /**
   * Retires the instance even if its address remains a fallback, so that its host is probed now and
   * a later registration at that address does not inherit the loss.
   */
  #onLost(address: string): void {
    const current = this.#instances.get(address);
    this.#instances.delete(address);
    this.#endpoints = null;
    if (current !== undefined) this.#retire(current);
    for (const leaving of this.#leavingInstances)
      if (leaving.endpoint.address === address) leaving.isLost = true;
  }

  #retire(instance: ProxiedInstance): void {
    this.#leavingInstances.add(instance);
    const closed = instance.onDeregistered(this.#deps.probePort ?? probePort, () =>
      this.#isDrainingAt(instance.endpoint.address),
    );
    void closed.then(() => this.#leavingInstances.delete(instance));
  }

  /**
   * Chooses an instance that is not in `tried`. Ejected instances are used only if no other
   * remains. Instances that fail their health checks are used only if all others have failed again
   * after an ejection. Among the remaining ones, a pinned instance wins.
   */
  pickInstance(
    tried: ReadonlySet<ProxiedInstance>,
    isPinned?: (instance: ProxiedInstance) => boolean,
  ): ProxiedInstance | null {
    this.refresh();
    const nowMs = this.#deps.clock.now();
    const ejected: ProxiedInstance[] = [];
    const ready: ProxiedInstance[] = [];
    const all = [...this.#instances.values()];
    const isServed = all.some(
      ({ hasFailedAfterEjection, isUnhealthyFallback: isSpare }) =>
        !isSpare && !hasFailedAfterEjection,
    );
    for (const instance of all) {
      if (tried.has(instance) || (isServed && instance.isUnhealthyFallback)) continue;
      (instance.isReady(nowMs) ? ready : ejected).push(instance);
    }
    const candidates = ready.length > 0 ? ready : ejected;
    return (isPinned && candidates.find(isPinned)) ?? chooseInstance(candidates, this.#deps.random);
  }

  /** Probes an instance that has not responded to a request from `sinceMs`, and ejects it if it is silent. */
  async checkSilence(instance: ProxiedInstance, sinceMs: number): Promise<boolean> {
    const { clock, probePort: probe = probePort } = this.#deps;
    const isSilent = await instance.isSilentSince(sinceMs, clock.now(), probe);
    if (isSilent) this.#penalise(instance, true, 'its port does not respond');
    return isSilent;
  }

  /** Adds a completed request to the retry budget. */
  creditRetryBudget(): void {
    if (this.#retryBudget < retryBudgetMax) this.#retryBudget++;
  }

  /** Charges one retry to the budget. Returns false if the budget is exhausted. */
  tryChargeRetry(): boolean {
    if (this.#retryBudget < limits.proxyRequestsPerRetry) return false;
    this.#retryBudget -= limits.proxyRequestsPerRetry;
    return true;
  }

  /** Records the status of a response. */
  recordResponse(instance: ProxiedInstance, status: number): void {
    instance.updateErrorRate(status);
    if (status >= 502 && status <= 504) this.recordFailure(instance, false, `status ${status}`);
    // If every instance returns 500, the cause is the request or a shared dependency, and ejecting
    // one does not help.
    else if (status === 500 && this.#hasHealthyPeer(instance))
      this.#penalise(instance, false, 'status 500');
    else instance.recordSuccess();
  }

  recordFailure(instance: ProxiedInstance, isUnreachable: boolean, reason: string): void {
    instance.failureCount++;
    this.#penalise(instance, isUnreachable, reason);
  }

  #hasHealthyPeer(instance: ProxiedInstance): boolean {
    const nowMs = this.#deps.clock.now();
    return [...this.instances].some(
      (peer) =>
        peer !== instance &&
        !peer.isUnhealthyFallback &&
        peer.isReady(nowMs) &&
        peer.errorRate <= errorRateTolerance,
    );
  }

  #penalise(instance: ProxiedInstance, isUnreachable: boolean, reason: string): void {
    const ms = instance.recordFailure(isUnreachable, this.#deps.clock.now());
    if (ms === 0) return;
    const { address } = instance.endpoint;
    this.#deps.logger.info(
      { service: this.name, instance: address, ms, why: reason },
      'instance temporarily ejected',
    );
  }
}

const serviceKey = ({ service, tag }: Route): string =>
  tag === null ? service : `${service} ${tag}`;

/** The services that requests have recently used. */
export class ProxiedServices {
  readonly #deps: ServicesDeps;
  readonly #services = new Map<string, ProxiedService>();
  readonly #unservedLog: UnservedLog;

  constructor(deps: ServicesDeps) {
    this.#deps = deps;
    this.#unservedLog = new UnservedLog(deps.directory, deps.logger);
  }

  get all(): Iterable<ProxiedService> {
    return this.#services.values();
  }

  /** Returns the service for a route and retains it until `release`. */
  acquire(route: Route): ProxiedService {
    const service =
      this.#services.get(serviceKey(route)) ??
      new ProxiedService(route, this.#deps, this.#unservedLog);
    this.#services.set(service.nameAndTagKey, service);
    service.inFlightCount++;
    return service;
  }

  /**
   * Applies a change of the service table: closes connections to removed instances, and wakes
   * waiting requests.
   */
  refresh(): void {
    this.#unservedLog.refresh();
    for (const service of this.all) {
      if (service.refresh()) service.waitingRequests.wake();
      this.#evictIfIdle(service);
    }
  }

  release(service: ProxiedService): void {
    service.inFlightCount--;
    this.#evictIfIdle(service);
  }

  #evictIfIdle(service: ProxiedService): void {
    if (!service.isIdle) return;
    service.close();
    this.#services.delete(service.nameAndTagKey);
  }

  stop(): void {
    for (const service of this.all) service.close();
  }
}

type Candidate = Pick<ProxiedInstance, 'endpoint' | 'open' | 'errorRate'>;

/** Error rates that differ by at most this much count as equal. */
const errorRateTolerance = 0.1;
/**
 * An instance counts as overloaded if it has more than this many open requests and its load,
 * relative to its weight, exceeds another instance's by the factor below.
 */
const overloadOpenMin = 8;
const overloadFactor = 4;

/**
 * Picks a random instance by weight, then picks a second one and uses it instead if it is less
 * busy.
 */
function chooseInstance<T extends Candidate>(
  candidates: readonly T[],
  random: () => number,
): T | null {
  const first = draw(candidates, null, random);
  const second = draw(candidates, first, random);
  if (first === null || second === null) return first;
  return shouldDivert(first, second) ? second : first;
}

function shouldDivert(from: Candidate, to: Candidate): boolean {
  // Never divert to an instance with more errors: one that fails quickly always looks idle.
  if (to.errorRate > from.errorRate + errorRateTolerance) return false;
  if (from.endpoint.weight === to.endpoint.weight) return to.open < from.open;
  // An instance with a low weight is idle most of the time, so a plain comparison would give it far more than its share.
  const load = from.open / from.endpoint.weight;
  return (
    from.open > overloadOpenMin && load > (overloadFactor * (to.open + 1)) / to.endpoint.weight
  );
}

function draw<T extends Candidate>(
  candidates: readonly T[],
  excluded: T | null,
  random: () => number,
): T | null {
  let total = -(excluded?.endpoint.weight ?? 0);
  for (const { endpoint } of candidates) total += endpoint.weight;
  let remaining = random() * total;
  let last: T | null = null;
  for (const candidate of candidates) {
    if (candidate === excluded) continue;
    last = candidate;
    remaining -= candidate.endpoint.weight;
    if (remaining < 0) break;
  }
  return last;
}
