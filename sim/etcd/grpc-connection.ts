// The client side of gRPC over a simulated connection, with as much HTTP/2 as the clients need.
import { concatBytes, noBytes, utf8 } from '../../src/base/index.ts';
import type { Socket } from '../../src/io/interfaces/index.ts';
import {
  decodeProtobuf,
  type EtcdError,
  encodeProtobuf,
  grpcCodes,
  type Init,
  type Method,
  type MethodName,
  methods,
  type RequestOf,
  type ResponseOf,
} from '../../src/protocol/etcd/index.ts';
import {
  encodeField,
  frameFlags,
  frameTypes,
  HpackDecoder,
  http2Errors,
} from '../../src/protocol/http2/index.ts';
import { Violation } from '../witness.ts';

export type CallEvents<Name extends MethodName> = {
  readonly onMessage: (response: ResponseOf<Name>) => void;
  /** Called once, with the call's status, or with `null` if the call ended without one. */
  readonly onEnded: (status: EtcdError | null) => void;
};

export type ClientCall<Name extends MethodName> = {
  readonly send: (request: Init<RequestOf<Name>>, isLast?: boolean) => void;
};

export type CallMetadata = { readonly requiresLeader: boolean; readonly timeoutMs?: number };

/** The status of a call that the server has refused, or has excluded in a GOAWAY. */
export const unprocessedStatus: EtcdError = {
  code: grpcCodes.unavailable,
  message: 'the server has not processed the stream',
};

const statusByResetCode = new Map<number, EtcdError>([
  [http2Errors.refusedStream, unprocessedStatus],
  [
    http2Errors.cancel,
    { code: grpcCodes.canceled, message: 'the server has cancelled the stream' },
  ],
]);

type OpenCall = {
  readonly method: Method;
  readonly events: CallEvents<never>;
  unparsedBytes: Uint8Array;
};

const preface = utf8('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const initialWindowSetting = 4;
const frameHeaderBytes = 9;
const prefixBytes = 5;

const uint32 = (n: number): Uint8Array => Uint8Array.of(n >>> 24, n >>> 16, n >>> 8, n);
const readUint32 = ({ buffer, byteOffset }: Uint8Array, at: number): number =>
  new DataView(buffer).getUint32(byteOffset + at);

const encodeFrame = (type: number, flags: number, id: number, payload: Uint8Array): Uint8Array =>
  concatBytes([uint32(payload.length * 256 + type), Uint8Array.of(flags), uint32(id), payload]);

/** Ignores the server's windows, which the few small requests of a run never fill. */
export class GrpcClientConnection {
  /** False once the connection has closed or the server has sent GOAWAY. */
  isUsable = true;
  readonly #socket: Socket;
  readonly #hpack = new HpackDecoder();
  readonly #calls = new Map<number, OpenCall>();
  #unparsedBytes: Uint8Array = noBytes;
  #nextStreamId = 1;

  /** @param windowBytes  the window of each stream. A small one makes the server wait mid-message. */
  constructor(socket: Socket, windowBytes: number) {
    this.#socket = socket;
    socket.onMessage((bytes) => this.#receive(bytes));
    socket.onClose(() => this.#endAllCalls());
    const settings = concatBytes([Uint8Array.of(0, initialWindowSetting), uint32(windowBytes)]);
    socket.send(concatBytes([preface, encodeFrame(frameTypes.settings, 0, 0, settings)]));
  }

  openCall<Name extends MethodName>(
    name: Name,
    { requiresLeader, timeoutMs }: CallMetadata,
    events: CallEvents<Name>,
  ): ClientCall<Name> {
    const method: Method = methods[name];
    const id = this.#nextStreamId;
    this.#nextStreamId += 2;
    this.#calls.set(id, { method, events, unparsedBytes: noBytes });
    const fields = Object.entries({
      ...{ ':method': 'POST', ':scheme': 'http', ':path': method.path },
      ...{ 'content-type': 'application/grpc', ...(requiresLeader && { hasleader: 'true' }) },
      ...(timeoutMs !== undefined && { 'grpc-timeout': `${Math.round(timeoutMs * 1000)}u` }),
    });
    const block = concatBytes(fields.map(([field, value]) => encodeField(field, value)));
    let head = encodeFrame(frameTypes.headers, frameFlags.endHeaders, id, block);
    return {
      send: (request, isLast = false) => {
        if (!this.#calls.has(id)) return;
        const message = encodeProtobuf(method.request, request as never, prefixBytes);
        message.set([0, ...uint32(message.length - prefixBytes)]);
        const data = encodeFrame(frameTypes.data, isLast ? frameFlags.endStream : 0, id, message);
        this.#socket.send(concatBytes([head, data]));
        head = noBytes;
      },
    };
  }

  close(): void {
    this.#socket.close();
    this.#endAllCalls();
  }

  #receive(chunk: Uint8Array): void {
    let bytes = concatBytes([this.#unparsedBytes, chunk]);
    while (bytes.length >= frameHeaderBytes) {
      const end = frameHeaderBytes + (readUint32(bytes, 0) >>> 8);
      if (bytes.length < end) break;
      this.#onFrame(
        bytes[3],
        bytes[4],
        readUint32(bytes, 5),
        bytes.subarray(frameHeaderBytes, end),
      );
      bytes = bytes.subarray(end);
    }
    this.#unparsedBytes = bytes;
  }

  #onFrame(type = 0, flags = 0, id: number, payload: Uint8Array): void {
    switch (type) {
      case frameTypes.data:
        return this.#onData(id, payload);
      case frameTypes.headers:
        return this.#onHeaders(id, payload);
      case frameTypes.reset:
        return this.#endCall(id, statusByResetCode.get(readUint32(payload, 0)) ?? null);
      case frameTypes.settings:
      case frameTypes.ping: {
        const echo = type === frameTypes.ping ? payload : noBytes;
        if (flags !== frameFlags.ack) this.#socket.send(encodeFrame(type, frameFlags.ack, 0, echo));
        return;
      }
      case frameTypes.goAway:
        this.isUsable = false;
        for (const open of this.#calls.keys())
          if (open > readUint32(payload, 0)) this.#endCall(open, unprocessedStatus);
        if (readUint32(payload, 4) === 0) return;
        throw new Violation(
          'etcdWire',
          `a valid client got HTTP/2 error ${readUint32(payload, 4)}`,
        );
    }
  }

  #onData(id: number, payload: Uint8Array): void {
    if (payload.length === 0) return;
    const update = (to: number) =>
      encodeFrame(frameTypes.windowUpdate, 0, to, uint32(payload.length));
    this.#socket.send(concatBytes([update(0), update(id)]));
    const call = this.#calls.get(id);
    if (call === undefined) return;
    call.unparsedBytes = concatBytes([call.unparsedBytes, payload]);
    while (call.unparsedBytes.length >= prefixBytes && this.#calls.has(id)) {
      const end = prefixBytes + readUint32(call.unparsedBytes, 1);
      if (call.unparsedBytes.length < end) break;
      const message = call.unparsedBytes.subarray(prefixBytes, end);
      call.unparsedBytes = call.unparsedBytes.subarray(end);
      call.events.onMessage(decodeProtobuf(call.method.response, message) as never);
    }
  }

  #onHeaders(id: number, block: Uint8Array): void {
    const fields = this.#hpack.decode(block, 0, block.length) ?? [];
    const find = (name: string) => fields.find((field) => field.name === name)?.value;
    const code = find('grpc-status');
    if (code === undefined) return;
    this.#endCall(id, {
      code: Number(code),
      message: decodeURIComponent(find('grpc-message') ?? ''),
    });
  }

  #endCall(id: number, status: EtcdError | null): void {
    const call = this.#calls.get(id);
    this.#calls.delete(id);
    call?.events.onEnded(status);
  }

  #endAllCalls(): void {
    this.isUsable = false;
    for (const id of this.#calls.keys()) this.#endCall(id, null);
  }
}
