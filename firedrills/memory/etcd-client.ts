import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2';
import {
  decodeProtobuf,
  encodeProtobuf,
  type Init,
  type MessageType,
  methods,
} from '../../src/protocol/etcd/index.ts';
import { type Credentials, readCredentials } from '../support/authority.ts';

type GrpcMethod<Request, Response> = {
  readonly path: string;
  readonly request: MessageType<Request>;
  readonly response: MessageType<Response>;
};

const frameHeaderBytes = 5;

/** A gRPC connection to one node. Calls are not retried, and throw the message of their status. */
export class EtcdClient {
  readonly #session: ClientHttp2Session;

  constructor(endpoint: string, credentials?: Credentials) {
    this.#session =
      credentials === undefined
        ? connect(`http://${endpoint}`)
        : connect(`https://${endpoint}`, readCredentials(credentials));
    // Each call reports the errors of the connection.
    this.#session.on('error', () => {});
  }

  get isClosed(): boolean {
    return this.#session.closed || this.#session.destroyed;
  }

  close(): void {
    this.#session.destroy();
  }

  async call<Request, Response>(
    method: GrpcMethod<Request, Response>,
    request: NoInfer<Init<Request>>,
  ): Promise<Response> {
    const chunks: Buffer[] = [];
    await this.#send(method, request, (chunk) => chunks.push(chunk));
    return decodeProtobuf(method.response, Buffer.concat(chunks).subarray(frameHeaderBytes));
  }

  /** Reads a snapshot as `etcdctl snapshot save` does, and returns the bytes received. */
  async saveSnapshot(): Promise<number> {
    let bytes = 0;
    await this.#send(methods.snapshot, {}, (chunk) => {
      bytes += chunk.length;
    });
    return bytes;
  }

  #send<Request, Response>(
    { path, request: type }: GrpcMethod<Request, Response>,
    request: NoInfer<Init<Request>>,
    onData: (chunk: Buffer) => void,
  ): Promise<void> {
    const message = encodeProtobuf(type, request);
    const header = Buffer.alloc(frameHeaderBytes);
    header.writeUInt32BE(message.length, 1);
    const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
    return new Promise((resolve, reject) => {
      let failure: string | null = `${path} ended without a status`;
      const onHeaders = ({ 'grpc-status': code, 'grpc-message': text }: IncomingHttpHeaders) => {
        if (code !== undefined) failure = code === '0' ? null : decodeURIComponent(`${text}`);
      };
      this.#session
        .request({ ...headers, te: 'trailers' })
        .on('response', onHeaders)
        .on('trailers', onHeaders)
        .on('data', onData)
        .on('error', reject)
        .on('close', () => (failure === null ? resolve() : reject(new Error(failure))))
        .end(Buffer.concat([header, message]));
    });
  }
}
