import {
  areSameEvents,
  type EtcdError,
  encodeJson,
  encodeJsonStreamError,
  type Method,
  methods,
  type WatchEvent,
  type WatchResponse,
} from '../../../../protocol/etcd/index.ts';

/** The latest events that were encoded. Watches of the same keys send the same ones in a row. */
let latest: { readonly events: readonly WatchEvent[]; readonly lineEnd: Buffer } | null = null;

/** Encodes the responses of one call, for both HTTP versions. Each message of a stream is one line. */
export class JsonFramer {
  /** True between the parts of a message. A response that ends there must be aborted. */
  isInsideMessage = false;
  readonly #method: Method;

  constructor(method: Method) {
    this.#method = method;
  }

  frameMessage(message: unknown): string | Buffer {
    const method = this.#method;
    if (method.streamsResponses) return encodeStreamLine(method, message);
    return encodeJson(method.response, message as never);
  }

  framePart(bytes: Uint8Array, isLast: boolean): (string | Uint8Array)[] {
    const isFirst = !this.isInsideMessage;
    this.isInsideMessage = !isLast;
    if (!this.#method.streamsResponses) return [bytes];
    return [...(isFirst ? ['{"result":'] : []), bytes, ...(isLast ? ['}\n'] : [])];
  }
}

/** Returns the last line of a stream that has failed. */
export const encodeErrorLine = (error: EtcdError): string => `${encodeJsonStreamError(error)}\n`;

function encodeStreamLine(method: Method, message: unknown): string | Buffer {
  const { events = [], ...others } = message as Partial<WatchResponse>;
  if (events.length === 0) return `{"result":${encodeJson(method.response, message as never)}}\n`;
  const type = methods.watch.response;
  if (latest === null || !areSameEvents(events, latest.events))
    latest = {
      events: [...events],
      lineEnd: Buffer.from(`${encodeJson(type, { events }).slice(1)}}\n`),
    };
  // The other fields always include the header.
  const lineStart = Buffer.from(`{"result":${encodeJson(type, others).slice(0, -1)},`);
  return Buffer.concat([lineStart, latest.lineEnd]);
}
