import { ClusterError, limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import type {
  NativeReply,
  NativeRequest,
  ReplicaReader,
} from '../../../../protocol/native/index.ts';
import type { Lane, NodeHandle } from '../../../node/index.ts';
import { LogReader } from '../native/log-reader.ts';
import { StateStream } from '../native/state-stream.ts';
import type { Abandonable, ClientConnection } from './client-connection.ts';

type FeedRequest = Extract<NativeRequest, { readonly kind: 'entries' | 'state' }>;

export type FeedReadersParts = {
  readonly client: ClientConnection;
  /** The connection's native protocol version. */
  readonly version: number;
  readonly replicas: Replicas;
  readonly clock: Clock;
  readonly lane: Lane;
  /** Returns false while the connection's send buffer is full. */
  readonly room: () => boolean;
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
  readonly #parts: FeedReadersParts;
  readonly #readers = new Map<number, LogReader | StateStream>();

  constructor(parts: FeedReadersParts) {
    this.#parts = parts;
  }

  handle(request: FeedRequest, node: NodeHandle): void {
    const { client, keep, over, refuse, replicas } = this.#parts;
    const { tag } = request;
    const { feedReadersMax: most } = limits;
    const of = {
      ...this.#parts,
      node,
      threw: (error: unknown) => this.#parts.threw(request, error),
      ended: () => {
        this.#readers.delete(tag);
        client.release(reader);
        over(request);
      },
    };
    const reader: LogReader | StateStream =
      request.kind === 'entries'
        ? new LogReader({ ...of, request, refuse: (error) => refuse(request, error) })
        : new StateStream({ ...of, ...request, refuse: (error) => refuse(request, error) });
    if (this.#readers.size >= most || !client.hold(reader)) {
      const words = `Cannot read the log: ${most} such requests are open on this connection`;
      return refuse(request, new ClusterError('ERR_OVERLOADED', words));
    }
    this.#readers.set(tag, reader);
    if (request.kind === 'entries' && request.replica !== null) {
      replicas.set(client, { address: request.replica, index: request.after.index });
    }
    keep(request, reader);
    if (reader instanceof LogReader) reader.start();
    else reader.start().catch(of.threw);
  }

  /** Allows the snapshot stream with this tag to send `more` further chunks. */
  credit(tag: number, more: number): void {
    const reader = this.#readers.get(tag);
    if (reader instanceof StateStream) reader.credit(more);
  }

  close(): void {
    this.#parts.replicas.delete(this.#parts.client);
  }

  /** Resumes all readers after the send buffer has drained. */
  resume(): void {
    for (const reader of this.#readers.values()) reader.resume();
  }
}
