// Starts real nodes that serve the etcd API, and calls them with a small gRPC client on `node:http2`.
// Messages have the types of `protocol/etcd`: keys are strings, and values are bytes.
import { readFileSync } from 'node:fs';
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect as connectHttp2,
  constants,
  type IncomingHttpHeaders,
} from 'node:http2';
import { type Client, connect } from '../../../../src/client/connect/index.ts';
import {
  decodeProtobuf,
  encodeProtobuf,
  type Init,
  type Method,
  type MethodName,
  methods,
  type RequestOf,
  type ResponseOf,
} from '../../../../src/protocol/etcd/index.ts';
import {
  allocateInitialMembers,
  type Daemon,
  type DaemonOptions,
  startDaemon,
} from '../../../../src/server/daemon/index.ts';
import type { StartNodeOptions } from '../../../../src/server/embed/index.ts';
import { resolveNodeConfig } from '../../../../src/server/embed/options.ts';
import { expectNoBlockingReads } from '../../../support/blocking-reads.ts';
import { until } from '../../../support/until.ts';

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
export const text = (value: Uint8Array | undefined): string => new TextDecoder().decode(value);

export class GrpcError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

/** Adds gRPC's length prefix to a message. */
export function frame(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** One call. Its responses queue up in `responses`, until `next` takes them. */
export class GrpcStream<Name extends MethodName> {
  readonly raw: ClientHttp2Stream;
  readonly responses: ResponseOf<Name>[] = [];
  /** Resolves when the call has ended: with `null` for status 0, otherwise with the error. */
  readonly ended: Promise<GrpcError | null>;
  readonly #method: Method;
  #isEnded = false;
  #wake = () => {};

  constructor(session: ClientHttp2Session, name: Name, headers: Record<string, string>) {
    const method: Method = methods[name];
    this.#method = method;
    const head = { ':method': 'POST', ':path': method.path, 'content-type': 'application/grpc' };
    this.raw = session.request({ ...head, te: 'trailers', ...headers });
    let status: GrpcError | null = new GrpcError(-1, 'the stream closed without a status');
    const onHeaders = ({ 'grpc-status': code, 'grpc-message': message }: IncomingHttpHeaders) => {
      if (code === undefined) return;
      status = code === '0' ? null : new GrpcError(Number(code), decodeURIComponent(`${message}`));
    };
    let rest = Buffer.alloc(0);
    this.raw.on('response', onHeaders).on('trailers', onHeaders);
    this.raw.on('error', () => {});
    const chunks: Buffer[] = [];
    let chunkBytes = 0;
    this.raw.on('data', (chunk: Buffer) => {
      chunks.push(chunk);
      chunkBytes += chunk.length;
      // Joining every chunk of a large message would take quadratic time.
      if (rest.length >= 5 && rest.length + chunkBytes < 5 + rest.readUInt32BE(1)) return;
      rest = Buffer.concat([rest, ...chunks.splice(0)]);
      chunkBytes = 0;
      while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
        const end = 5 + rest.readUInt32BE(1);
        this.responses.push(decodeProtobuf(method.response, rest.subarray(5, end)) as never);
        rest = rest.subarray(end);
      }
      this.#wake();
    });
    this.ended = new Promise((resolve) => {
      const end = () => {
        this.#isEnded = true;
        this.raw.close();
        resolve(status);
        this.#wake();
      };
      this.raw.once('end', end).once('close', end);
    });
  }

  send(request: Init<RequestOf<Name>>): this {
    this.raw.write(frame(encodeProtobuf(this.#method.request, request as never)));
    return this;
  }

  halfClose(): this {
    this.raw.end();
    return this;
  }

  cancel(): void {
    this.raw.close(constants.NGHTTP2_CANCEL);
  }

  /** Returns the next response. @throws GrpcError if the call ends first. */
  async next(): Promise<ResponseOf<Name>> {
    while (this.responses.length === 0) {
      if (this.#isEnded) throw (await this.ended) ?? new GrpcError(0, 'the call has ended');
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.responses.shift() as ResponseOf<Name>;
  }
}

export type ClientTls = { caFile: string; certFile?: string; keyFile?: string };

/** One gRPC connection. It works with a real etcd too. */
export class GrpcClient {
  readonly session: ClientHttp2Session;
  /** Sent with every call, for example `token` or `hasleader`. */
  readonly headers: Record<string, string> = {};

  constructor(address: string, tls?: ClientTls) {
    const read = (file?: string) => (file === undefined ? undefined : readFileSync(file));
    this.session = connectHttp2(`${tls ? 'https' : 'http'}://${address}`, {
      maxSessionMemory: 1000,
      ...(tls && { ca: read(tls.caFile), cert: read(tls.certFile), key: read(tls.keyFile) }),
    });
    this.session.on('error', () => {});
  }

  stream<Name extends MethodName>(
    name: Name,
    headers: Record<string, string> = {},
  ): GrpcStream<Name> {
    return new GrpcStream(this.session, name, { ...this.headers, ...headers });
  }

  /** Makes a unary call. @throws GrpcError */
  call<Name extends MethodName>(
    name: Name,
    request: Init<RequestOf<Name>> = {} as never,
    headers: Record<string, string> = {},
  ): Promise<ResponseOf<Name>> {
    return this.stream(name, headers).send(request).halfClose().next();
  }

  put(key: string, value: string, lease = 0n) {
    return this.call('put', { key, value: bytes(value), lease });
  }

  /** Returns the value of a key, or `null`. */
  async get(key: string): Promise<string | null> {
    const [found] = (await this.call('range', { key })).kvs;
    return found === undefined ? null : text(found.value);
  }

  /** Authenticates, and sends the token with all later calls. */
  async logIn(name: string, password: string): Promise<this> {
    const { token } = await this.call('authenticate', { name, password });
    Object.assign(this.headers, { token });
    return this;
  }

  close(): void {
    this.session.destroy();
  }
}

/** A node in this process. `stop` also closes the clients that it created. */
export class EtcdNode {
  readonly daemon: Daemon;
  /** The host:port of the etcd API. */
  readonly address: string;
  /** The lines of the node's log. */
  readonly log: readonly string[];
  readonly #options: StartNodeOptions;
  readonly #clients: (GrpcClient | Client)[] = [];

  private constructor(daemon: Daemon, options: StartNodeOptions, log: readonly string[]) {
    this.daemon = daemon;
    this.address = daemon.etcdAddress ?? '';
    this.log = log;
    this.#options = options;
  }

  /** Takes the options of `startNode`, and resolves once the node serves etcd calls. */
  static async start(
    options: StartNodeOptions = {},
    overrides: Partial<DaemonOptions> = {},
  ): Promise<EtcdNode> {
    const log: string[] = [];
    const daemon = await startDaemon({
      ...resolveNodeConfig({ etcd: '127.0.0.1:0', ...options }),
      version: '0.3.0',
      writeLog: (line) => log.push(line.toString()) && line.length,
      ...overrides,
    });
    const node = new EtcdNode(daemon, options, log);
    const client = node.grpc();
    const isServing = () =>
      client.call('status').then(
        () => true,
        () => false,
      );
    await until(isServing, 'the node to serve etcd calls');
    client.close();
    return node;
  }

  /** Connects a gRPC client. With TLS, it presents the node's own certificate by default. */
  grpc(tls = this.#options.tls as ClientTls | undefined): GrpcClient {
    const client = new GrpcClient(this.address, tls);
    this.#clients.push(client);
    return client;
  }

  /** Connects the native client, as an operator by default. */
  async native(secret = this.#options.secret ?? ''): Promise<Client> {
    const { clientsCertified: _, ...files } = this.#options.tls ?? {};
    const tls = this.#options.tls === undefined ? false : files;
    const client = await connect({
      addresses: [this.daemon.address],
      onlyThese: true,
      secret,
      tls,
    });
    this.#clients.push(client);
    return client;
  }

  /** Sends a request to the JSON gateway of a node without TLS. */
  post(path: string, body: object | string = {}, headers: Record<string, string> = {}) {
    const json = typeof body === 'string' ? body : JSON.stringify(body);
    return fetch(`http://${this.address}${path}`, { method: 'POST', body: json, headers });
  }

  async stop(withAll = false): Promise<void> {
    await Promise.all(this.#clients.splice(0).map((client) => client.close()));
    await this.daemon.stop(withAll);
    expectNoBlockingReads();
  }
}

/** Starts `count` voters in memory, and resolves once all have published their etcd URLs. */
export async function startEtcdCluster(count = 3, options: StartNodeOptions = {}) {
  const members = await allocateInitialMembers(count);
  const nodes = (await Promise.all(
    members.map(({ listen, ...member }) => EtcdNode.start({ ...options, listen }, member)),
  )) as [EtcdNode, EtcdNode, EtcdNode, ...EtcdNode[]];
  for (const node of nodes) {
    const client = node.grpc();
    await until(async () => (await client.call('memberList')).members.length === count);
    client.close();
  }
  return {
    nodes,
    stop: async () => void (await Promise.all(nodes.map((node) => node.stop(true)))),
  };
}
