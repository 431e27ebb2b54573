import { limits } from '../../../../base/index.ts';
import {
  etcdErrors,
  eventBytes,
  type Init,
  type ResponseHeader,
  type WatchEvent,
  type WatchResponse,
} from '../../../../protocol/etcd/index.ts';
import type { Call } from '../call.ts';

export type WatchCall = Call<Init<WatchResponse>>;

/** Room for the header and the other fields of a fragment. */
const responseOverheadBytes = 128;

/** Exceeds the size of an event with the largest key, value and previous value. */
const eventBytesMax = 3 * limits.etcdRequestBytesMax;

/** Only a single revision can be too large, because other batches are limited. */
export const fitsOneResponse = (events: readonly WatchEvent[]): boolean =>
  events.length * eventBytesMax <= limits.etcdResponseBytesMax ||
  events[0]?.kv?.modRevision !== events.at(-1)?.kv?.modRevision ||
  events.reduce((sum, event) => sum + eventBytes(event), 0) <= limits.etcdResponseBytesMax;

/**
 * Sends the responses of one stream in order. Fragments wait here until the stream has capacity,
 * and other responses wait behind them, because clients expect a watch's fragments in a row.
 */
export class Outbox {
  readonly #call: WatchCall;
  readonly #waiting: Init<WatchResponse>[] = [];

  constructor(call: WatchCall) {
    this.#call = call;
  }

  hasCapacity(): boolean {
    return this.#waiting.length === 0 && this.#call.hasCapacity();
  }

  send(response: Init<WatchResponse>): void {
    if (this.#waiting.length === 0) return this.#call.send(response);
    // A client that reads nothing can still create and cancel watches.
    if (this.#waiting.push(response) > 2 * limits.watchersPerConnectionMax) {
      this.#call.fail(etcdErrors.tooManyRequests);
    }
  }

  /** Sends events in responses that fit into the size limit of a request, or hold a single event. */
  sendInFragments(header: ResponseHeader, watchId: bigint, events: readonly WatchEvent[]): void {
    let start = 0;
    let bytes = responseOverheadBytes;
    for (const [i, event] of events.entries()) {
      const size = eventBytes(event);
      if (i > start && bytes + size > limits.etcdRequestBytesMax) {
        this.#waiting.push({ header, watchId, events: events.slice(start, i), fragment: true });
        start = i;
        bytes = responseOverheadBytes;
      }
      bytes += size;
    }
    this.#waiting.push({ header, watchId, events: start === 0 ? events : events.slice(start) });
    this.flush();
  }

  flush(): void {
    let sent = 0;
    for (const response of this.#waiting) {
      if (!this.#call.hasCapacity()) break;
      this.#call.send(response);
      sent++;
    }
    this.#waiting.splice(0, sent);
  }
}
