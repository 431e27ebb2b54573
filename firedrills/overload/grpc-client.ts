import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2';
import { encodeProtobuf, type Init, type Method } from '../../src/protocol/etcd/index.ts';
import { frame, openCall } from '../support/etcd/grpc-client.ts';
import {
  type Call,
  type Connection,
  closedError,
  dial,
  host,
  ignore,
  type OnResult,
} from './connection.ts';

export function encodeGrpcMessage<T>(method: Method<string, T>, request: NoInfer<Init<T>>): Buffer {
  return frame(encodeProtobuf(method.request, request));
}

export async function openGrpcSession(port: number): Promise<ClientHttp2Session> {
  const socket = await dial(port);
  const options = { createConnection: () => socket, maxSessionMemory: 4096 };
  return new Promise((resolve, reject) => {
    const session = connect(`http://${host}:${port}`, options).on('error', reject);
    session.once('remoteSettings', () => {
      session.setLocalWindowSize(2 ** 30);
      resolve(session);
    });
  });
}

/** Opens a call. `onEnd` receives its status when it has closed. */
export function openGrpcStream(
  session: ClientHttp2Session,
  { path }: Pick<Method, 'path'>,
  onEnd: OnResult,
): ClientHttp2Stream {
  let error: string | null = closedError;
  const stream = openCall(session, path, ({ code, message }) => {
    error = code === 0 ? null : message;
  }).on('error', ignore);
  return stream.on('end', () => stream.end()).on('close', () => onEnd(error));
}

/** Opens a request other than gRPC. The paths of the JSON gateway take POST, and all others GET. */
export const openPlainStream: typeof openGrpcStream = (session, { path }, onEnd) => {
  const headers = { ':method': path.startsWith('/v3') ? 'POST' : 'GET', ':path': path };
  const stream = session.request(headers, { endStream: false });
  let error: string | null = closedError;
  stream.on('error', ignore).on('response', ({ ':status': status }) => {
    error = status === 200 ? null : `${status}`;
    if (error !== null) stream.prependOnceListener('data', (body) => onEnd(`${status} ${body}`));
  });
  return stream
    .on('end', () => stream.end())
    .on('close', () => onEnd(stream.rstCode ? closedError : error));
};

export function http2Get(path: string): Call {
  const target = { path, streamsRequests: false, streamsResponses: false };
  const connect: Call['connect'] = (ports) =>
    connectHttp2(ports.etcd, target, Buffer.alloc(0), openPlainStream);
  return { name: `h2 GET ${path}`, isMultiplexed: true, connect };
}

export async function connectHttp2(
  port: number,
  method: Pick<Method, 'path' | 'streamsRequests' | 'streamsResponses'>,
  message: Buffer,
  openStream = openGrpcStream,
): Promise<Connection> {
  const session = await openGrpcSession(port);
  const streams: ClientHttp2Stream[] = [];
  let isReading = true;
  return {
    call: (onResult) => {
      if (session.destroyed || session.closed) return onResult(closedError);
      const stream = openStream(session, method, onResult);
      streams.push(stream);
      if (method.streamsRequests) stream.write(message);
      else stream.end(message);
      if (!isReading) return;
      if (method.streamsResponses) stream.once('data', () => onResult(null));
      stream.resume();
    },
    beginCall: () => void openStream(session, method, ignore).write(message.subarray(0, -1)),
    stopReading: () => {
      isReading = false;
    },
    cancelCalls: () => {
      for (const stream of streams.splice(0)) stream.close(constants.NGHTTP2_CANCEL);
    },
    close: () => session.destroy(),
  };
}
