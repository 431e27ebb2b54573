import { ClusterError, limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import type {
  NativeReply,
  NativeRequest,
  ReplicaReader,
} from '../../../../protocol/native/index.ts';
import type { Lane, NodeHandle } from '../../../node/index.ts';
import { LogReader } from '../native/log-reader.ts';
import { SnapshotStream } from '../native/snapshot-stream.ts';
import type { Abandonable, ClientConnection } from './client-connection.ts';

type FeedRequest = Extract<NativeRequest, { readonly kind: 'entries' | 'state' }>;

export type FeedReadersDeps = {
  readonly client: ClientConnection;
  /** The connection's native protocol version. */
  readonly version: number;
  readonly replicas: Replicas;
  readonly clock: Clock;
  readonly lane: Lane;
  /** Returns false while the connection's send buffer is full. */
  readonly hasCapacity: () => boolean;
  /** Registers the request so that it can be cancelled, until `over` is called. */
  readonly keep: (request: NativeRequest, wait: Abandonable) => void;
  readonly over: (request: NativeRequest) => void;
  readonly answer: (reply: NativeReply, pinBytes: number) => void;
  readonly refuse: (request: NativeRequest, error: ClusterError) => void;
  readonly threw: (request: NativeRequest, error: unknown) => void;
};

/**
 * The replicas that read from this node, by connection. An entry is removed when its connection
 * closes.
 */
export type Replicas = Map<ClientConnection, ReplicaReader>;

/** Tracks one connection's open reads of this node's log and snapshots. */
export class FeedReaders {
  readonly #deps: FeedReadersDeps;
  readonly #readers = new Map<number, LogReader | SnapshotStream>();

  constructor(deps: FeedReadersDeps) {
    this.#deps = deps;
  }

  handle(request: FeedRequest, node: NodeHandle): void {
    const { client, keep, over, refuse, replicas } = this.#deps;
    const { tag } = request;
    const { feedReadersMax: readersMax } = limits;
    const readerDeps = {
      ...this.#deps,
      node,
      threw: (error: unknown) => this.#deps.threw(request, error),
      ended: () => {
        this.#readers.delete(tag);
        client.release(reader);
        over(request);
      },
    };
    const reader: LogReader | SnapshotStream =
      request.kind === 'entries'
        ? new LogReader({ ...readerDeps, request, refuse: (error) => refuse(request, error) })
        : new SnapshotStream({
            ...readerDeps,
            ...request,
            refuse: (error) => refuse(request, error),
          });
    if (this.#readers.size >= readersMax || !client.registerWait(reader)) {
      const message = `Cannot read the log: ${readersMax} such requests are open on this connection`;
      return refuse(request, new ClusterError('ERR_OVERLOADED', message));
    }
    this.#readers.set(tag, reader);
    if (request.kind === 'entries' && request.replica !== null) {
      replicas.set(client, { address: request.replica, index: request.after.index });
    }
    keep(request, reader);
    if (reader instanceof LogReader) reader.start();
    else reader.start().catch(readerDeps.threw);
  }

  /** Allows the snapshot stream with this tag to send `more` further chunks. */
  credit(tag: number, more: number): void {
    const reader = this.#readers.get(tag);
    if (reader instanceof SnapshotStream) reader.credit(more);
  }

  close(): void {
    this.#deps.replicas.delete(this.#deps.client);
  }

  /** Resumes all readers after the send buffer has drained. */
  resume(): void {
    for (const reader of this.#readers.values()) reader.resume();
  }
}
