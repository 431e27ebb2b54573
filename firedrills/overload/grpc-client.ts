import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
} from 'node:http2';
import { encodeProtobuf, type Init, type Method } from '../../src/protocol/etcd/index.ts';
import { type Connection, closedError, dial, host, ignore, type OnResult } from './connection.ts';

export function encodeGrpcMessage<T>(method: Method<string, T>, request: NoInfer<Init<T>>): Buffer {
  const message = Buffer.concat([Buffer.alloc(5), encodeProtobuf(method.request, request)]);
  message.writeUInt32BE(message.length - 5, 1);
  return message;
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
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  const stream = session.request({ ...headers, te: 'trailers' });
  let error: string | null = closedError;
  const onHeaders = ({
    'grpc-status': status,
    'grpc-message': text,
  }: IncomingHttpHeaders): void => {
    if (status !== undefined) error = status === '0' ? null : decodeURIComponent(`${text}`);
  };
  stream.on('response', onHeaders).on('trailers', onHeaders).on('error', ignore);
  return stream.on('end', () => stream.end()).on('close', () => onEnd(error));
}

export async function connectGrpc(
  port: number,
  method: Method,
  message: Buffer,
): Promise<Connection> {
  const session = await openGrpcSession(port);
  const streams: ClientHttp2Stream[] = [];
  let isReading = true;
  return {
    call: (onResult) => {
      if (session.destroyed || session.closed) return onResult(closedError);
      const stream = openGrpcStream(session, method, onResult);
      streams.push(stream);
      if (method.streamsRequests) stream.write(message);
      else stream.end(message);
      if (!isReading) return;
      if (method.streamsResponses) stream.once('data', () => onResult(null));
      stream.resume();
    },
    beginCall: () => void openGrpcStream(session, method, ignore).write(message.subarray(0, -1)),
    stopReading: () => {
      isReading = false;
    },
    cancelCalls: () => {
      for (const stream of streams.splice(0)) stream.close(constants.NGHTTP2_CANCEL);
    },
    close: () => session.destroy(),
  };
}
