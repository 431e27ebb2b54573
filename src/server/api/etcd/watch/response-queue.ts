import { limits } from '../../../../base/index.ts';
import {
  etcdErrors,
  eventBytes,
  type Init,
  type ResponseHeader,
  type WatchEvent,
  type WatchResponse,
} from '../../../../protocol/etcd/index.ts';
import type { EtcdCall } from '../call.ts';
import { type LongReadLimiter, shortResponseBytesMax } from '../kv/long-read-limiter.ts';

export type WatchCall = EtcdCall<Init<WatchResponse>>;

/** Room for the header and the other fields of a fragment. */
const responseOverheadBytes = 128;

/** Exceeds the size of an event with the largest key, value and previous value. */
const eventBytesMax = 3 * limits.etcdRequestBytesMax;

/** Only a single revision can be too large, because other batches are limited. */
export const fitsOneResponse = (events: readonly WatchEvent[]): boolean =>
  events.length * eventBytesMax <= limits.etcdResponseBytesMax ||
  events[0]?.kv?.modRevision !== events.at(-1)?.kv?.modRevision ||
  events.reduce((sum, event) => sum + eventBytes(event), 0) <= limits.etcdResponseBytesMax;

/** A fragment or a single event is never large, and other batches are limited. */
function isLarge({ events = [] }: Init<WatchResponse>): boolean {
  if (events.length < 2 || events[0]?.kv?.modRevision !== events.at(-1)?.kv?.modRevision)
    return false;
  return events.reduce((sum, event) => sum + eventBytes(event), 0) > shortResponseBytesMax;
}

/**
 * Sends the responses of one stream in order. Fragments wait here until the stream has capacity,
 * and other responses wait behind them, because clients expect a watch's fragments in a row. They
 * also wait while a large response is encoded in slices.
 */
export class WatchResponseQueue {
  readonly #call: WatchCall;
  readonly #longReadLimiter: LongReadLimiter;
  readonly #waiting: Init<WatchResponse>[] = [];
  #isSendingLarge = false;

  constructor(call: WatchCall, longReadLimiter: LongReadLimiter) {
    this.#call = call;
    this.#longReadLimiter = longReadLimiter;
  }

  hasCapacity(): boolean {
    return this.#waiting.length === 0 && !this.#isSendingLarge && this.#call.hasCapacity();
  }

  send(response: Init<WatchResponse>): void {
    if (this.#waiting.length === 0 && !this.#isSendingLarge) return this.#transmit(response);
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
    while (!this.#isSendingLarge && this.#call.hasCapacity()) {
      const response = this.#waiting.shift();
      if (response === undefined) return;
      this.#transmit(response);
    }
  }

  #transmit(response: Init<WatchResponse>): void {
    const call = this.#call;
    if (!isLarge(response)) return call.send(response);
    this.#isSendingLarge = true;
    this.#longReadLimiter.acquire(call, (release) =>
      call.sendInSlices(response, () => {
        this.#isSendingLarge = false;
        release();
        call.drain();
      }),
    );
  }
}
