import type { Event } from '../../client/index.ts';
import { formatClient, writtenByField } from '../../protocol/native/index.ts';
import { bytesField, type Json } from './output.ts';

const words = { set: 'set', delete: 'del', nop: '' } as const satisfies Record<
  Event['kind'],
  string
>;

export type Change = Pick<Event, 'body' | 'by' | 'kind' | 'path' | 'revision'>;

/**
 * Formats a change for `wait` and `watch`: `PATH REV WORD LEN`, a newline, the body and a newline.
 * The body may contain newlines, so readers must use LEN. WORD is empty for a nop, which leaves two
 * spaces.
 */
export function formatRecord(event: Change): Uint8Array {
  const { path, revision, body } = event;
  const head = `${path} ${revision} ${words[event.kind]} ${body.length}\n`;
  return Buffer.concat([Buffer.from(head), body, Buffer.from('\n')]);
}

/** Converts a change for --json. Only a set has a body. */
export function recordJson({ body, by, kind, path, revision }: Change): Record<string, Json> {
  const what = { path, revision, event: words[kind] || 'nop' };
  return { ...what, ...(kind === 'set' && bytesField('body', body)), ...writtenByField(by) };
}

export const formatAuthor = (by: Event['by']): string =>
  by ? formatClient(by) : 'the cluster itself';

/** Help text for the commands that print a file's writer. */
export const byHelp = `"by": {"name": NAME, "address": ADDRESS, "time": TIME} is added if the writer is known.`;

/** Help text for `wait` and `watch`. */
export const globAndRecordHelp = `In <glob>, ? matches one character other than a slash, * matches zero or more such characters, and ** matches zero or
more characters including slashes. Every other character matches itself.

A record has the form

  PATH REV WORD LEN
  BODY

where WORD is set, del, or empty for a nop, and LEN is the length of BODY in bytes. BODY may contain newlines, so use LEN
to find its end. With --json, a record is one line:

  {"path": PATH, "revision": REV, "event": "set", "body": TEXT}

where "event" is set, del or nop. Only a set has a body, and a body that is not UTF-8 is in "bodyBase64".
${byHelp}`;
