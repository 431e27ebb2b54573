import {
  decodeUtf8,
  type ErrorBoundary,
  type InternalErrors,
  limits,
  nextRevision,
  utf8,
} from '../../../base/index.ts';
import { compileGlob, type Glob, type Path } from '../../../core/paths/index.ts';
import {
  bodyLength,
  type Event,
  eventFiles,
  type File,
  isLoaded,
  listMatches,
} from '../../../core/tree/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import {
  type Cancel,
  type ClientNode,
  type EventWatcher,
  type Lane,
  Slice,
} from '../../node/index.ts';
import type { ValueLoader } from './value-loader.ts';
import type { WebSink } from './viewer.ts';

export type LegacyEventStreamDeps = {
  readonly node: ClientNode;
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly loadValues: ValueLoader;
  readonly sink: WebSink;
  /** Large values are encoded here, so that many streams cannot hold the event loop. */
  readonly lane: Lane;
  /**
   * The path after `/$events`: a directory with a trailing slash, as in doozerd. See
   * `compileLegacyGlob`.
   */
  readonly directory: string;
};

/** The retry delay while a dashboard's send buffer is full. */
const retryMs = 50;
const immediateBytesMax = 8 * 1024;

/** Returns the glob for a stream of `directory`, or `null` if it is invalid. */
export const compileLegacyGlob = (directory: string): Glob | null => compileGlob(`${directory}**`);

/**
 * The event stream of the original doozerd: the existing files and then each change, as one JSON
 * object per frame. It preserves the behaviour that dashboards rely on;
 * docs/reference/compatibility.md lists the differences. A slow dashboard continues from the
 * history. One that stops reading is disconnected and must start again.
 */
export class LegacyEventStream {
  readonly #deps: LegacyEventStreamDeps;
  /**
   * The length of the prefix that is stripped from paths: the directory without its trailing slash.
   */
  readonly #strippedPrefixLength: number;
  #cancelWatch: Cancel | null = null;
  #releaseValueHold: Cancel | null = null;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(deps: LegacyEventStreamDeps) {
    this.#deps = deps;
    const { directory } = deps;
    this.#strippedPrefixLength = /[*?]/.test(directory)
      ? 0
      : Math.max(0, directory.lastIndexOf('/'));
  }

  start(): void {
    const { node, sink, directory } = this.#deps;
    const glob = compileLegacyGlob(directory);
    if (glob === null || !node.isServing())
      return sink.close('invalid directory or condemned state');
    if (node.checkLocalRead(glob.baseDirectory) !== null)
      return sink.close('this node has not caught up since it started');
    const view = node.view();
    const { revision } = view;
    const steps = listMatches(view, glob).stepsAfter(null)[Symbol.iterator]();
    node.pin(revision, 'begin');
    const sendFiles = () => {
      // The node may release the pinned revision, which bounds the memory retained for a dashboard
      // that reads slowly.
      if (revision > 0 && node.viewAt(revision) === 'compacted')
        return this.#end('the client reads too slowly');
      const slice = new Slice(this.#deps.clock, limits.webScanFiles);
      let left: number = limits.webLegacyBatchFiles;
      for (;;) {
        if (left === 0 || slice.isExhausted) return this.#schedule(0, sendFiles);
        const { done, value } = steps.next();
        if (done === true) {
          node.pin(revision, 'end');
          return this.#follow(glob, nextRevision(revision));
        }
        slice.spend(1);
        if (value === null || value.item === null) continue;
        const { path, file } = value.item;
        const send = () =>
          this.#send({ seqn: 0, path, body: file.body, rev: file.changed, mut: '' });
        if (!this.#canSendAtOnce(file)) return this.#sendLater(file, send, sendFiles);
        send();
        left--;
      }
    };
    this.#runGuarded(sendFiles);
  }

  /** Stops sending. Idempotent. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#releaseValueHold?.();
    this.#cancelWatch?.();
  }

  #schedule(ms: number, then: () => void): void {
    this.#timer = this.#deps.clock.after(ms, () => {
      // The timer would retain `then`, and with it the view of the first listing.
      this.#timer = null;
      this.#runGuarded(then);
    });
  }

  #runGuarded(task: () => void): void {
    try {
      if (!this.#isStopped) task();
    } catch (error) {
      this.#onError(error);
    }
  }

  #onError(error: unknown): void {
    this.#deps.errors.report('web', error, 'event stream');
    this.#end('internal error');
  }

  #hasSpaceFor(file: File | undefined): boolean {
    const { sink } = this.#deps;
    // An event contains its body twice.
    return (
      sink.unsentBytes() <= limits.webUnsentBytesMax && sink.hasMemoryFor(2 * bodyLength(file))
    );
  }

  #canSend(file: File | undefined): boolean {
    return isLoaded(file) && this.#hasSpaceFor(file);
  }

  #canSendAtOnce(file: File | undefined): boolean {
    return bodyLength(file) <= immediateBytesMax && this.#canSend(file);
  }

  /** Waits for space and for the body of `file`. It then calls `send`, and soon after `resume`. */
  #sendLater(file: File | undefined, send: () => void, resume: () => void): void {
    const { clock, lane, loadValues, node, sink } = this.#deps;
    this.#releaseValueHold = node.values.hold();
    const endMs = clock.now() + limits.webUnreadMs;
    const attempt = (): void => {
      if (this.#canSend(file)) {
        this.#releaseValueHold?.();
        send();
        clock.soon(() => this.#runGuarded(resume));
      } else if (file !== undefined && this.#hasSpaceFor(file)) {
        loadValues([file], (error) =>
          this.#runGuarded(error === null ? attempt : () => this.#end('a value cannot be read')),
        );
      } else if (clock.now() > endMs && sink.unsentBytes() > limits.webUnsentBytesMax) {
        this.#end('the client is not reading');
      } else {
        this.#schedule(retryMs, attemptInTurn);
      }
    };
    const runSlice = (slice: Slice): boolean => {
      this.#runGuarded(attempt);
      slice.spend(bodyLength(file) >>> 9);
      return false;
    };
    const attemptInTurn = (): void => lane.enqueue({ runSlice });
    attemptInTurn();
  }

  #follow(glob: Glob, from: Event['revision']): void {
    let isPaused = false;
    const onEvent = (event: Event): void => {
      const [file] = eventFiles(event, false);
      if (this.#canSendAtOnce(file)) return this.#sendEvent(event);
      isPaused = true;
      this.#cancelWatch?.();
      this.#cancelWatch = null;
      const resume = () => this.#follow(glob, nextRevision(event.revision));
      this.#sendLater(file, () => this.#sendEvent(event), resume);
    };
    const watcher: EventWatcher & ErrorBoundary = {
      onEvent: (event) => {
        if (!isPaused) this.#runGuarded(() => onEvent(event));
      },
      onCompacted: () => this.#end('changes were missed'),
      onException: (error) => this.#onError(error),
    };
    const cancel = this.#deps.node.watch(glob, from, watcher);
    if (this.#isStopped || isPaused) cancel();
    else this.#cancelWatch = cancel;
  }

  #sendEvent({ kind, path, body, revision }: Event): void {
    if (!this.#deps.node.isServing()) return this.#end('the state of this node is condemned');
    const rev = { set: revision, delete: 0, nop: -3 }[kind];
    const mut =
      kind === 'nop' ? 'nop:' : `-1:${path}${kind === 'set' ? `=${decodeUtf8(body)}` : ''}`;
    this.#send({ seqn: revision, path, body, rev, mut });
  }

  #end(reason: string): void {
    this.stop();
    this.#deps.sink.close(reason);
  }

  #send(event: {
    readonly seqn: number;
    readonly path: Path;
    readonly body: Uint8Array;
    readonly rev: number;
    readonly mut: string;
  }): void {
    const { seqn, path, body, rev, mut } = event;
    const frame = {
      Seqn: seqn,
      Path: path.slice(this.#strippedPrefixLength),
      Body: decodeUtf8(body),
      Rev: rev,
      Mut: mut,
      Err: null,
      Getter: null,
    };
    this.#deps.sink.send(utf8(JSON.stringify(frame)));
  }
}
