import {
  type ErrorBoundary,
  type InternalErrors,
  limits,
  must,
  nextRevision,
} from '../../../base/index.ts';
import { compileGlob, type Path } from '../../../core/paths/index.ts';
import type { Scan, View } from '../../../core/tree/index.ts';
import {
  type Cancel,
  type ClientNode,
  type EventWatcher,
  type Lane,
  runScan,
} from '../../node/index.ts';
import { fileCardOf, filePastOf } from './file-card.ts';
import { type List, Lists } from './lists.ts';
import { encoded, type Viewer } from './viewer.ts';

/** The cost of one file card, in steps of a scan. */
const cardSteps = 16;

/** The pages that have the same read permissions. They share lists and encoded messages. */
export class Audience {
  readonly node: ClientNode;
  readonly lists: Lists;
  readonly viewers = new Set<Viewer>();
  readonly #errors: InternalErrors;
  readonly #hurry: () => void;
  readonly #changedFiles = new Set<Path>();
  readonly #lane: Lane;
  #cancelWatch: Cancel | null = null;
  #cancelPass: Cancel | null = null;
  /** The start time of the running pass, or `null` if none is running. */
  #passSinceMs: number | null = null;
  #restsUntilMs = 0;

  /** @param hurry Called when the tree changes. */
  constructor(
    node: ClientNode,
    openLists: { count: number },
    errors: InternalErrors,
    lane: Lane,
    hurry: () => void,
  ) {
    this.#lane = lane;
    this.node = node;
    this.lists = new Lists(openLists, errors);
    this.#errors = errors;
    this.#hurry = hurry;
  }

  /**
   * Starts a pass that reads the changed entries and queues messages for the pages that show them.
   */
  tell(nowMs: number): void {
    if (this.#passSinceMs !== null) {
      // A pass that spans several calls is followed by a pause proportional to its duration.
      this.#restsUntilMs = nowMs + (nowMs - this.#passSinceMs) * (limits.webTickShare - 1);
      return;
    }
    if (nowMs < this.#restsUntilMs) return;
    this.#passSinceMs = nowMs;
    const done = (): void => {
      this.#passSinceMs = null;
    };
    this.#cancelPass = runScan(this.#lane, this.#pass(nowMs), done, (error) => this.#threw(error));
  }

  *#pass(nowMs: number): Scan<void> {
    if (!this.node.serves()) return;
    this.#watch();
    const lists = new Set(this.lists.all);
    yield* this.lists.settle(this.node.view(), nowMs);
    yield* this.#tellLists(lists);
    yield* this.#tellFiles();
  }

  /** Changes may have been missed, so these pages reconnect and load their lists again. */
  #threw(error: unknown): void {
    this.#errors.report('web', error, 'stream');
    this.unwatch();
    for (const viewer of this.viewers) viewer.end('internal error');
  }

  unwatch(): void {
    this.#cancelWatch?.();
    this.#cancelWatch = null;
    this.#cancelPass?.();
    this.#passSinceMs = null;
  }

  *#tellLists(lists: ReadonlySet<List>): Scan<void> {
    for (const list of lists) {
      try {
        if (list.dirty) yield* this.#tellList(list);
      } catch (error) {
        this.#errors.report('web', error, 'list');
        for (const viewer of this.viewers) viewer.fail(list);
      }
    }
    const view = this.node.view();
    for (const viewer of this.#shown(view)) {
      for (const list of viewer.owed(lists)) {
        const listing = list.listing(view.revision);
        viewer.send(listing);
        yield listing.rows.length;
      }
    }
  }

  *#tellList(list: List): Scan<void> {
    // Use the latest view, because the list has recorded changes up to now.
    const view = this.node.view();
    const update = yield* list.update(view);
    if (update === null || !this.node.serves()) return;
    const message = encoded(update);
    for (const viewer of this.#shown(view)) viewer.tell(list, message);
    yield 1;
  }

  *#tellFiles(): Scan<void> {
    const changed = new Set(this.#changedFiles);
    this.#changedFiles.clear();
    for (const viewer of this.#shown(this.node.view())) {
      const { looksAt, owedFile } = viewer;
      if (looksAt === null || !(owedFile || changed.has(looksAt))) continue;
      if (!viewer.room || !this.node.serves()) {
        viewer.owedFile = true;
        continue;
      }
      viewer.send(fileCardOf(this.node.view(), looksAt));
      if (owedFile) viewer.send(filePastOf(this.node, looksAt));
      viewer.owedFile = false;
      yield cardSteps;
    }
  }

  /** Yields the viewers that have not already seen a revision newer than `view`. */
  *#shown(view: View): Generator<Viewer, void> {
    for (const viewer of this.viewers) if (viewer.from <= view.revision) yield viewer;
  }

  #watch(): void {
    if (this.#cancelWatch !== null) return;
    // Changes were not recorded while there was no watch.
    this.lists.forget();
    this.#changedFiles.clear();
    for (const viewer of this.viewers) viewer.owedFile = viewer.looksAt !== null;
    let isOver = false;
    const watcher: EventWatcher & ErrorBoundary = {
      event: ({ path, revision }) => {
        try {
          this.lists.note(path, revision);
          this.#noteFile(path);
          this.#hurry();
        } catch (error) {
          this.#threw(error);
        }
      },
      compacted: () => {
        isOver = true;
        this.#cancelWatch = null;
      },
      threw: (error) => this.#threw(error),
    };
    const all = must(compileGlob('/**'), '/** is a valid glob');
    const cancel = this.node.watch(all, nextRevision(this.node.view().revision), watcher);
    if (!isOver) this.#cancelWatch = cancel;
  }

  #noteFile(path: Path): void {
    for (const viewer of this.viewers) {
      if (viewer.looksAt === path) this.#changedFiles.add(path);
    }
  }
}
