import {
  encodeJson,
  type Method,
  methods,
  type WatchEvent,
  type WatchResponse,
} from '../../../../protocol/etcd/index.ts';

/** The latest events that were encoded. Watches of the same keys send the same objects in a row. */
let latest: { readonly events: readonly WatchEvent[]; readonly lineEnd: Buffer } | null = null;

/** Encodes one message of a stream. */
export function encodeStreamLine(method: Method, message: unknown): string | Buffer {
  const { events = [], ...others } = message as Partial<WatchResponse>;
  if (events.length === 0) return `{"result":${encodeJson(method.response, message as never)}}\n`;
  const type = methods.watch.response;
  if (
    latest?.events.length !== events.length ||
    latest.events.some((event, i) => event !== events[i])
  )
    latest = {
      events: [...events],
      lineEnd: Buffer.from(`${encodeJson(type, { events }).slice(1)}}\n`),
    };
  // The other fields always include the header.
  const lineStart = Buffer.from(`{"result":${encodeJson(type, others).slice(0, -1)},`);
  return Buffer.concat([lineStart, latest.lineEnd]);
}
