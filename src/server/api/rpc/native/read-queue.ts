import { ClusterError, limits } from '../../../../base/index.ts';
import { parsePath } from '../../../../core/paths/index.ts';
import type { CursorCache, View } from '../../../../core/tree/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import {
  type NativeReply,
  type NativeRequest,
  resumablePagesVersion,
} from '../../../../protocol/native/index.ts';
import type { Responder } from '../common/client-connection.ts';
import { isLatest } from '../common/pending-requests.ts';
import { ReadQueue } from '../common/read-queue.ts';
import { divergedError } from './answers.ts';
import { checkReadable, getNativePage, scanNativeRead, valueReply } from './reads.ts';

type Deps = {
  /** The latest protocol version that the client supports. */
  readonly version: number;
  readonly cursors: CursorCache;
  readonly clock: Clock;
};

/** Serves the reads of one native connection once their revision is available. */
export class NativeReadQueue {
  readonly #session: Responder<NativeRequest>;
  readonly #clock: Clock;
  readonly #respond: (reply: NativeReply) => void;
  readonly #queue: ReadQueue<NativeRequest, NativeReply | ClusterError>;

  readonly #latest = (): View => this.#session.client.node.view();

  constructor(
    session: Responder<NativeRequest>,
    { clock, cursors, version }: Deps,
    answer: (reply: NativeReply) => void,
  ) {
    this.#session = session;
    this.#clock = clock;
    this.#respond = answer;
    const { client } = session;
    const acceptsEmptyPages = version >= resumablePagesVersion;
    this.#queue = new ReadQueue<NativeRequest, NativeReply | ClusterError>({
      answerer: session,
      cursors,
      clock,
      concurrency: limits.scansPerConnectionMax,
      handler: {
        check: (request) =>
          client.node.serves()
            ? (client.getRefusal('read') ?? checkReadable(client.scope, request))
            : divergedError(),
        scan: (request, context) =>
          scanNativeRead(request, {
            ageMs: this.#ageFrom(request),
            latest: this.#latest,
            acceptsEmptyPages,
            bounds: client.limits,
            entriesMax: client.limits.pageEntriesMax,
            ...context,
          }),
        pageOf: getNativePage,
        respond: (request, outcome) =>
          outcome instanceof ClusterError ? session.onError(request, outcome) : answer(outcome),
      },
    });
  }

  add(request: NativeRequest, view: View): void {
    const { tag } = request;
    if (request.kind === 'rev')
      return this.#respond({ kind: 'revision', tag, revision: view.revision });
    const { node } = this.#session.client;
    // The common case needs no scan: a file in the latest state.
    if (request.kind === 'get' && isLatest(node, request.rev)) {
      const path = parsePath(request.path);
      const file = path === null ? undefined : view.files.get(path);
      if (file !== undefined) {
        const ageMs = request.least === null ? null : node.ageMs();
        return this.#respond(valueReply(tag, view, file, ageMs === null ? null : Math.ceil(ageMs)));
      }
    }
    this.#queue.add(request, 'rev' in request ? request.rev : null);
  }

  /** See `ReadQueue.cancel`. */
  cancel(matches?: (request: NativeRequest) => boolean): NativeRequest[] {
    return this.#queue.cancel(matches);
  }

  /** Returns a function for the age of the current state. It includes the time that the scan takes. */
  #ageFrom(request: NativeRequest): () => number | null {
    const isLocal = 'least' in request && request.least !== null;
    const ageMs = isLocal ? this.#session.client.node.ageMs() : null;
    if (ageMs === null) return () => null;
    const startMs = this.#clock.now();
    return () => Math.ceil(ageMs + this.#clock.now() - startMs);
  }
}
