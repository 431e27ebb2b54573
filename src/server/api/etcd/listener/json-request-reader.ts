import type { IncomingMessage } from 'node:http';
import { limits, noBytes } from '../../../../base/index.ts';
import {
  decodeJson,
  type EtcdError,
  etcdErrors,
  grpcCodes,
  JsonSplitter,
  MessageError,
  type Method,
} from '../../../../protocol/etcd/index.ts';
import {
  getRequestMemory,
  receiveBody,
  runInTurn,
  type SocketMemory,
  waitForTurn,
} from '../../http/index.ts';
import type { Server } from '../../rpc/index.ts';
import type { CallInput } from '../index.ts';

export type JsonRequestReaderDeps = {
  readonly request: IncomingMessage;
  readonly method: Method;
  /** Applies to unary calls. The requests of streams contain no values. */
  readonly messageBytesMax: number;
  readonly call: CallInput;
  readonly scheduler: Server['scheduler'];
  readonly runGuarded: (task: () => void) => void;
  readonly onInvalid: (error: EtcdError) => void;
};

const truncated: EtcdError = {
  code: grpcCodes.invalidArgument,
  message: 'the request body ends inside a JSON object',
};

/** A stream is split in pieces of this size, because one chunk can contain thousands of messages. */
const pieceBytes = 256;

/** Passes the messages of a request's body to its call, as fast as the call admits them. */
export class JsonRequestReader {
  readonly #deps: JsonRequestReaderDeps;
  readonly #memory: SocketMemory;
  readonly #splitter = new JsonSplitter();
  readonly #stopReceiving: () => void;
  #unsplitBytes: Uint8Array = noBytes;
  #messages: Uint8Array[] = [];
  #isBodyComplete = false;
  /** True while a step runs, or waits for memory or for its turn. */
  #isBusy = false;
  #isPausedByCall = false;
  #isStopped = false;

  constructor(deps: JsonRequestReaderDeps) {
    this.#deps = deps;
    this.#memory = getRequestMemory(deps.request);
    this.#stopReceiving = deps.method.streamsRequests ? this.#receiveStream() : this.#receiveOne();
  }

  setPaused(isPaused: boolean): void {
    this.#isPausedByCall = isPaused;
    this.#advanceIfIdle();
  }

  stop(): void {
    this.#isStopped = true;
    this.#stopReceiving();
    this.#unsplitBytes = noBytes;
    this.#messages = [];
  }

  #receiveOne(): () => void {
    return receiveBody(this.#deps.request, this.#deps.messageBytesMax, (body) => {
      if (body === null) return this.#deps.onInvalid(etcdErrors.requestTooLarge);
      this.#messages.push(body);
      this.#onBodyEnd();
    });
  }

  #receiveStream(): () => void {
    const { request } = this.#deps;
    const onData = (chunk: Buffer): void => {
      request.pause();
      this.#unsplitBytes = chunk;
      this.#advanceIfIdle();
    };
    request.on('data', onData).on('end', () => this.#onBodyEnd());
    return () => void request.off('data', onData);
  }

  #onBodyEnd(): void {
    this.#isBodyComplete = true;
    this.#advanceIfIdle();
  }

  #advanceIfIdle(): void {
    if (!this.#isBusy) this.#advance();
  }

  readonly #advance = (): void => this.#runGuarded(() => this.#step());

  #step(): void {
    const { call, onInvalid, request } = this.#deps;
    this.#isBusy = !this.#isPausedByCall;
    if (this.#isPausedByCall || !this.#splitUntilMessage()) return;
    const [message] = this.#messages;
    if (message !== undefined) return this.#admit(message.length);
    this.#isBusy = false;
    if (!this.#isBodyComplete) return void request.resume();
    if (this.#splitter.pendingBytes > 0) return onInvalid(truncated);
    this.stop();
    call.halfClose();
  }

  /** Returns false if the rest of a large message has to wait for memory. */
  #splitUntilMessage(): boolean {
    while (this.#messages.length === 0 && this.#unsplitBytes.length > 0) {
      const bytes = this.#unsplitBytes;
      this.#unsplitBytes = bytes.length > pieceBytes ? bytes.subarray(pieceBytes) : noBytes;
      this.#messages = this.#splitter.pushAndTakeObjects(bytes.subarray(0, pieceBytes));
    }
    return (
      this.#messages.length > 0 ||
      this.#memory.tryReserveArrivingBody(
        this.#splitter.pendingBytes,
        limits.etcdJsonBytesMax,
        this.#advance,
      )
    );
  }

  #admit(bytes: number): void {
    const { call, scheduler } = this.#deps;
    const onAdmitted = (): void =>
      runInTurn(scheduler, bytes, () => this.#runGuarded(() => this.#deliver()));
    this.#memory.chargeArrivedBody(bytes);
    if (call.admit(bytes, onAdmitted)) onAdmitted();
  }

  #deliver(): void {
    const { call, method, request, scheduler } = this.#deps;
    this.#memory.releaseBody();
    // A watch or a lock may wait indefinitely. Node restores the idle timeout after the response.
    request.socket.setTimeout(0);
    call.message(decodeJson(method.request, this.#messages.shift() ?? noBytes));
    if (this.#messages.length === 0 && this.#unsplitBytes.length > 0)
      waitForTurn(scheduler, this.#advance);
    else this.#advance();
  }

  #runGuarded(task: () => void): void {
    const { onInvalid, request, runGuarded } = this.#deps;
    if (this.#isStopped || request.socket.destroyed) return;
    runGuarded(() => {
      try {
        task();
      } catch (error) {
        if (!(error instanceof MessageError)) throw error;
        onInvalid(error);
      }
    });
  }
}
