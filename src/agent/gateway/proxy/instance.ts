import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, limits } from '../../../base/index.ts';
import type { Endpoint } from '../../../core/services/index.ts';
import type { probePort } from '../probe-port.ts';
import { InstancePool } from './instance-pool.ts';
import type { ProxyTimeouts } from './times.ts';

/** The number of consecutive unanswered probes after which a host is considered dead. */
const missedProbesMax = 3;
/** The weight of the latest response in the moving average `errorRate`. */
const errorRateGain = 1 / 8;

/**
 * The connections and passive health state of one address of a service, for as long as it is
 * registered.
 */
export class ProxiedInstance {
  endpoint: Endpoint;
  /** The instance fails its checks while others pass, so it is only a fallback. */
  readonly isUnhealthyFallback: boolean;
  readonly connections: InstancePool;
  /** The number of requests in flight. */
  open = 0;
  /** The instance has been removed from its service, and only finishes the requests in flight. */
  isDeregistered = false;
  /** The directory has reported the address as lost, and the host has not responded since. */
  isLost = false;
  /** The instance is deregistered, and the service has a passing instance at another address. */
  hasSuccessor = false;
  /** The total number of failures. */
  failureCount = 0;
  /** Moving average, from 0 to 1, of the share of its responses with status 429 or 5xx. */
  errorRate = 0;
  readonly #timeouts: ProxyTimeouts;
  #missedProbeCount = 0;
  #consecutiveFailures = 0;
  /**
   * How often the instance was ejected since its last good response, and when the current ejection
   * ends.
   */
  #consecutiveEjections = 0;
  #ejectedUntilMs = 0;
  /** A trial request is in flight after an ejection. */
  #hasTrialRequest = false;
  /** The latest probe for an overdue request. */
  #probe: { readonly atMs: number; readonly isSilent: Promise<boolean> } | null = null;

  constructor(endpoint: Endpoint, isSpare: boolean, timeouts: ProxyTimeouts) {
    this.endpoint = endpoint;
    this.isUnhealthyFallback = isSpare;
    this.#timeouts = timeouts;
    const { address } = endpoint;
    const colon = address.lastIndexOf(':');
    const host = address.slice(0, colon).replace(/^\[(.*)\]$/, '$1');
    this.connections = new InstancePool(host, Number(address.slice(colon + 1)), timeouts);
  }

  /**
   * Returns true if the instance is not ejected, or its ejection has ended and no trial request is
   * in flight.
   */
  isReady(nowMs: number): boolean {
    return (
      this.#consecutiveEjections === 0 || (nowMs >= this.#ejectedUntilMs && !this.#hasTrialRequest)
    );
  }

  /** True if the instance failed again after an ejection. */
  get hasFailedAfterEjection(): boolean {
    return this.#consecutiveEjections > 1;
  }

  startRequest(): void {
    this.open++;
    if (this.#consecutiveEjections > 0) this.#hasTrialRequest = true;
  }

  endRequest(): void {
    this.open--;
    this.#hasTrialRequest = false;
  }

  updateErrorRate(status: number): void {
    const sample = status >= 500 || status === 429 ? 1 : 0;
    this.errorRate += (sample - this.errorRate) * errorRateGain;
  }

  recordSuccess(): void {
    this.#consecutiveFailures = 0;
    this.#consecutiveEjections = 0;
    this.#ejectedUntilMs = 0;
  }

  /**
   * Records a failure. `isUnreachable` means that connecting failed. Returns the length in ms of a
   * new ejection, or 0.
   */
  recordFailure(isUnreachable: boolean, nowMs: number): number {
    this.#consecutiveFailures++;
    const shouldEject = isUnreachable || this.#consecutiveFailures >= limits.proxyFailuresMax;
    // Failures of requests that were already in flight do not extend an ejection.
    if (!shouldEject || nowMs < this.#ejectedUntilMs) return 0;
    const { leftOutMsMax, leftOutMsMin } = this.#timeouts;
    const ms = backoffMs(this.#consecutiveEjections, leftOutMsMin, leftOutMsMax);
    this.#consecutiveEjections++;
    this.#ejectedUntilMs = nowMs + ms;
    return ms;
  }

  /**
   * Resolves with true if the host ignores two probes in a row, which started after `sinceMs`. Requests
   * share probes, because each one takes a place in the backlog of a busy server.
   */
  isSilentSince(sinceMs: number, nowMs: number, probe: typeof probePort): Promise<boolean> {
    const isMissed = async (): Promise<boolean> =>
      (await probe(this.endpoint.address, this.#timeouts.connectMs)) === 'silent';
    if (this.#probe === null || this.#probe.atMs <= sinceMs)
      this.#probe = { atMs: nowMs, isSilent: isMissed().then((missed) => missed && isMissed()) };
    return this.#probe.isSilent;
  }

  /**
   * Resolves once the remaining connections have closed, and destroys them if the host is dead. They
   * would not report that, and their requests would hang for minutes.
   */
  async onDeregistered(probe: typeof probePort, isDraining: () => boolean): Promise<void> {
    const { connectMs } = this.#timeouts;
    this.isDeregistered = true;
    this.connections.close();
    while (this.connections.connectionCount > 0) {
      if ((await probe(this.endpoint.address, connectMs)) === 'silent') this.#missedProbeCount++;
      else {
        this.#missedProbeCount = 0;
        // The host has outlived its registration, so the loss says nothing about a later silence.
        this.isLost = false;
      }
      this.disconnectIfDead();
      // Probes would fill the backlog of a busy server, whose lease shows that its host is alive.
      do await sleep(connectMs, null, { ref: false });
      while (this.#missedProbeCount === 0 && this.connections.hasFiniteRequests && isDraining());
    }
  }

  /**
   * Several probes must fail, because a busy host or a lossy network may miss one. One is enough to
   * confirm a loss, but only if another instance can take the requests: otherwise their retries
   * would use up their waiting time while a successor is still starting.
   */
  disconnectIfDead(): void {
    const probesNeeded = this.isLost && this.hasSuccessor ? 1 : missedProbesMax;
    if (this.#missedProbeCount >= probesNeeded) this.connections.destroyAll();
  }
}
