import type { IncomingMessage } from 'node:http';
import type { NativeEvent, NativeFile } from '../../../protocol/native/index.ts';
import { mediaTypes } from './answer.ts';
import { openEventJson } from './fields.ts';
import type { Problem } from './problem.ts';
import type { Session } from './session.ts';

/** What a watch says besides changes: see docs/guides/http.md, "Watch". */
export type Mark = {
  readonly event: 'forgotten' | 'current' | 'end';
  readonly [field: string]: string | number;
};

/** Why there is no more. */
export const endOf = ({ code, message: detail }: Problem): Mark => ({ event: 'end', code, detail });

/** How a watch is written. `id`: where a client goes on that has read so far. */
export type Form = {
  readonly type: string;
  readonly change: (event: NativeEvent, id: string) => string;
  /** A file that was there before: nobody can go on from the middle of them. */
  readonly file: (file: NativeFile) => string;
  readonly mark: (mark: Mark, id?: string) => string;
  /** A sign of life. */
  readonly beat: (id: string) => string;
};

const fileAsEvent = ({ body, by = null, path, revision }: NativeFile): string =>
  `${openEventJson({ kind: 'set', path, body, revision, by })}}`;

/** A value a line. */
const lines: Form = {
  type: mediaTypes.lines,
  change: (event, id) => `${openEventJson(event)},"id":"${id}"}\n`,
  file: (file) => `${fileAsEvent(file)}\n`,
  mark: (mark, id) => `${JSON.stringify({ ...mark, id })}\n`,
  beat: () => '\n',
};

/** Server-sent events: https://html.spec.whatwg.org/multipage/server-sent-events.html. No JSON holds a line end. */
export const events: Form = {
  type: mediaTypes.events,
  change: (event, id) => `id: ${id}\ndata: ${openEventJson(event)}}\n\n`,
  file: (file) => `data: ${fileAsEvent(file)}\n\n`,
  mark: (mark, id) => {
    const place = id === undefined ? '' : `id: ${id}\n`;
    return `event: ${mark.event}\n${place}data: ${JSON.stringify(mark)}\n\n`;
  },
  // Without data no event comes of it, but its id counts.
  beat: (id) => `id: ${id}\n\n`,
};

/** What the client asks for. */
export const formFor = ({ headers }: IncomingMessage): Form =>
  /\btext\/event-stream\b/i.test(headers.accept ?? '') ? events : lines;

/** The change that is told just now, as text: made once for all who watch it. */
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
