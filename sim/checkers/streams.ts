import { decodeUtf8 } from '../../src/base/index.ts';
import { compileGlob } from '../../src/core/paths/index.ts';
import type { NativeReply, NativeRequest } from '../../src/protocol/native/index.ts';
import type { NativeTap } from '../net/network.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import type { NaiveTree } from './naive/tree.ts';
import { findEventMismatch } from './watches.ts';

type WatchRequest = Extract<NativeRequest, { readonly kind: 'watch' }>;
type WatchEventsReply = Extract<NativeReply, { readonly kind: 'events' }>;

/** One watch on one connection, as seen on the wire. */
type ObservedWatch = {
  readonly request: WatchRequest;
  readonly name: string;
  /** Events the node may still send. */
  credits: number;
  /**
   * The messages sent. Each has a progress revision, up to which all matching events have been
   * sent.
   */
  readonly sentMessages: WatchEventsReply[];
};

/**
 * Checks the rule `stream` on native watches at the wire level, because the client library would
 * hide a duplicate event or a premature progress mark. The properties follow etcd's watch
 * validators:
 *
 * - Ordered and unique: revisions increase.
 * - Filtered: every event matches the glob.
 * - Bookmarkable: no event at or below a progress revision is sent after it.
 * - Reliable: every matching event up to a progress revision is sent before it.
 * - Resumable: the stream starts at the requested revision, or fails as compacted only if that
 *   revision is compacted.
 * - Atomic: a progress mark never falls inside a transaction. The client receives all its matching
 *   events, unless the stream ends and is resumed inside it.
 *
 * In addition, the kind, body and previous body of each event are correct, and the node never
 * exceeds the client's credits.
 *
 * @see https://github.com/etcd-io/etcd/blob/main/tests/robustness/validate/watch.go
 */
export class StreamChecker implements NativeTap {
  readonly #counts: Counts;
  readonly #openWatchesByConnection = new Map<object, Map<number, ObservedWatch>>();
  readonly #allWatches: ObservedWatch[] = [];

  constructor(counts: Counts) {
    this.#counts = counts;
  }

  readonly onRequest = (connection: object, request: NativeRequest): void => {
    if (request.kind === 'watch') return this.#onWatchRequest(connection, request);
    if (request.kind !== 'credit') return;
    const stream = this.#openWatchesByConnection.get(connection)?.get(request.tag);
    if (stream !== undefined) stream.credits += request.more;
  };

  readonly onReply = (connection: object, reply: NativeReply): void => {
    if (reply.kind !== 'events' && reply.kind !== 'error') return;
    const streams = this.#openWatchesByConnection.get(connection);
    const stream = streams?.get(reply.tag);
    if (reply.kind === 'events') {
      if (stream === undefined) {
        throw new Violation('stream', `received events for tag ${reply.tag}, which has no watch`);
      }
      this.#onEvents(stream, reply);
    } else if (stream !== undefined) {
      streams?.delete(reply.tag);
      if (reply.code !== 'ERR_COMPACTED' || reply.oldest === null) return;
      const next = getProgress(stream) + 1;
      if (reply.oldest <= next) {
        fail(
          stream,
          `fails as compacted, but the history starts at ${reply.oldest} and the next revision is ${next}`,
        );
      }
    }
  };

  readonly onClosed = (connection: object): void => {
    this.#openWatchesByConnection.delete(connection);
  };

  /**
   * Checks all sent messages against the event history, at the end of the run.
   *
   * @param endOfRange  returns the last revision of the entry that produced a revision.
   */
  check(tree: NaiveTree, endOfRange: (revision: number) => number): void {
    for (const stream of this.#allWatches) {
      const { glob, previous: wantsPrevious } = stream.request;
      let after = getStartRevision(stream);
      for (const { events, progress } of stream.sentMessages) {
        if (progress < after || progress > tree.revision) {
          fail(
            stream,
            `receives progress ${progress} after ${after}, with the tree at ${tree.revision}`,
          );
        }
        const received = events.map(({ kind, path, revision, body, previous }) => ({
          kind,
          path,
          revision,
          body: decodeUtf8(body),
          ...(wantsPrevious && { previous: previous && decodeUtf8(previous) }),
        }));
        const fault = findEventMismatch(received, tree, { glob, from: after + 1, to: progress });
        if (fault !== null) fail(stream, fault);
        if (events.length === 0 && endOfRange(progress) !== progress) {
          fail(stream, `receives a progress mark at ${progress}, which is inside a transaction`);
        }
        after = progress;
      }
    }
  }

  #onWatchRequest(connection: object, request: WatchRequest): void {
    // The server rejects an invalid glob.
    if (compileGlob(request.glob) === null) return;
    const name = `stream ${this.#counts.streams++} on ${request.glob} from ${request.from}`;
    const stream: ObservedWatch = { request, name, credits: request.credits, sentMessages: [] };
    const streams =
      this.#openWatchesByConnection.get(connection) ?? new Map<number, ObservedWatch>();
    this.#openWatchesByConnection.set(connection, streams.set(request.tag, stream));
    this.#allWatches.push(stream);
  }

  #onEvents(stream: ObservedWatch, reply: WatchEventsReply): void {
    const { length } = reply.events;
    stream.credits -= length;
    if (stream.credits < 0) fail(stream, `receives ${-stream.credits} events beyond its credits`);
    if (length === 0) this.#counts.marks++;
    this.#counts.streamEvents += length;
    stream.sentMessages.push(reply);
  }
}

const getStartRevision = ({ request }: ObservedWatch): number => Math.max(1, request.from) - 1;
const getProgress = (stream: ObservedWatch): number =>
  stream.sentMessages.at(-1)?.progress ?? getStartRevision(stream);

function fail({ name }: ObservedWatch, problem: string): never {
  throw new Violation('stream', `${name} ${problem}`);
}
