import { must } from '../../base/index.ts';
import type { TlsTexts } from '../../io/interfaces/index.ts';
import {
  grpcCodes,
  type Init,
  type MethodName,
  type RequestOf,
  type ResponseOf,
} from '../../protocol/etcd/index.ts';
import { GrpcError, MirrorError } from './errors.ts';
import { GrpcConnection } from './grpc.ts';

export type EtcdAccess = {
  /** `http` or `https` origins. */
  readonly urls: readonly string[];
  /** Called for each connection, so that renewed certificates apply. */
  readonly loadTls: (() => TlsTexts) | null;
  readonly user: { readonly name: string; readonly password: string } | null;
};

/** Longer than etcd's own request timeout, so that its error arrives first. */
const silenceMs = 10_000;
const connectMs = 3000;
const anyKey = { key: '\0', countOnly: true };

/** Calls one cluster through one of its endpoints, and moves to the next after a failure. */
export class EtcdClient {
  readonly access: EtcdAccess;
  /** That of the first endpoint that responded. */
  clusterId: bigint | null = null;
  #connecting: Promise<GrpcConnection> | null = null;
  #connection: GrpcConnection | null = null;
  #nextUrlIndex = 0;
  #isClosed = false;

  constructor(access: EtcdAccess) {
    this.access = access;
  }

  /** Returns a connection to a member that had applied every earlier write when it was opened. */
  connect(): Promise<GrpcConnection> {
    this.#connecting ??= this.#open().catch((error: unknown) => {
      this.#connecting = null;
      throw error;
    });
    return this.#connecting;
  }

  /** Repeats a call only if its token has expired. @throws GrpcError */
  async call<Name extends MethodName>(
    name: Name,
    request: Init<RequestOf<Name>> = {} as Init<RequestOf<Name>>,
  ): Promise<ResponseOf<Name>> {
    const connection = await this.connect();
    try {
      return await connection.call(name, request, silenceMs).catch(async (error: GrpcError) => {
        if (
          !/invalid auth token|revision of auth store is old|user name is empty/.test(error.message)
        )
          throw error;
        await this.#logIn(connection);
        return await connection.call(name, request, silenceMs);
      });
    } catch (error) {
      const isUnusable = error instanceof GrpcError && error.isUnavailable;
      if (isUnusable && connection === this.#connection) this.disconnect();
      throw error;
    }
  }

  /** Returns the current revision, with a linearizable read. */
  async readRevision(): Promise<number> {
    return (await this.call('range', anyKey)).header?.revision ?? 0;
  }

  /** Makes the next call use the next endpoint. */
  disconnect(): void {
    if (this.#connection === null) return;
    this.#connection.close();
    [this.#connection, this.#connecting] = [null, null];
  }

  close(): void {
    this.#isClosed = true;
    this.disconnect();
  }

  async #open(): Promise<GrpcConnection> {
    const { loadTls, urls } = this.access;
    const failures: GrpcError[] = [];
    while (failures.length < urls.length) {
      const url = must(urls[this.#nextUrlIndex++ % urls.length], 'an endpoint');
      const connection = new GrpcConnection(url, loadTls?.() ?? null);
      try {
        this.#checkOpen();
        await this.#logIn(connection);
        const { header } = await connection.call('range', anyKey, connectMs);
        this.#checkCluster(url, header?.clusterId ?? 0n);
        this.#checkOpen();
        this.#connection = connection;
        return connection;
      } catch (error) {
        connection.close();
        if (!(error instanceof GrpcError)) throw error;
        failures.push(error);
      }
    }
    throw combineFailures(failures);
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new MirrorError('the command has ended');
  }

  #checkCluster(url: string, id: bigint): void {
    this.clusterId ??= id;
    if (id !== this.clusterId)
      throw new MirrorError(
        `${url} belongs to cluster ${id.toString(16)}, not ${this.clusterId.toString(16)}; give the members of one cluster, and no proxy that can switch to another`,
      );
  }

  async #logIn(connection: GrpcConnection): Promise<void> {
    const { user } = this.access;
    if (user === null) return;
    connection.token = '';
    try {
      connection.token = (await connection.call('authenticate', user, silenceMs)).token;
    } catch (error) {
      if (!String(error).includes('authentication is not enabled')) throw error;
    }
  }
}

/** A learner refuses every client, so only the other endpoints show what is wrong. */
function combineFailures(failures: readonly GrpcError[]): GrpcError {
  const describe = (all: readonly GrpcError[]): string =>
    all
      .map(({ message }) => message)
      .sort()
      .join('; ');
  const others = failures.filter(({ message }) => !message.includes('not supported for learner'));
  if (others.length > 0)
    return new GrpcError(Math.min(...others.map(({ code }) => code)), describe(others));
  return new GrpcError(
    grpcCodes.failedPrecondition,
    `${describe(failures)}; a learner serves no clients, so give the client URLs of etcd's voting members`,
  );
}
