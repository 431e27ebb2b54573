import type { IncomingMessage } from 'node:http';
import type { NativeEvent, NativeFile } from '../../../protocol/native/index.ts';
import { mediaTypes } from './answer.ts';
import { openEventJson } from './fields.ts';
import type { Problem } from './problem.ts';
import type { Session } from './session.ts';

/** A watch event other than a change. See "Watch" in docs/guides/http.md. */
export type Mark = {
  readonly event: 'forgotten' | 'current' | 'end';
  readonly [field: string]: string | number;
};

/** Creates the final event, which gives the reason why the watch ended. */
export const endOf = ({ code, message: detail }: Problem): Mark => ({ event: 'end', code, detail });

/** The wire format of a watch. `id` is the position from which a client can resume. */
export type Form = {
  readonly type: string;
  readonly change: (event: NativeEvent, id: string) => string;
  /**
   * Formats a file of the initial listing. It has no id, because a client cannot resume in
   * mid-listing.
   */
  readonly file: (file: NativeFile) => string;
  readonly mark: (mark: Mark, id?: string) => string;
  /** Formats a heartbeat. */
  readonly beat: (id: string) => string;
};

const fileAsEvent = ({ body, by = null, path, revision }: NativeFile): string =>
  `${openEventJson({ kind: 'set', path, body, revision, by })}}`;

/** One JSON value per line. */
const lines: Form = {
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
export const events: Form = {
  type: mediaTypes.events,
  change: (event, id) => `id: ${id}\ndata: ${openEventJson(event)}}\n\n`,
  file: (file) => `data: ${fileAsEvent(file)}\n\n`,
  mark: (mark, id) => {
    const place = id === undefined ? '' : `id: ${id}\n`;
    return `event: ${mark.event}\n${place}data: ${JSON.stringify(mark)}\n\n`;
  },
  // A message without data dispatches no event, but still sets the last event id.
  beat: (id) => `id: ${id}\n\n`,
};

/** Selects the format from the `Accept` header. */
export const formFor = ({ headers }: IncomingMessage): Form =>
  /\btext\/event-stream\b/i.test(headers.accept ?? '') ? events : lines;

/** Caches the latest formatted change, so that it is serialised once for all watchers. */
export class Texts {
  readonly #last = new Map<Form, { readonly revision: number; readonly text: string }>();

  of(form: Form, event: NativeEvent, session: Session): string {
    const last = this.#last.get(form);
    if (last?.revision === event.revision) return last.text;
    const text = form.change(event, session.placeOf(event.revision));
    this.#last.set(form, { revision: event.revision, text });
    return text;
  }
}
