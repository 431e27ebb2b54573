import { ClusterError, limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import type {
  NativeReply,
  NativeRequest,
  ReplicaReader,
} from '../../../../protocol/native/index.ts';
import type { Lane, NodeHandle } from '../../../node/index.ts';
import type { ResponseGate } from '../flow/response-gate.ts';
import { LogReader } from '../native/log-reader.ts';
import { NativeSnapshotStream } from '../native/snapshot-stream.ts';
import type { AbandonableWait, ClientConnection } from './client-connection.ts';
import { tooManyWaitsError } from './pending-requests.ts';

type FeedRequest = Extract<NativeRequest, { readonly kind: 'entries' | 'state' }>;

export type FeedReadersDeps = {
  readonly client: ClientConnection;
  /** The connection's native protocol version. */
  readonly protocolVersion: number;
  readonly replicas: ReplicaByConnection;
  readonly clock: Clock;
  readonly lane: Lane;
  readonly responseGate: ResponseGate;
  /** Registers the request so that it can be cancelled, until `unregisterWait` is called. */
  readonly registerWait: (request: NativeRequest, wait: AbandonableWait) => void;
  readonly unregisterWait: (request: NativeRequest) => void;
  readonly sendReply: (reply: NativeReply) => void;
  readonly sendError: (request: NativeRequest, error: ClusterError) => void;
  readonly onException: (request: NativeRequest, error: unknown) => void;
};

/**
 * The replicas that read from this node, by connection. An entry is removed when its connection
 * closes.
 */
export type ReplicaByConnection = Map<ClientConnection, ReplicaReader>;

/** Tracks one connection's open reads of this node's log and snapshots. */
export class FeedReaders {
  readonly #deps: FeedReadersDeps;
  readonly #readerByTag = new Map<number, LogReader | NativeSnapshotStream>();

  constructor(deps: FeedReadersDeps) {
    this.#deps = deps;
  }

  startReader(request: FeedRequest, node: NodeHandle): void {
    const { client, registerWait, unregisterWait, sendError, replicas } = this.#deps;
    const { tag } = request;
    const { feedReadersMax: readersMax } = limits;
    const readerDeps = {
      ...this.#deps,
      node,
      onException: (error: unknown) => this.#deps.onException(request, error),
      onEnded: () => {
        this.#readerByTag.delete(tag);
        client.unregisterWait(reader);
        unregisterWait(request);
      },
    };
    const reader: LogReader | NativeSnapshotStream =
      request.kind === 'entries'
        ? new LogReader({ ...readerDeps, request, sendError: (error) => sendError(request, error) })
        : new NativeSnapshotStream({
            ...readerDeps,
            ...request,
            sendError: (error) => sendError(request, error),
          });
    if (this.#readerByTag.size >= readersMax) {
      const message = `Cannot read the log: ${readersMax} such requests are open on this connection`;
      return sendError(request, new ClusterError('ERR_OVERLOADED', message));
    }
    if (!client.registerWait(reader)) return sendError(request, tooManyWaitsError(client));
    this.#readerByTag.set(tag, reader);
    if (request.kind === 'entries' && request.replica !== null) {
      replicas.set(client, { address: request.replica, index: request.after.index });
    }
    registerWait(request, reader);
    if (reader instanceof LogReader) reader.start();
    else reader.start().catch(readerDeps.onException);
  }

  /** Allows the snapshot stream with this tag to send `more` further chunks. */
  addCredits(tag: number, more: number): void {
    const reader = this.#readerByTag.get(tag);
    if (reader instanceof NativeSnapshotStream) reader.addCredits(more);
  }

  unregisterReplica(): void {
    this.#deps.replicas.delete(this.#deps.client);
  }
}
