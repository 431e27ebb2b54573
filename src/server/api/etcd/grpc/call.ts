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
import type { CallInput, CallTransport, EtcdConnection } from '../index.ts';
import type { Output } from './output.ts';

const noRequest: EtcdError = {
  code: grpcCodes.internal,
  message: 'the call ended without a request message',
};

/** Translates between one HTTP/2 stream and its call. */
export class GrpcCall implements StreamHandler, CallTransport {
  readonly method: Method;
  readonly token: string;
  readonly requiresLeader: boolean;
  readonly timeoutMs: number | null;
  readonly #stream: GrpcStream;
  readonly #output: Output;
  readonly #input: CallInput;
  #hasRequest = false;

  constructor(
    method: Method,
    head: CallHead,
    stream: GrpcStream,
    output: Output,
    connection: EtcdConnection,
  ) {
    this.method = method;
    this.token = head.header('token') ?? head.header('authorization') ?? '';
    this.requiresLeader = head.header('hasleader') === 'true';
    this.timeoutMs = head.timeoutMs;
    this.#stream = stream;
    this.#output = output;
    this.#input = connection.open(this);
  }

  message(bytes: Uint8Array): void {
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
    this.#input.message(request);
    // Otherwise a client that sends without reading could queue responses without limit.
    if (streamsRequests && !this.hasCapacity()) this.#stream.pause();
  }

  halfClose(): void {
    if (this.#hasRequest || this.method.streamsRequests) this.#input.halfClose();
    else this.#reject(noRequest);
  }

  cancel(): void {
    this.#input.cancel();
  }

  drain(): void {
    this.#stream.resume();
    this.#input.drain();
  }

  hasCapacity(): boolean {
    if (!this.#output.isCongested) return this.#stream.hasCapacity;
    this.#output.starved.add(this);
    return false;
  }

  send(message: unknown): void {
    const output = this.#output;
    if (!output.admit()) return;
    try {
      const { response } = this.method;
      this.#stream.send(
        response === methods.watch.response
          ? encodeWatchParts(message as never)
          : encodeProtobuf(response, message as never),
      );
      output.count();
    } catch (error) {
      output.threw(error);
    }
  }

  *sendInSlices(message: unknown): Scan<void> {
    const parts = yield* scanProtobufParts(this.method.response, message);
    if (!this.#output.admit()) return;
    this.#stream.send(parts);
    this.#output.count();
  }

  end(error: EtcdError | null): void {
    if (this.#output.starved.size > 0) this.#output.starved.delete(this);
    this.#stream.end(error?.code ?? 0, error?.message);
  }

  #reject(error: EtcdError): void {
    this.end(error);
    this.#input.cancel();
  }
}
