import { limits } from '../../../../base/index.ts';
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

/** Only a single revision can be too large, because other batches are limited. */
export const fitsOneResponse = (events: readonly WatchEvent[]): boolean =>
  events[0]?.kv?.modRevision !== events.at(-1)?.kv?.modRevision ||
  events.reduce((sum, event) => sum + eventBytes(event), 0) <= limits.etcdResponseBytesMax;

/** Sends events in responses that fit into the size limit of a request, or hold a single event. */
export function sendInFragments(
  call: WatchCall,
  header: ResponseHeader,
  watchId: bigint,
  events: readonly WatchEvent[],
): void {
  let start = 0;
  let bytes = responseOverheadBytes;
  for (const [i, event] of events.entries()) {
    const size = eventBytes(event);
    if (i > start && bytes + size > limits.etcdRequestBytesMax) {
      call.send({ header, watchId, events: events.slice(start, i), fragment: true });
      start = i;
      bytes = responseOverheadBytes;
    }
    bytes += size;
  }
  call.send({ header, watchId, events: start === 0 ? events : events.slice(start) });
}
