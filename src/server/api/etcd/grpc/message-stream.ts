import type { Scan } from '../../../../core/tree/index.ts';
import {
  decodeProtobuf,
  type EtcdError,
  encodeProtobuf,
  encodeWatchParts,
  methods,
  type ResponsePart,
  splitProtobuf,
} from '../../../../protocol/etcd/index.ts';
import type { GrpcStream } from '../../../../protocol/http2/index.ts';
import { valueExpiredError } from '../index.ts';
import { Http2MessageStream } from './http2-message-stream.ts';

/** Decodes the requests of one gRPC call, and encodes its responses. */
export class GrpcMessageStream extends Http2MessageStream<GrpcStream> {
  /** The length of a split response, until its first part. An error before that leaves no stub. */
  #unannouncedLength: number | null = null;
  #isInsideMessage = false;

  protected decode(bytes: Uint8Array): unknown {
    return decodeProtobuf(this.method.request, bytes);
  }

  send(message: unknown): void {
    try {
      const { response } = this.method;
      this.stream.send(
        response === methods.watch.response
          ? encodeWatchParts(message as never)
          : encodeProtobuf(response, message as never),
      );
      this.deps.memory.updateOutput();
    } catch (error) {
      this.deps.onException(error);
    }
  }

  *splitResponse(message: unknown): Scan<Iterable<ResponsePart>> {
    const { length, parts } = yield* splitProtobuf(this.method.response, message);
    this.#unannouncedLength = length;
    return parts;
  }

  sendPart(bytes: Uint8Array, isLast: boolean): void {
    this.#isInsideMessage = !isLast;
    if (this.#unannouncedLength !== null) this.stream.beginMessage(this.#unannouncedLength);
    this.#unannouncedLength = null;
    this.stream.sendPart(bytes);
    this.deps.memory.updateOutput();
  }

  end(error: EtcdError | null): void {
    // Clients ignore the status after a partial message, but retry a refused call. A call that may
    // have written never has this error.
    if (this.#isInsideMessage && error === valueExpiredError) return this.stream.refuse();
    this.stream.end(error?.code ?? 0, error?.message);
  }
}
