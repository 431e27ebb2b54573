import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, limits } from '../../../base/index.ts';
import type { Endpoint } from '../../../core/services/index.ts';
import { knock } from '../knock.ts';
import { Connections } from './connections.ts';
import type { ProxyTimes } from './times.ts';

/** Knocks in a row without any answer. */
const silencesMax = 3;
/** The share of the latest response in `errorRate`. */
const errorRateGain = 1 / 8;

/** One address of one service, for as long as it belongs to that: what is known of how it answers. */
export class ProxiedInstance {
  endpoint: Endpoint;
  /** It fails its checks while others pass. */
  readonly isSpare: boolean;
  readonly host: string;
  readonly port: number;
  readonly connections: Connections;
  /** Requests that it has now. */
  open = 0;
  /** It is no longer one of its service: it finishes what it has. */
  isGone = false;
  /** So often it failed, ever. */
  failures = 0;
  /** Moving average, from 0 to 1, of the share of its responses with status 429 or 5xx. */
  errorRate = 0;
  readonly #times: ProxyTimes;
  /** Since the last good answer. */
  #failuresInARow = 0;
  /** So often it was left out since the last good answer, and until when. */
  #timesOut = 0;
  #outUntilMs = 0;
  /** One request tries it, after it was left out. */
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

  /** It was not left out, or its while is over and nobody tries it yet. */
  isReady(nowMs: number): boolean {
    return this.#timesOut === 0 || (nowMs >= this.#outUntilMs && !this.#isTried);
  }

  /** It was left out, tried again, and did not work. */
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

  /** `isUnreachable`: it takes no connection. @returns for how long it is left out from now on; 0: it is not. */
  failed(isUnreachable: boolean, nowMs: number): number {
    this.#failuresInARow++;
    const isEnough = isUnreachable || this.#failuresInARow >= limits.proxyFailuresMax;
    // Requests that were under way say nothing new.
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
   * Who left without a word may have died with its machine: no connection would tell, and requests wait for minutes. One
   * that is busy, or behind a lossy network, may miss a knock.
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
