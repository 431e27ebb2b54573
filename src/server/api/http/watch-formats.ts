import type { IncomingMessage } from 'node:http';
import type { NativeEvent, NativeFile } from '../../../protocol/native/index.ts';
import { openEventJson } from './fields.ts';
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
  readonly type: string;
  readonly change: (event: NativeEvent, id: string) => string;
  /**
   * Formats a file of the initial listing. It has no id, because a client cannot resume in the
   * middle of the listing.
   */
  readonly file: (file: NativeFile) => string;
  readonly mark: (mark: ControlEvent, id?: string) => string;
  /** Formats a heartbeat. */
  readonly beat: (id: string) => string;
};

const fileAsEvent = ({ body, by = null, path, revision }: NativeFile): string =>
  `${openEventJson({ kind: 'set', path, body, revision, by })}}`;

/** One JSON value per line. */
const jsonLinesFormat: WatchFormat = {
  type: mediaTypes.lines,
  change: (event, id) => `${openEventJson(event)},"id":"${id}"}\n`,
  file: (file) => `${fileAsEvent(file)}\n`,
  mark: (mark, id) => `${JSON.stringify({ ...mark, id })}\n`,
  beat: () => '\n',
};

/**
 * Server-sent events: https://html.spec.whatwg.org/multipage/server-sent-events.html. The JSON
 * never contains a line break.
 */
export const eventStreamFormat: WatchFormat = {
  type: mediaTypes.events,
  change: (event, id) => `id: ${id}\ndata: ${openEventJson(event)}}\n\n`,
  file: (file) => `data: ${fileAsEvent(file)}\n\n`,
  mark: (mark, id) => {
    const idLine = id === undefined ? '' : `id: ${id}\n`;
    return `event: ${mark.event}\n${idLine}data: ${JSON.stringify(mark)}\n\n`;
  },
  // A message without data dispatches no event, but still sets the last event id.
  beat: (id) => `id: ${id}\n\n`,
};

/** Selects the format from the `Accept` header. */
export const selectWatchFormat = ({ headers }: IncomingMessage): WatchFormat =>
  /\btext\/event-stream\b/i.test(headers.accept ?? '') ? eventStreamFormat : jsonLinesFormat;

/** Caches the latest formatted change, so that it is serialised once for all watchers. */
export class EventTextCache {
  readonly #last = new Map<WatchFormat, { readonly revision: number; readonly text: string }>();

  format(format: WatchFormat, event: NativeEvent, session: HttpSession): string {
    const last = this.#last.get(format);
    if (last?.revision === event.revision) return last.text;
    const text = format.change(event, session.resumeId(event.revision));
    this.#last.set(format, { revision: event.revision, text });
    return text;
  }
}
