import type { Socket } from 'node:net';
import { type HttpRequestHead, sendText } from '../../../../io/system/index.ts';
import type { EtcdError } from '../../../../protocol/etcd/index.ts';
import type { CallHead, HttpStream, StreamHandler } from '../../../../protocol/http2/index.ts';
import { parseTarget } from '../../http/index.ts';
import type { Http2StreamDeps } from '../grpc/index.ts';
import { Http2JsonStream } from './http2-json-stream.ts';
import { Http2Response } from './http2-response.ts';
import { isGatewayPath, type JsonGateway } from './json-gateway.ts';
import { readCallMetadata, sendJsonError } from './json-http.ts';
import type { TextHandler } from './probes.ts';

export type Http2Routes = {
  readonly gateway: JsonGateway;
  readonly monitoringHandlers: ReadonlyMap<string, TextHandler>;
};

const usedHeaders = [
  'authorization',
  'content-encoding',
  'grpc-metadata-hasleader',
  'grpc-metadata-token',
  'grpc-timeout',
  'origin',
  'user-agent',
];

function toRequestHead(head: CallHead, socket: Socket): HttpRequestHead {
  const headers: HttpRequestHead['headers'] = {
    host: head.header(':authority') ?? head.header('host') ?? '',
  };
  for (const name of usedHeaders) headers[name] = head.header(name) ?? undefined;
  return { headers, method: head.header(':method') ?? '', socket, url: head.path };
}

/** Returns the handler of a connection's requests other than gRPC. A `refusal` affects only the gateway. */
export const createHttp2Router =
  ({ gateway, monitoringHandlers }: Http2Routes, socket: Socket, refusal: EtcdError | null) =>
  (stream: HttpStream, head: CallHead, deps: Http2StreamDeps): StreamHandler => {
    const request = toRequestHead(head, socket);
    const response = new Http2Response(stream, deps, request.method);
    const { path } = parseTarget(request);
    const handler = monitoringHandlers.get(path);
    if (handler !== undefined) handler(request, response);
    else if (!isGatewayPath(path)) sendText(response, 404, '');
    else if (refusal !== null) sendJsonError(response, refusal);
    else {
      const method = gateway.findMethodOrRespond(request, response);
      if (method === undefined) return response;
      const { token, requiresLeader, timeoutMs } = readCallMetadata(request);
      return new Http2JsonStream(method, stream, deps, response.headers).openCall(
        token,
        requiresLeader,
        timeoutMs,
      );
    }
    return response;
  };
