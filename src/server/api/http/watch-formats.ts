import type { IncomingMessage } from 'node:http';
import { limits } from '../../../base/index.ts';
import type { NativeEvent, NativeFile } from '../../../protocol/native/index.ts';
import { estimates } from '../rpc/index.ts';
import { formatUnclosedEventJson } from './fields.ts';
import type { Problem } from './problem.ts';
import { mediaTypes } from './response.ts';
import type { HttpSession } from './session.ts';

/** A watch event other than a change. See "Watch" in docs/guides/http.md. */
export type ControlEvent = {
  readonly event: 'forgotten' | 'current' | 'end';
  readonly [field: string]: string | number;
};

/** Creates the final event, which gives the reason why the watch ended. */
export const toEndEvent = ({ code, message: detail }: Problem): ControlEvent => ({
  event: 'end',
  code,
  detail,
});

/** The wire format of a watch. `id` is the position from which a client can resume. */
export type WatchFormat = {
  readonly contentType: string;
  /** If true, `current` follows the changes of each write or transaction. */
  readonly marksTransactions?: true;
  readonly formatChange: (event: NativeEvent, id: string) => string;
  /**
   * Formats a file of the initial listing. It has no id, because a client cannot resume in the
   * middle of the listing.
   */
  readonly formatFile: (file: NativeFile) => string;
  readonly formatControlEvent: (mark: ControlEvent, id?: string) => string;
  /** Formats a heartbeat. */
  readonly formatHeartbeat: (id: string) => string;
};

const fileAsEvent = ({ body, by = null, path, revision }: NativeFile): string =>
  `${formatUnclosedEventJson({ kind: 'set', path, body, revision, by })}}`;

/** One JSON value per line. */
const jsonLinesFormat: WatchFormat = {
  contentType: mediaTypes.lines,
  formatChange: (event, id) => `${formatUnclosedEventJson(event)},"id":"${id}"}\n`,
  formatFile: (file) => `${fileAsEvent(file)}\n`,
  formatControlEvent: (mark, id) => `${JSON.stringify({ ...mark, id })}\n`,
  formatHeartbeat: () => '\n',
};

/**
 * Server-sent events: https://html.spec.whatwg.org/multipage/server-sent-events.html. The JSON
 * never contains a line break.
 */
export const eventStreamFormat: WatchFormat = {
  contentType: mediaTypes.events,
  formatChange: (event, id) => `id: ${id}\ndata: ${formatUnclosedEventJson(event)}}\n\n`,
  formatFile: (file) => `data: ${fileAsEvent(file)}\n\n`,
  formatControlEvent: (mark, id) => {
    const idLine = id === undefined ? '' : `id: ${id}\n`;
    return `event: ${mark.event}\n${idLine}data: ${JSON.stringify(mark)}\n\n`;
  },
  // A message without data dispatches no event, but still sets the last event id.
  formatHeartbeat: (id) => `id: ${id}\n\n`,
};

const withoutChangeIds = (format: WatchFormat, prefix: string, suffix: string): WatchFormat => ({
  ...format,
  marksTransactions: true,
  formatChange: (event) => `${prefix}${formatUnclosedEventJson(event)}}${suffix}`,
});

/** With `transactions`, a change has no id, so that a client resumes at the start of its transaction. */
export const transactionFormats: ReadonlyMap<WatchFormat, WatchFormat> = new Map([
  [jsonLinesFormat, withoutChangeIds(jsonLinesFormat, '', '\n')],
  [eventStreamFormat, withoutChangeIds(eventStreamFormat, 'data: ', '\n\n')],
]);

/** Selects the format from the `Accept` header. */
export const selectWatchFormat = ({ headers }: IncomingMessage): WatchFormat =>
  /\btext\/event-stream\b/i.test(headers.accept ?? '') ? eventStreamFormat : jsonLinesFormat;

/** Caches recent changes, so that each is encoded once for all watchers, even if they are not in step. */
export class EventTextCache {
  readonly #textsByFormat = new Map<WatchFormat, Map<number, Uint8Array>>();
  #bytes = 0;

  format(format: WatchFormat, event: NativeEvent, session: HttpSession): Uint8Array {
    const cached = this.#textsByFormat.get(format)?.get(event.revision);
    if (cached !== undefined) return cached;
    if (this.#bytes > limits.httpEventCacheBytes) this.clear();
    // Not `Buffer.from`, whose small results keep a shared pool in memory.
    const text = new TextEncoder().encode(
      format.formatChange(event, session.formatResumeId(event.revision)),
    );
    const textByRevision = this.#textsByFormat.get(format) ?? new Map<number, Uint8Array>();
    this.#textsByFormat.set(format, textByRevision.set(event.revision, text));
    this.#bytes += estimates.responseItem + text.length;
    return text;
  }

  clear(): void {
    this.#textsByFormat.clear();
    this.#bytes = 0;
  }
}
