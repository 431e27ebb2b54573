import { limits, utf8 } from '../../../base/index.ts';
import type { Path } from '../../../core/paths/index.ts';
import type { Scan } from '../../../core/tree/index.ts';
import type { ListName, WebMessage } from './messages.ts';
import type { LiveList, OpenLists } from './open-lists.ts';

/** The output side of the connection to one page. */
export type WebSink = {
  /** Sends one complete frame. */
  readonly send: (frame: Uint8Array) => void;
  /** Returns the number of bytes passed to `send` that are still buffered. */
  readonly unsentBytes: () => number;
  /** Returns false while the node lacks the memory for `bytes` more of output. */
  readonly hasMemoryFor: (bytes: number) => boolean;
  /** Counts output that is queued for the next `send`. */
  readonly setQueuedBytes: (bytes: number) => void;
  /** Closes the connection with a human-readable reason. */
  readonly close: (reason: string) => void;
};

/** Encodes a message, so that it can be serialised once for all pages. */
export const encodeWebMessage = (message: WebMessage): string => JSON.stringify(message);

/** The size of an encoded row without its name. */
const rowJsonBytes = 64;

type ListSubscription = {
  readonly name: ListName;
  readonly pages: number;
  readonly list: LiveList;
};

/** The subscriptions and pending output of one page. */
export class Viewer {
  readonly #sink: WebSink;
  readonly #sharedLists: OpenLists;
  readonly #subscriptionByListId = new Map<string, ListSubscription>();
  /** The lists for which the page needs a full listing. */
  readonly #listIdsNeedingListing = new Set<string>();
  /** True once the page has sent `hello`. */
  hasSentHello = false;
  /** The page has already seen this revision, so it is sent nothing older. */
  resumeRevision = 0;
  selectedPath: Path | null = null;
  /** True if the selected file must be sent. */
  needsSelectedFileSent = false;
  alarmCount = 0;
  showsCluster = false;
  needsClusterViewSent = false;
  clusterViewSentAtMs = Number.NEGATIVE_INFINITY;
  /** The messages for the next frame. */
  #pendingMessages: string[] = [];
  #pendingBytes = 0;
  /** Since when the send buffer has been full, or `null`. */
  #bufferFullSinceMs: number | null = null;
  #rateWindowRequestCount = 0;
  #rateWindowStartMs = 0;

  constructor(sink: WebSink, lists: OpenLists) {
    this.#sink = sink;
    this.#sharedLists = lists;
  }

  /** False while the send buffer is full. */
  get hasCapacity(): boolean {
    return this.canSend(0);
  }

  canSend(bytes: number): boolean {
    const unsentBytes = this.#sink.unsentBytes() + this.#pendingBytes;
    return unsentBytes <= limits.webUnsentBytesMax && this.#sink.hasMemoryFor(bytes);
  }

  /** Closes the stream if the page has not read for too long. */
  closeIfStalled(nowMs: number): void {
    if (this.#sink.unsentBytes() <= limits.webUnsentBytesMax) this.#bufferFullSinceMs = null;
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
    const text = typeof message === 'string' ? message : encodeWebMessage(message);
    this.#pendingMessages.push(text);
    this.#pendingBytes += text.length;
    this.#sink.setQueuedBytes(this.#pendingBytes);
  }

  /** Sends all queued messages as a JSON array in one frame. Returns whether there were any. */
  flush(): boolean {
    if (this.#pendingMessages.length === 0) return false;
    this.#sink.send(utf8(`[${this.#pendingMessages.join(',')}]`));
    this.#pendingMessages = [];
    this.#pendingBytes = 0;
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
      const filters = others.filter((each) => each.name.kind === 'filter').length;
      if (name.kind !== 'filter' && others.length - filters >= limits.webListsMax) {
        return `No more than ${limits.webListsMax} directories can be open at once`;
      }
      if (name.kind === 'filter' && filters >= limits.webFiltersMax) {
        return `No more than ${limits.webFiltersMax} filters can be open at once`;
      }
    }
    const list = this.#sharedLists.open(name, pages);
    if (typeof list === 'string') return list;
    this.#subscriptionByListId.set(name.id, { name, pages, list });
    if (before !== undefined) this.#sharedLists.close(before.name, before.pages);
    this.#listIdsNeedingListing.add(name.id);
    return null;
  }

  closeList(name: ListName): void {
    const before = this.#subscriptionByListId.get(name.id);
    if (before === undefined) return;
    this.#subscriptionByListId.delete(name.id);
    this.#listIdsNeedingListing.delete(name.id);
    this.#sharedLists.close(before.name, before.pages);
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
    if (this.canSend(change.length)) this.queueMessage(change);
    else this.#listIdsNeedingListing.add(id);
  }

  /** Queues the full listings that the page needs among `updated`, as far as they fit. */
  *queueListings(updated: ReadonlySet<LiveList>, revision: number): Scan<void> {
    for (const id of [...this.#listIdsNeedingListing]) {
      if (!this.hasCapacity) return;
      const list = this.#subscriptionByListId.get(id)?.list;
      if (list === undefined || !updated.has(list)) continue;
      const listing = list.toListing(revision);
      if (
        this.canSend(listing.rows.reduce((sum, { name }) => sum + name.length + rowJsonBytes, 0))
      ) {
        this.#listIdsNeedingListing.delete(id);
        this.queueMessage(listing);
      }
      yield listing.rows.length;
    }
  }
}
