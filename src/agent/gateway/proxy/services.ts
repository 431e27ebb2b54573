import { limits } from '../../../base/index.ts';
import type { Endpoint, Route } from '../../../core/services/index.ts';
import type { Clock, Logger } from '../../../io/interfaces/index.ts';
import type { Directory } from '../directory.ts';
import { chooseInstance, errorRateTolerance } from './balance.ts';
import { ProxiedInstance } from './instance.ts';
import type { ProxyTimes } from './times.ts';
import { Waits } from './waits.ts';

export type ServicesParts = {
  readonly directory: Directory;
  readonly clock: Clock;
  readonly logger: Logger;
  /** From 0 to below 1; other than `Math.random` for tests. */
  readonly random: () => number;
  readonly times: ProxyTimes;
};

const creditMax = limits.proxyRepeatsMax * limits.proxyRequestsPerRepeat;

const nobody: readonly Endpoint[] = [];

/** A service, or its instances with a tag, as the proxy sees them. */
export class ProxiedService {
  readonly name: string;
  /** What tells it from others that are asked for. */
  readonly key: string;
  readonly #tag: string | null;
  /** Requests that are under way. */
  requests = 0;
  /** Those that no instance takes. */
  readonly waits = new Waits();
  readonly #parts: ServicesParts;
  #instances = new Map<string, ProxiedInstance>();
  #endpoints = nobody;
  /** Answered requests that no repeat was counted against yet. */
  #credit: number = creditMax;

  constructor(route: Route, parts: ServicesParts) {
    const { service, tag } = route;
    this.name = service;
    this.key = keyOf(route);
    this.#tag = tag;
    this.#parts = parts;
  }

  get instances(): Iterable<ProxiedInstance> {
    return this.#instances.values();
  }

  /** Somebody has registered it. */
  get isKnown(): boolean {
    return this.#parts.directory.usable(this.name, null) !== null;
  }

  /** Nobody needs what is known of it. */
  get isIdle(): boolean {
    return this.#instances.size === 0 && this.requests === 0;
  }

  /** Looks at the directory again. @returns whether it says something else. */
  refresh(): boolean {
    const endpoints = this.#parts.directory.usable(this.name, this.#tag) ?? nobody;
    if (endpoints === this.#endpoints) return false;
    this.#endpoints = endpoints;
    const before = this.#instances;
    this.#instances = new Map();
    const isServed = endpoints.some(({ state }) => state === 'passing');
    for (const endpoint of endpoints) {
      const { address, state } = endpoint;
      const isSpare = isServed && state === 'failing';
      const known = before.get(address);
      // One that begins to fail may be dead, with what it has under way: that is seen to as when it leaves.
      const isSame = known?.isSpare === isSpare;
      const instance = isSame ? known : new ProxiedInstance(endpoint, isSpare, this.#parts.times);
      instance.endpoint = endpoint;
      if (isSame) before.delete(address);
      this.#instances.set(address, instance);
    }
    for (const instance of before.values()) instance.leave();
    return true;
  }

  /**
   * Chooses an instance that is not in `asked`. Instances that are left out are used only if no other remains, and those
   * that fail their checks only when all others are lost.
   */
  pick(asked: ReadonlySet<ProxiedInstance>): ProxiedInstance | null {
    this.refresh();
    const nowMs = this.#parts.clock.now();
    const left: ProxiedInstance[] = [];
    const ready: ProxiedInstance[] = [];
    const all = [...this.#instances.values()];
    const isServed = all.some(({ isLost, isSpare }) => !isSpare && !isLost);
    for (const instance of all) {
      if (asked.has(instance) || (isServed && instance.isSpare)) continue;
      (instance.isReady(nowMs) ? ready : left).push(instance);
    }
    return chooseInstance(ready.length > 0 ? ready : left, this.#parts.random);
  }

  /** One more request was answered. */
  counts(): void {
    if (this.#credit < creditMax) this.#credit++;
  }

  /** Whether a request may be sent once more although an instance had it. */
  mayRepeat(): boolean {
    if (this.#credit < limits.proxyRequestsPerRepeat) return false;
    this.#credit -= limits.proxyRequestsPerRepeat;
    return true;
  }

  /** Records the status of a response. */
  responded(instance: ProxiedInstance, status: number): void {
    instance.recordStatus(status);
    if (status >= 502 && status <= 504) this.failed(instance, false, `it answered ${status}`);
    // If every instance returns 500, the cause is the request or a shared dependency, and leaving one out does not help.
    else if (status === 500 && this.#hasHealthyPeer(instance))
      this.#penalize(instance, false, 'it answered 500');
    else instance.worked();
  }

  failed(instance: ProxiedInstance, isUnreachable: boolean, why: string): void {
    instance.failures++;
    this.#penalize(instance, isUnreachable, why);
  }

  #hasHealthyPeer(instance: ProxiedInstance): boolean {
    const nowMs = this.#parts.clock.now();
    return [...this.instances].some(
      (peer) =>
        peer !== instance &&
        !peer.isSpare &&
        peer.isReady(nowMs) &&
        peer.errorRate <= errorRateTolerance,
    );
  }

  #penalize(instance: ProxiedInstance, isUnreachable: boolean, why: string): void {
    const ms = instance.failed(isUnreachable, this.#parts.clock.now());
    if (ms === 0) return;
    const { address } = instance.endpoint;
    this.#parts.logger.info(
      { service: this.name, instance: address, ms, why },
      'an instance is left out for a while',
    );
  }
}

const keyOf = ({ service, tag }: Route): string => (tag === null ? service : `${service} ${tag}`);

/** The services that requests asked for lately. */
export class ProxiedServices {
  readonly #parts: ServicesParts;
  readonly #services = new Map<string, ProxiedService>();

  constructor(parts: ServicesParts) {
    this.#parts = parts;
  }

  get all(): Iterable<ProxiedService> {
    return this.#services.values();
  }

  /** For a request, until `release`. */
  take(route: Route): ProxiedService {
    const service = this.#services.get(keyOf(route)) ?? new ProxiedService(route, this.#parts);
    this.#services.set(service.key, service);
    service.requests++;
    return service;
  }

  /** The directory has changed: connections to who left are closed, and who waits looks again. */
  refresh(): void {
    for (const [key, service] of this.#services) {
      if (service.refresh()) service.waits.wake();
      if (service.isIdle) this.#services.delete(key);
    }
  }

  release(service: ProxiedService): void {
    service.requests--;
    if (service.isIdle) this.#services.delete(service.key);
  }

  stop(): void {
    for (const { instances } of this.all) for (const instance of instances) instance.leave();
  }
}
