import { limits, utf8 } from '../../../base/index.ts';
import type { Timer } from '../../../io/interfaces/index.ts';
import type { NativeReply } from '../../../protocol/native/index.ts';
import type { Exchange } from './exchange.ts';
import { Problem } from './problem.ts';
import { writePages } from './read.ts';
import { StreamedResponse } from './response.ts';
import { toProblem } from './session.ts';
import {
  type ControlEvent,
  selectWatchFormat,
  toEndEvent,
  transactionFormats,
  type WatchFormat,
} from './watch-formats.ts';

const noop = () => {};
/**
 * The flow-control credits of a watch. They are effectively unlimited, because socket backpressure
 * throttles the watch instead.
 */
const credits = Number.MAX_SAFE_INTEGER;
/** A client that reads nothing for this many heartbeats is disconnected. */
const missedHeartbeatsMax = 3;

/** Handles GET /v1/watch, which streams changes to the client. */
export async function watch(exchange: Exchange): Promise<void> {
  const { parameters, request } = exchange;
  const plain = selectWatchFormat(request);
  const format = (parameters.flag('transactions') && transactionFormats.get(plain)) || plain;
  const waitMs = parameters.duration('wait', 0, limits.httpWaitMsMax);
  const from = await resolveStart(exchange);
  await new HttpWatch(exchange, format, parameters.text('glob') ?? '/**', waitMs).run(from);
}

/** The last revision that the client has seen, and the scope that it had then, if its id says so. */
type WatchStart = { readonly revision: number; readonly scopeId?: number };

/** Returns `null` if the client needs a full listing. */
async function resolveStart({
  parameters,
  request,
  session,
}: Exchange): Promise<WatchStart | null> {
  const now = async () =>
    (await session.request({ kind: 'rev', tag: session.nextTag() })).revision as number;
  const last = request.headers['last-event-id'];
  const id = typeof last === 'string' && last !== '' ? last : parameters.text('from');
  if (id === null) return { revision: await now() };
  const [, cluster, scope, digits] =
    /^(?:(.+?)(?:\.([0-9a-f]{1,12}))?-)?([0-9]{1,16})$/.exec(id) ?? [];
  if (digits === undefined && id !== last) {
    const expected = 'an id from this cluster, a revision, or 0 for all files';
    throw new Problem('ERR_BAD_ARGUMENT', `"from" must be ${expected}, not "${id.slice(0, 80)}"`);
  }
  const revision = Number(digits ?? 0);
  if (revision === 0 || (cluster !== undefined && cluster !== session.clusterEpochId)) return null;
  if (scope !== undefined) return { revision, scopeId: Number.parseInt(scope, 16) };
  // A bare revision that this cluster has not reached yet must come from another cluster.
  return cluster !== undefined || revision <= (await now()) ? { revision } : null;
}

class HttpWatch {
  readonly #exchange: Exchange;
  readonly #format: WatchFormat;
  readonly #glob: string;
  /** The long-poll timeout, or `null` to stream indefinitely. */
  readonly #longPollTimeoutMs: number | null;
  readonly #output: StreamedResponse;
  /** The client has been sent every change up to this revision. */
  #sentThroughRevision = 0;
  /** The scope of the client's copy. Only a watch of transactions lists the files again if it changes. */
  #scopeId: number | undefined;
  /** The last revision of the log entry of which only some changes have been sent, or 0. */
  #openEntryEnd = 0;
  /** True once a long poll has a change, and waits only for the rest of its entry. */
  #isLongPollEnding = false;
  #unwrittenChanges: Uint8Array[] = [];
  #heartbeatTimer: Timer | null = null;
  #blockedHeartbeatCount = 0;
  /** Ends the watch with an error, or with `null` when a long poll is complete. */
  #finish: (problem: Problem | null) => void = noop;

  constructor(
    exchange: Exchange,
    format: WatchFormat,
    glob: string,
    longPollTimeoutMs: number | null,
  ) {
    this.#exchange = exchange;
    this.#format = format;
    this.#glob = glob;
    this.#longPollTimeoutMs = longPollTimeoutMs;
    // Without this header, nginx would buffer the whole response.
    this.#output = new StreamedResponse(exchange.response, format.contentType, {
      'x-accel-buffering': 'no',
    });
  }

  async run(from: WatchStart | null): Promise<void> {
    const { connection, response } = this.#exchange;
    const { clock } = connection;
    const end =
      this.#longPollTimeoutMs === null
        ? null
        : clock.after(this.#longPollTimeoutMs, () => {
            if (this.#openEntryEnd === 0) this.#finish(null);
          });
    this.#heartbeatTimer = clock.after(limits.httpHeartbeatMs, this.#sendHeartbeatOrDropStalled);
    const cleanup = () => {
      end?.cancel();
      this.#heartbeatTimer?.cancel();
      connection.setWatchCanceller(null);
    };
    response.once('close', cleanup);
    // A client that reads steadily is alive, even if it cannot keep up.
    response.on('drain', () => {
      this.#blockedHeartbeatCount = 0;
    });
    connection.setWatchCanceller(() =>
      this.#finish(new Problem('ERR_STOPPED', 'This node is shutting down')),
    );
    try {
      const problem = await this.#stream(from);
      if (problem !== null && !response.headersSent) throw problem;
      const mark: ControlEvent =
        problem === null
          ? { event: 'current', revision: this.#sentThroughRevision }
          : toEndEvent(problem);
      this.#output.end(this.#format.formatControlEvent(mark, this.#resumeId));
    } finally {
      cleanup();
    }
  }

  /** Resolves with the error that ended the watch, or `null` when a long poll is complete. */
  async #stream(from: WatchStart | null): Promise<Problem | null> {
    for (let next = from; ; next = null) {
      if (next === null) {
        await this.#sendAllFiles();
        if (this.#longPollTimeoutMs !== null) return null;
      } else {
        this.#sentThroughRevision = next.revision;
        this.#setScopeId(next.scopeId);
      }
      const problem = await this.#streamChanges();
      if (problem?.code !== 'ERR_COMPACTED') return problem;
    }
  }

  #setScopeId(scopeId = this.#exchange.session.client.scopeId): void {
    if (this.#format.marksTransactions) this.#scopeId = scopeId;
  }

  /** Sends all matching files, for a client that cannot catch up from the history. */
  async #sendAllFiles(): Promise<void> {
    const { session } = this.#exchange;
    for (;;) {
      const { revision } = await session.request({ kind: 'rev', tag: session.nextTag() });
      // A client that is disconnected during the listing must start again.
      this.#sentThroughRevision = 0;
      this.#setScopeId();
      // This event is sent together with the first files, so that an invalid glob can still produce
      // an HTTP error status.
      let next = this.#format.formatControlEvent({ event: 'forgotten', revision }, this.#resumeId);
      const writeFiles = (files: string) => {
        const text = next + files;
        next = '';
        return this.#output.write(text);
      };
      try {
        const { formatFile } = this.#format;
        await writePages(
          this.#exchange,
          this.#glob,
          revision,
          formatFile,
          writeFiles,
          this.#scopeId,
        );
      } catch (error) {
        if (error instanceof Problem && error.code === 'ERR_COMPACTED') continue;
        throw error;
      }
      this.#sentThroughRevision = revision;
      if (this.#longPollTimeoutMs === null)
        next += this.#format.formatControlEvent({ event: 'current', revision }, this.#resumeId);
      await this.#output.write(next);
      return;
    }
  }

  /** Streams the changes after the last revision sent. */
  async #streamChanges(): Promise<Problem | null> {
    const { response, session } = this.#exchange;
    const tag = session.nextTag();
    const problem = await new Promise<Problem | null>((resolve) => {
      this.#finish = (reason) => {
        this.#finish = noop;
        resolve(reason);
      };
      const [glob, from] = [this.#glob, this.#sentThroughRevision + 1];
      const marksEntries = this.#format.marksTransactions || this.#longPollTimeoutMs !== null;
      const scopeId = this.#scopeId;
      this.#openEntryEnd = 0;
      session.watch(
        { kind: 'watch', tag, glob, from, credits, previous: false, marksEntries, scopeId },
        this.#onReply,
      );
      const isOver = this.#finish === noop;
      // Confirm that the watch has started, and send its position.
      if (!isOver && this.#longPollTimeoutMs === null && !response.headersSent) {
        void this.#output.write(this.#format.formatHeartbeat(this.#resumeId));
      }
    });
    session.unwatch(tag);
    return problem;
  }

  readonly #onReply = (reply: NativeReply): void => {
    // The watch has ended. The client gets any remaining events with its next request.
    if (this.#finish === noop) return;
    if (reply.kind === 'error') return this.#finish(toProblem(reply));
    if (reply.kind !== 'events') return;
    const { entryEnds, events, progress } = reply;
    const { connection, session } = this.#exchange;
    for (const [i, event] of events.entries()) {
      if (this.#closeEntryBefore(event.revision) && this.#isLongPollEnding)
        return this.#finish(null);
      this.#enqueue(connection.eventTextCache.format(this.#format, event, session));
      this.#openEntryEnd = entryEnds?.[i] ?? event.revision;
    }
    this.#closeEntryBefore(progress + 1);
    const isEntryOpen = this.#openEntryEnd !== 0;
    if (!isEntryOpen || !this.#format.marksTransactions) this.#sentThroughRevision = progress;
    if (events.length > 0 && this.#longPollTimeoutMs !== null) this.#isLongPollEnding = true;
    if (this.#isLongPollEnding && !isEntryOpen) this.#finish(null);
  };

  /** Returns true if there was an open entry, and it ends before `nextRevision`. */
  #closeEntryBefore(nextRevision: number): boolean {
    const revision = this.#openEntryEnd;
    if (revision === 0 || revision >= nextRevision) return false;
    this.#openEntryEnd = 0;
    this.#sentThroughRevision = revision;
    if (this.#format.marksTransactions)
      this.#enqueue(
        utf8(this.#format.formatControlEvent({ event: 'current', revision }, this.#resumeId)),
      );
    return true;
  }

  #enqueue(text: Uint8Array): void {
    const { unwrittenOutput } = this.#exchange.connection.memory;
    if (this.#unwrittenChanges.length === 0) queueMicrotask(this.#writeChanges);
    this.#unwrittenChanges.push(text);
    unwrittenOutput.setBytes(unwrittenOutput.bytes + text.length);
  }

  /** Writes the changes of one iteration as one chunk. It runs before any other output of the watch. */
  readonly #writeChanges = (): void => {
    const texts = this.#unwrittenChanges;
    this.#unwrittenChanges = [];
    try {
      void this.#output.write(texts.length > 1 ? Buffer.concat(texts) : (texts[0] ?? ''));
    } catch (error) {
      this.#exchange.connection.abortWithError(error);
    }
  };

  readonly #sendHeartbeatOrDropStalled = (): void => {
    const { connection } = this.#exchange;
    this.#blockedHeartbeatCount = connection.hasCapacity ? 0 : this.#blockedHeartbeatCount + 1;
    if (this.#blockedHeartbeatCount >= missedHeartbeatsMax)
      return connection.memory.disconnectUnread();
    try {
      if (this.#longPollTimeoutMs === null && connection.hasCapacity)
        void this.#output.write(this.#format.formatHeartbeat(this.#resumeId));
    } catch (error) {
      return connection.abortWithError(error);
    }
    this.#heartbeatTimer = connection.clock.after(
      limits.httpHeartbeatMs,
      this.#sendHeartbeatOrDropStalled,
    );
  };

  get #resumeId(): string {
    return this.#exchange.session.formatResumeId(this.#sentThroughRevision, this.#scopeId);
  }
}
