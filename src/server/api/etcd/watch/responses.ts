import {
  eventBytes,
  type Init,
  type ResponseHeader,
  type WatchEvent,
  type WatchResponse,
} from '../../../../protocol/etcd/index.ts';
import type { EtcdCall } from '../call.ts';

export type WatchCall = EtcdCall<Init<WatchResponse>>;

/** Room for the header and the other fields of a fragment. */
const responseOverheadBytes = 128;

/** Yields responses of at most `bytesMax`, or with a single event. */
export function* toFragments(
  header: ResponseHeader,
  watchId: bigint,
  events: readonly WatchEvent[],
  bytesMax: number,
): Generator<Init<WatchResponse>, void> {
  let start = 0;
  let bytes = responseOverheadBytes;
  for (const [i, event] of events.entries()) {
    const size = eventBytes(event);
    if (i > start && bytes + size > bytesMax) {
      yield { header, watchId, events: events.slice(start, i), fragment: true };
      start = i;
      bytes = responseOverheadBytes;
    }
    bytes += size;
  }
  yield { header, watchId, events: start === 0 ? events : events.slice(start) };
}
