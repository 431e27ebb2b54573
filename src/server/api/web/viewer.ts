import { limits, utf8 } from '../../../base/index.ts';
import type { Path } from '../../../core/paths/index.ts';
import type { ListName, WebMessage } from './messages.ts';
import type { LiveList, OpenLists } from './open-lists.ts';

/** The output side of the connection to one page. */
export type WebSink = {
  /** Sends one complete frame. */
  readonly send: (frame: Uint8Array) => void;
  /** Returns the number of bytes passed to `send` that are still buffered. */
  readonly unsentBytes: () => number;
  /** Closes the connection with a human-readable reason. */
  readonly close: (reason: string) => void;
};

/** Encodes a message, so that it can be serialised once for all pages. */
export const encodeWebMessage = (message: WebMessage): string => JSON.stringify(message);

type ListSubscription = {
  readonly name: ListName;
  readonly pages: number;
  readonly list: LiveList;
};

/** The subscriptions and pending output of one page. */
export class Viewer {
  readonly #sink: WebSink;
  readonly #lists: OpenLists;
  readonly #subscriptionByListId = new Map<string, ListSubscription>();
  /** The lists for which the page needs a full listing. */
  readonly #listIdsNeedingListing = new Set<string>();
  /** True once the page has sent `hello`. */
  hasSentHello = false;
  /** The page has already seen this revision, so it is sent nothing older. */
  seenRevision = 0;
  selectedPath: Path | null = null;
  /** True if the selected file must be sent. */
  needsSelectedFileSent = false;
  showsCluster = false;
  /** The messages for the next frame. */
  #pendingMessages: string[] = [];
  /** Since when the send buffer has been full, or `null`. */
  #bufferFullSinceMs: number | null = null;
  #rateWindowRequestCount = 0;
  #rateWindowStartMs = 0;

  constructor(sink: WebSink, lists: OpenLists) {
    this.#sink = sink;
    this.#lists = lists;
  }

  /** False while the send buffer is full. */
  get hasCapacity(): boolean {
    return this.#sink.unsentBytes() <= limits.webUnsentBytesMax;
  }

  /** Closes the stream if the page has not read for too long. */
  closeIfStalled(nowMs: number): void {
    if (this.hasCapacity) this.#bufferFullSinceMs = null;
    else this.#bufferFullSinceMs ??= nowMs;
    const sinceMs = this.#bufferFullSinceMs ?? nowMs;
    if (nowMs - sinceMs > limits.webUnreadMs) this.closeStream('the client is not reading');
  }

  /** Counts a request, and returns false if the page exceeds the rate limit. */
  allowRequest(nowMs: number): boolean {
    if (nowMs - this.#rateWindowStartMs > 1000) {
      this.#rateWindowStartMs = nowMs;
      this.#rateWindowRequestCount = 0;
    }
    this.#rateWindowRequestCount += 1;
    return this.#rateWindowRequestCount <= limits.webRequestsMax;
  }

  /** Queues a message until `flush`. */
  queueMessage(message: WebMessage | string): void {
    this.#pendingMessages.push(typeof message === 'string' ? message : encodeWebMessage(message));
  }

  /** Sends all queued messages as a JSON array in one frame. Returns whether there were any. */
  flush(): boolean {
    if (this.#pendingMessages.length === 0) return false;
    this.#sink.send(utf8(`[${this.#pendingMessages.join(',')}]`));
    this.#pendingMessages = [];
    return true;
  }

  refuse(reason: string, list: string | null = null): void {
    this.queueMessage({ kind: 'refused', why: reason, list });
  }

  closeStream(reason: string): void {
    this.#sink.close(reason);
  }

  /** Subscribes to a list. Returns `null` on success, or the reason for the rejection. */
  openList(name: ListName, pages: number): string | null {
    const before = this.#subscriptionByListId.get(name.id);
    if (before === undefined) {
      const others = [...this.#subscriptionByListId.values()];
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
      return `No more than ${limits.webListsTotalMax} directories can be open at once in all pages of this node`;
    }
    this.#subscriptionByListId.set(name.id, { name, pages, list });
    if (before !== undefined) this.#lists.close(before.name, before.pages);
    this.#listIdsNeedingListing.add(name.id);
    return null;
  }

  closeList(name: ListName): void {
    const before = this.#subscriptionByListId.get(name.id);
    if (before === undefined) return;
    this.#subscriptionByListId.delete(name.id);
    this.#listIdsNeedingListing.delete(name.id);
    this.#lists.close(before.name, before.pages);
  }

  /** Closes `list` if this page has it open, and sends the page an error. */
  failList(list: LiveList): void {
    const opened = this.#subscriptionByListId.get(list.id);
    if (opened?.list !== list) return;
    this.closeList(opened.name);
    this.refuse("Internal error: cannot show this list; see the node's log", list.id);
  }

  closeAllLists(): void {
    for (const { name } of [...this.#subscriptionByListId.values()]) this.closeList(name);
  }

  /**
   * Queues a change if the page has the list open and is up to date with it. If the buffer is full,
   * the page gets a full listing later instead.
   */
  sendChange(list: LiveList, change: string): void {
    const { id } = list;
    if (this.#subscriptionByListId.get(id)?.list !== list || this.#listIdsNeedingListing.has(id))
      return;
    if (this.hasCapacity) this.queueMessage(change);
    else this.#listIdsNeedingListing.add(id);
  }

  /**
   * Returns the lists in `updated` that need a full listing and marks them as sent. Returns none
   * while the buffer is full.
   */
  takePendingListings(updated: ReadonlySet<LiveList>): readonly LiveList[] {
    if (this.#listIdsNeedingListing.size === 0 || !this.hasCapacity) return [];
    const lists = [...this.#listIdsNeedingListing]
      .flatMap((id) => this.#subscriptionByListId.get(id)?.list ?? [])
      .filter((list) => updated.has(list));
    for (const { id } of lists) this.#listIdsNeedingListing.delete(id);
    return lists;
  }
}
