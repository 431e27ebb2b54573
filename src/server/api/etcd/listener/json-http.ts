// How the JSON gateway carries gRPC's metadata and status in any version of HTTP.
import { type HttpRequestHead, sendText, type TextResponse } from '../../../../io/system/index.ts';
import { type EtcdError, encodeJsonError, toHttpStatus } from '../../../../protocol/etcd/index.ts';
import { parseTimeoutMs } from '../../../../protocol/http2/index.ts';
import type { MessageStream } from '../index.ts';

export const readCallMetadata = ({
  headers,
}: HttpRequestHead): Pick<MessageStream, 'token' | 'requiresLeader' | 'timeoutMs'> => ({
  token: headers['grpc-metadata-token']?.toString() ?? headers.authorization ?? '',
  requiresLeader: headers['grpc-metadata-hasleader'] === 'true',
  timeoutMs: parseTimeoutMs(headers['grpc-timeout']?.toString() ?? ''),
});

export function sendJsonError(
  response: TextResponse,
  error: EtcdError,
  status = toHttpStatus(error),
): void {
  sendText(response, status, encodeJsonError(error), 'application/json');
}
