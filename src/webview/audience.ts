import { type ErrorBoundary, type InternalErrors, must, nextRevision } from '../base/index.ts';
import type { Cancel, ClientNode, EventWatcher } from '../node/index.ts';
import { compileGlob, type Path } from '../paths/index.ts';
import type { View } from '../tree/index.ts';
import { fileCardOf, filePastOf } from './file-card.ts';
import { type List, Lists } from './lists.ts';
import { encoded, type Viewer } from './viewer.ts';

/** The pages that may see the same: they share the work and the messages. */
export class Audience {
  readonly node: ClientNode;
  readonly lists: Lists;
  readonly viewers = new Set<Viewer>();
  readonly #errors: InternalErrors;
  readonly #hurry: () => void;
  readonly #changedFiles = new Set<Path>();
  #cancelWatch: Cancel | null = null;

  /** @param hurry  called when something changed. */
  constructor(
    node: ClientNode,
    openLists: { count: number },
    errors: InternalErrors,
    hurry: () => void,
  ) {
    this.node = node;
    this.lists = new Lists(openLists, errors);
    this.#errors = errors;
    this.#hurry = hurry;
  }

  /** Looks up what changed, and tells each page that has it open. */
  tell(nowMs: number): void {
    try {
      this.#watch();
      const view = this.node.view();
      this.lists.settle(view, nowMs);
      this.#tellLists(view);
      this.#tellFiles(view);
    } catch (error) {
      this.#threw(error);
    }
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
  }

  #tellLists(view: View): void {
    for (const list of this.lists.all) {
      try {
        this.#tellList(list, view);
      } catch (error) {
        this.#errors.report('web', error, 'list');
        for (const viewer of this.viewers) viewer.fail(list);
      }
    }
    for (const viewer of this.#shown(view)) {
      for (const list of viewer.owed()) viewer.send(list.listing(view.revision));
    }
  }

  #tellList(list: List, view: View): void {
    const update = list.dirty ? list.update(view) : null;
    if (update === null) return;
    const message = encoded(update);
    for (const viewer of this.#shown(view)) viewer.tell(list, message);
  }

  #tellFiles(view: View): void {
    for (const viewer of this.#shown(view)) {
      const { looksAt, owedFile } = viewer;
      if (looksAt === null || !(owedFile || this.#changedFiles.has(looksAt))) continue;
      if (!viewer.room) {
        viewer.owedFile = true;
        continue;
      }
      viewer.send(fileCardOf(view, looksAt));
      if (owedFile) viewer.send(filePastOf(this.node, looksAt));
      viewer.owedFile = false;
    }
    this.#changedFiles.clear();
  }

  /** Those that have not seen anything newer than `view`. */
  *#shown(view: View): Generator<Viewer, void> {
    for (const viewer of this.viewers) if (viewer.from <= view.revision) yield viewer;
  }

  #watch(): void {
    if (this.#cancelWatch !== null) return;
    // Nothing was noted while nobody watched.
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
    const all = must(compileGlob('/**'), 'the glob of all paths is one');
    const cancel = this.node.watch(all, nextRevision(this.node.view().revision), watcher);
    if (!isOver) this.#cancelWatch = cancel;
  }

  #noteFile(path: Path): void {
    for (const viewer of this.viewers) {
      if (viewer.looksAt === path) this.#changedFiles.add(path);
    }
  }
}
