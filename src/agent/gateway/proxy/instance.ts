import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, limits } from '../../../base/index.ts';
import type { Endpoint } from '../../../core/services/index.ts';
import { knock } from '../knock.ts';
import { Connections } from './connections.ts';
import type { ProxyTimes } from './times.ts';

/** The number of consecutive unanswered probes after which a host is considered dead. */
const silencesMax = 3;
/** The share of the latest response in `errorRate`. */
const errorRateGain = 1 / 8;

/**
 * The connections and passive health state of one address of a service, for as long as it is
 * registered.
 */
export class ProxiedInstance {
  endpoint: Endpoint;
  /** The instance fails its checks while others pass, so it is only a fallback. */
  readonly isSpare: boolean;
  readonly host: string;
  readonly port: number;
  readonly connections: Connections;
  /** The number of requests in flight. */
  open = 0;
  /** The instance has left its service and only finishes its open requests. */
  isGone = false;
  /** The total number of failures. */
  failures = 0;
  /** Moving average, from 0 to 1, of the share of its responses with status 429 or 5xx. */
  errorRate = 0;
  readonly #times: ProxyTimes;
  #failuresInARow = 0;
  /**
   * How often the instance was ejected since its last good response, and when the current ejection
   * ends.
   */
  #timesOut = 0;
  #outUntilMs = 0;
  /** A trial request is in flight after an ejection. */
  #isTried = false;

  constructor(endpoint: Endpoint, isSpare: boolean, times: ProxyTimes) {
    this.endpoint = endpoint;
    this.isSpare = isSpare;
    this.#times = times;
    this.connections = new Connections(times.idleMs);
    const { address } = endpoint;
    const colon = address.lastIndexOf(':');
    this.host = address.slice(0, colon).replace(/^\[(.*)\]$/, '$1');
    this.port = Number(address.slice(colon + 1));
  }

  /**
   * Returns true if the instance is not ejected, or its ejection has ended and no trial request is
   * in flight.
   */
  isReady(nowMs: number): boolean {
    return this.#timesOut === 0 || (nowMs >= this.#outUntilMs && !this.#isTried);
  }

  /** True if the instance failed again after an ejection. */
  get isLost(): boolean {
    return this.#timesOut > 1;
  }

  begin(): void {
    this.open++;
    if (this.#timesOut > 0) this.#isTried = true;
  }

  end(): void {
    this.open--;
    this.#isTried = false;
  }

  recordStatus(status: number): void {
    const sample = status >= 500 || status === 429 ? 1 : 0;
    this.errorRate += (sample - this.errorRate) * errorRateGain;
  }

  worked(): void {
    this.#failuresInARow = 0;
    this.#timesOut = 0;
    this.#outUntilMs = 0;
  }

  /**
   * Records a failure. `isUnreachable` means that connecting failed. Returns the length in ms of a
   * new ejection, or 0.
   */
  failed(isUnreachable: boolean, nowMs: number): number {
    this.#failuresInARow++;
    const isEnough = isUnreachable || this.#failuresInARow >= limits.proxyFailuresMax;
    // Failures of requests that were already in flight do not extend an ejection.
    if (!isEnough || nowMs < this.#outUntilMs) return 0;
    const { leftOutMsMax, leftOutMsMin } = this.#times;
    const ms = backoffMs(this.#timesOut, leftOutMsMin, leftOutMsMax);
    this.#timesOut++;
    this.#outUntilMs = nowMs + ms;
    return ms;
  }

  leave(): void {
    this.isGone = true;
    this.connections.close();
    void this.#cutIfDead();
  }

  /**
   * Destroys the remaining connections if the host is dead. They would not report that, and their
   * requests would hang for minutes. Several probes must fail, because a busy host or a lossy
   * network may miss one.
   */
  async #cutIfDead(): Promise<void> {
    const { connectMs } = this.#times;
    let silences = 0;
    while (this.connections.count > 0) {
      const isSilent = (await knock(this.endpoint.address, connectMs)) === 'silent';
      silences = isSilent ? silences + 1 : 0;
      if (silences >= silencesMax) return this.connections.cut();
      await sleep(connectMs, null, { ref: false });
    }
  }
}
