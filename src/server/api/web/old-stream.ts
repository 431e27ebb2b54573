import {
  type ErrorBoundary,
  type InternalErrors,
  limits,
  nextRevision,
  textOf,
  utf8,
} from '../../../base/index.ts';
import { compileGlob, type Glob, type Path } from '../../../core/paths/index.ts';
import { type Event, matchesOf } from '../../../core/tree/index.ts';
import type { Clock, Timer } from '../../../io/interfaces/index.ts';
import { type Cancel, type ClientNode, type EventWatcher, Slice } from '../../node/index.ts';
import type { WebSink } from './viewer.ts';

export type OldStreamParts = {
  readonly node: ClientNode;
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly sink: WebSink;
  /**
   * The path after `/$events`: a directory with a trailing slash, as in doozerd. See
   * `compileLegacyGlob`.
   */
  readonly directory: string;
};

/** The retry delay while a dashboard's send buffer is full. */
const againMs = 50;

/** Returns the glob for a stream of `directory`, or `null` if it is invalid. */
export const oldGlob = (directory: string): Glob | null => compileGlob(`${directory}**`);

/**
 * The event stream of the original doozerd: the existing files and then each change, as one JSON
 * object per frame. It preserves the behaviour that dashboards rely on;
 * docs/reference/compatibility.md lists the differences. A dashboard that stops reading is
 * disconnected and must start again.
 */
export class OldStream {
  readonly #parts: OldStreamParts;
  /**
   * The length of the prefix that is stripped from paths: the directory without its trailing slash.
   */
  readonly #cut: number;
  #cancel: Cancel | null = null;
  #timer: Timer | null = null;
  #over = false;

  constructor(parts: OldStreamParts) {
    this.#parts = parts;
    const { directory } = parts;
    this.#cut = /[*?]/.test(directory) ? 0 : Math.max(0, directory.lastIndexOf('/'));
  }

  start(): void {
    const { node, sink, directory } = this.#parts;
    const glob = oldGlob(directory);
    if (glob === null || !node.serves()) return sink.close('invalid directory or condemned state');
    const view = node.view();
    const { revision } = view;
    const steps = matchesOf(view, glob).steps(null)[Symbol.iterator]();
    node.pin(revision, 'begin');
    const goOn = () => {
      if (this.#over) return;
      // The pin also bounds what the view retains for a dashboard that reads slowly.
      if (revision > 0 && node.viewAt(revision) === 'compacted')
        return this.#end('the client reads too slowly');
      const slice = new Slice(this.#parts.clock, limits.webScanFiles);
      let left: number = limits.webOldFiles;
      while (sink.unsentBytes() <= limits.webUnsentBytesMax) {
        if (left === 0 || slice.isOver) return this.#later(0, goOn);
        const { done, value } = steps.next();
        if (done === true) {
          node.pin(revision, 'end');
          return this.#follow(glob, nextRevision(revision));
        }
        slice.spend(1);
        if (value === null || value.item === null) continue;
        const { path, file } = value.item;
        this.#send({ seqn: 0, path, body: file.body, rev: file.changed, mut: '' });
        left--;
      }
      this.#later(againMs, goOn);
    };
    this.#guard(goOn);
  }

  /** Stops sending. Idempotent. */
  stop(): void {
    this.#over = true;
    this.#timer?.cancel();
    this.#cancel?.();
  }

  #later(ms: number, then: () => void): void {
    this.#timer = this.#parts.clock.after(ms, () => this.#guard(then));
  }

  #guard(task: () => void): void {
    try {
      task();
    } catch (error) {
      this.#threw(error);
    }
  }

  #threw(error: unknown): void {
    this.#parts.errors.report('web', error, 'event stream');
    this.#end('internal error');
  }

  #follow(glob: Glob, from: Event['revision']): void {
    const { node } = this.#parts;
    const watcher: EventWatcher & ErrorBoundary = {
      event: (event) => this.#guard(() => this.#event(event)),
      compacted: () => this.#end('changes were missed'),
      threw: (error) => this.#threw(error),
    };
    const cancel = node.watch(glob, from, watcher);
    if (this.#over) cancel();
    else this.#cancel = cancel;
  }

  #event({ kind, path, body, revision }: Event): void {
    const { node, sink } = this.#parts;
    if (this.#over) return;
    if (!node.serves()) return this.#end('the state of this node is condemned');
    if (sink.unsentBytes() > limits.webUnsentBytesMax)
      return this.#end('the client is not reading');
    const rev = { set: revision, delete: 0, nop: -3 }[kind];
    const mut = kind === 'nop' ? 'nop:' : `-1:${path}${kind === 'set' ? `=${textOf(body)}` : ''}`;
    this.#send({ seqn: revision, path, body, rev, mut });
  }

  #end(why: string): void {
    this.stop();
    this.#parts.sink.close(why);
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
      Path: path.slice(this.#cut),
      Body: textOf(body),
      Rev: rev,
      Mut: mut,
      Err: null,
      Getter: null,
    };
    this.#parts.sink.send(utf8(JSON.stringify(frame)));
  }
}
