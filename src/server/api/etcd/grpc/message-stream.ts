import type { Scan } from '../../../../core/tree/index.ts';
import {
  decodeProtobuf,
  type EtcdError,
  encodeProtobuf,
  encodeWatchParts,
  etcdErrors,
  grpcCodes,
  MessageError,
  type Method,
  methods,
  type ResponsePart,
  splitProtobuf,
} from '../../../../protocol/etcd/index.ts';
import type { CallHead, GrpcStream, StreamHandler } from '../../../../protocol/http2/index.ts';
import type { CallDispatcher, CallInput, MessageStream } from '../index.ts';
import type { ConnectionMemory } from './connection-memory.ts';

export type GrpcMessageStreamDeps = {
  readonly dispatcher: CallDispatcher;
  readonly memory: ConnectionMemory;
  /** Closes the connection. */
  readonly onException: (error: unknown) => void;
};

const missingRequestError: EtcdError = {
  code: grpcCodes.internal,
  message: 'the call ended without a request message',
};

/** Opens the call of one HTTP/2 stream, decodes its requests and encodes its responses. */
export class GrpcMessageStream implements StreamHandler, MessageStream {
  readonly method: Method;
  token: string;
  readonly requiresLeader: boolean;
  readonly timeoutMs: number | null;
  readonly #stream: GrpcStream;
  readonly #deps: GrpcMessageStreamDeps;
  readonly #call: CallInput;
  #hasRequest = false;
  /** The length of a split response, until its first part. An error before that leaves no stub. */
  #unannouncedLength: number | null = null;

  constructor(method: Method, head: CallHead, stream: GrpcStream, deps: GrpcMessageStreamDeps) {
    this.method = method;
    this.token = head.header('token') ?? head.header('authorization') ?? '';
    this.requiresLeader = head.header('hasleader') === 'true';
    this.timeoutMs = head.timeoutMs;
    this.#stream = stream;
    this.#deps = deps;
    this.#call = deps.dispatcher.openCall(this);
    // A token can be far larger than the rest of a stream.
    this.token = '';
  }

  get needsMessage(): boolean {
    return !this.#hasRequest && !this.method.streamsRequests;
  }

  admitMessage(length: number): boolean {
    if (this.#hasRequest && !this.method.streamsRequests) return false;
    return this.#call.admit(length, () => this.#resume());
  }

  onInputBuffered(): void {
    // After the second error, clients reopen a stream, and do not assume that a call had no effect.
    const error = this.needsMessage ? etcdErrors.tooManyRequests : etcdErrors.timedOut;
    if (this.#deps.memory.isInputOverdrawn) this.#reject(error);
  }

  onMessage(bytes: Uint8Array): void {
    this.#hasRequest = true;
    let request: unknown;
    try {
      request = decodeProtobuf(this.method.request, bytes);
    } catch (error) {
      if (!(error instanceof MessageError)) throw error;
      return this.#reject(error);
    }
    this.#call.message(request);
  }

  onHalfClose(): void {
    if (this.#hasRequest || this.method.streamsRequests) this.#call.halfClose();
    else this.#reject(missingRequestError);
  }

  onCancel(): void {
    this.#call.cancel();
  }

  onDrain(): void {
    this.#call.drain();
  }

  hasCapacity(): boolean {
    return this.#stream.hasCapacity;
  }

  setRequestsPaused(isPaused: boolean): void {
    if (isPaused) this.#stream.pause();
    else this.#resume();
  }

  send(message: unknown): void {
    try {
      const { response } = this.method;
      this.#stream.send(
        response === methods.watch.response
          ? encodeWatchParts(message as never)
          : encodeProtobuf(response, message as never),
      );
      this.#deps.memory.updateOutput();
    } catch (error) {
      this.#deps.onException(error);
    }
  }

  *splitResponse(message: unknown): Scan<Iterable<ResponsePart>> {
    const { length, parts } = yield* splitProtobuf(this.method.response, message);
    this.#unannouncedLength = length;
    return parts;
  }

  sendPart(bytes: Uint8Array): void {
    if (this.#unannouncedLength !== null) this.#stream.beginMessage(this.#unannouncedLength);
    this.#unannouncedLength = null;
    this.#stream.sendPart(bytes);
    this.#deps.memory.updateOutput();
  }

  end(error: EtcdError | null): void {
    this.#stream.end(error?.code ?? 0, error?.message);
  }

  #resume(): void {
    try {
      this.#stream.resume();
      this.#deps.memory.update();
    } catch (error) {
      this.#deps.onException(error);
    }
  }

  #reject(error: EtcdError): void {
    this.end(error);
    this.#call.cancel();
  }
}
