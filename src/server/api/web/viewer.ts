import { limits, utf8 } from '../../../base/index.ts';
import type { Path } from '../../../core/paths/index.ts';
import type { List, Lists } from './lists.ts';
import type { ListName, WebMessage } from './messages.ts';

/** The way to one page. */
export type WebSink = {
  /** One frame, whole. */
  readonly send: (frame: Uint8Array) => void;
  /** Given to `send` and not yet taken by the network. */
  readonly unsentBytes: () => number;
  /** Ends it; `why` is for people. */
  readonly close: (why: string) => void;
};

/** A message as it leaves: made once for all pages that get it. */
export const encoded = (message: WebMessage): string => JSON.stringify(message);

type Opened = { readonly name: ListName; readonly pages: number; readonly list: List };

/** What one page has open, and what it is still owed. */
export class Viewer {
  readonly #sink: WebSink;
  readonly #lists: Lists;
  readonly #open = new Map<string, Opened>();
  /** Lists that it has to be told whole. */
  readonly #owed = new Set<string>();
  /** It said hello. */
  greeted = false;
  /** It has seen this revision: nothing older is shown to it. */
  from = 0;
  looksAt: Path | null = null;
  /** The file it looks at has to be told. */
  owedFile = false;
  showsCluster = false;
  /** Leaves with the next frame. */
  #pending: string[] = [];
  /** Since when there is no room. */
  #fullSinceMs: number | null = null;
  #requests = 0;
  #requestsSinceMs = 0;

  constructor(sink: WebSink, lists: Lists) {
    this.#sink = sink;
    this.#lists = lists;
  }

  /** Whether it reads what it is sent. */
  get room(): boolean {
    return this.#sink.unsentBytes() <= limits.webUnsentBytesMax;
  }

  /** Ends the stream of a page that has not read for too long. */
  check(nowMs: number): void {
    if (this.room) this.#fullSinceMs = null;
    else this.#fullSinceMs ??= nowMs;
    const sinceMs = this.#fullSinceMs ?? nowMs;
    if (nowMs - sinceMs > limits.webUnreadMs) this.end('it does not read');
  }

  /** False: it asks too much. */
  mayAsk(nowMs: number): boolean {
    if (nowMs - this.#requestsSinceMs > 1000) {
      this.#requestsSinceMs = nowMs;
      this.#requests = 0;
    }
    this.#requests += 1;
    return this.#requests <= limits.webRequestsMax;
  }

  /** Leaves with `flush`. */
  send(message: WebMessage | string): void {
    this.#pending.push(typeof message === 'string' ? message : encoded(message));
  }

  /** Everything since the last time in one frame: a list of messages. True: there was something. */
  flush(): boolean {
    if (this.#pending.length === 0) return false;
    this.#sink.send(utf8(`[${this.#pending.join(',')}]`));
    this.#pending = [];
    return true;
  }

  refuse(why: string, list: string | null = null): void {
    this.send({ kind: 'refused', why, list });
  }

  end(why: string): void {
    this.#sink.close(why);
  }

  /** Why not; `null`: it is open. */
  open(name: ListName, pages: number): string | null {
    const before = this.#open.get(name.id);
    if (before === undefined) {
      const others = [...this.#open.values()];
      const filters = others.filter((each) => each.name.kind === 'glob').length;
      if (others.length >= limits.webListsMax) {
        return `No more than ${limits.webListsMax} directories can be open at once`;
      }
      if (name.kind === 'glob' && filters >= limits.webFiltersMax) {
        return `No more than ${limits.webFiltersMax} filters can be open at once`;
      }
    }
    const list = this.#lists.open(name, pages);
    if (list === null) {
      return `No more than ${limits.webListsAllMax} directories can be open at once in all pages of this node`;
    }
    this.#open.set(name.id, { name, pages, list });
    if (before !== undefined) this.#lists.close(before.name, before.pages);
    this.#owed.add(name.id);
    return null;
  }

  close(name: ListName): void {
    const before = this.#open.get(name.id);
    if (before === undefined) return;
    this.#open.delete(name.id);
    this.#owed.delete(name.id);
    this.#lists.close(before.name, before.pages);
  }

  /** Closes `list`, if this page has it open, and tells the page why. */
  fail(list: List): void {
    const opened = this.#open.get(list.id);
    if (opened?.list !== list) return;
    this.close(opened.name);
    this.refuse("Internal error: cannot show this list; see the node's log", list.id);
  }

  closeAll(): void {
    for (const { name } of [...this.#open.values()]) this.close(name);
  }

  /** Told what became of one of its lists, if it is one of its, and if it has what came before. */
  tell(list: List, change: string): void {
    const { id } = list;
    if (this.#open.get(id)?.list !== list || this.#owed.has(id)) return;
    if (this.room) this.send(change);
    else this.#owed.add(id);
  }

  /** Returns the lists among `updated` that it is owed, if it has room for them. */
  owed(updated: ReadonlySet<List>): readonly List[] {
    if (this.#owed.size === 0 || !this.room) return [];
    const lists = [...this.#owed]
      .flatMap((id) => this.#open.get(id)?.list ?? [])
      .filter((list) => updated.has(list));
    for (const { id } of lists) this.#owed.delete(id);
    return lists;
  }
}
