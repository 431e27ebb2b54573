import type { Scan } from '../../../../core/tree/index.ts';
import {
  decodeProtobuf,
  type EtcdError,
  encodeProtobuf,
  encodeWatchParts,
  grpcCodes,
  MessageError,
  type Method,
  methods,
  scanProtobufParts,
} from '../../../../protocol/etcd/index.ts';
import type { CallHead, GrpcStream, StreamHandler } from '../../../../protocol/http2/index.ts';
import type { CallDispatcher, CallInput, MessageStream } from '../index.ts';
import type { GrpcWriter } from './writer.ts';

const missingRequestError: EtcdError = {
  code: grpcCodes.internal,
  message: 'the call ended without a request message',
};

/** Opens the call of one HTTP/2 stream, decodes its requests and encodes its responses. */
export class GrpcMessageStream implements StreamHandler, MessageStream {
  readonly method: Method;
  readonly token: string;
  readonly requiresLeader: boolean;
  readonly timeoutMs: number | null;
  readonly #stream: GrpcStream;
  readonly #writer: GrpcWriter;
  readonly #call: CallInput;
  #hasRequest = false;

  constructor(
    method: Method,
    head: CallHead,
    stream: GrpcStream,
    writer: GrpcWriter,
    dispatcher: CallDispatcher,
  ) {
    this.method = method;
    this.token = head.header('token') ?? head.header('authorization') ?? '';
    this.requiresLeader = head.header('hasleader') === 'true';
    this.timeoutMs = head.timeoutMs;
    this.#stream = stream;
    this.#writer = writer;
    this.#call = dispatcher.openCall(this);
  }

  onMessage(bytes: Uint8Array): void {
    const { request: type, streamsRequests } = this.method;
    if (this.#hasRequest && !streamsRequests) return;
    this.#hasRequest = true;
    let request: unknown;
    try {
      request = decodeProtobuf(type, bytes);
    } catch (error) {
      if (!(error instanceof MessageError)) throw error;
      return this.#reject(error);
    }
    this.#call.message(request);
    // Otherwise a client that sends without reading could queue responses without limit.
    if (streamsRequests && !this.hasCapacity()) this.#stream.pause();
  }

  onHalfClose(): void {
    if (this.#hasRequest || this.method.streamsRequests) this.#call.halfClose();
    else this.#reject(missingRequestError);
  }

  onCancel(): void {
    this.#call.cancel();
  }

  onDrain(): void {
    this.#stream.resume();
    this.#call.drain();
  }

  hasCapacity(): boolean {
    if (!this.#writer.isCongested) return this.#stream.hasCapacity;
    this.#writer.blockedStreams.add(this);
    return false;
  }

  send(message: unknown): void {
    const writer = this.#writer;
    if (!writer.admitMessageOrDisconnect()) return;
    try {
      const { response } = this.method;
      this.#stream.send(
        response === methods.watch.response
          ? encodeWatchParts(message as never)
          : encodeProtobuf(response, message as never),
      );
      writer.updateBudget();
    } catch (error) {
      writer.onException(error);
    }
  }

  *sendInSlices(message: unknown): Scan<void> {
    const parts = yield* scanProtobufParts(this.method.response, message);
    if (!this.#writer.admitMessageOrDisconnect()) return;
    this.#stream.send(parts);
    this.#writer.updateBudget();
  }

  end(error: EtcdError | null): void {
    if (this.#writer.blockedStreams.size > 0) this.#writer.blockedStreams.delete(this);
    this.#stream.end(error?.code ?? 0, error?.message);
  }

  #reject(error: EtcdError): void {
    this.end(error);
    this.#call.cancel();
  }
}
