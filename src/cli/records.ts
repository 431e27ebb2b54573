import type { Event } from '../client/index.ts';
import { writtenByField } from '../protocol/native/index.ts';
import { bytesField, type Json } from './output.ts';

const words = { set: 'set', delete: 'del', nop: '' } as const satisfies Record<
  Event['kind'],
  string
>;

/**
 * Formats a change for `wait` and `watch`: `PATH REV WORD LEN`, a newline, the body and a newline.
 * The body may contain newlines, so readers must use LEN. WORD is empty for a nop, which leaves two
 * spaces.
 */
export function recordOf(event: Event): Uint8Array {
  const { path, revision, body } = event;
  const head = `${path} ${revision} ${words[event.kind]} ${body.length}\n`;
  return Buffer.concat([Buffer.from(head), body, Buffer.from('\n')]);
}

/** Converts a change for -json. Only a set has a body. */
export function recordJson({ body, by, kind, path, revision }: Event): Json {
  const what = { path, revision, event: words[kind] || 'nop' };
  return { ...what, ...(kind === 'set' && bytesField('body', body)), ...writtenByField(by) };
}

/** Help text for the commands that print a file's writer. */
export const byHelp = `"by": {"name": NAME, "address": ADDRESS, "time": TIME} follows where it is known who wrote it, and when.`;

/** Help text for `wait` and `watch`. */
export const globAndRecordHelp = `In <glob>, ? stands for one character other than a slash, * for any number of such characters, also
none, and ** for any number of characters, slashes too. Everything else stands for itself.

A record is

  PATH REV WORD LEN
  BODY

where WORD is set or del, or nothing for a nop, and LEN is the length of BODY in bytes. BODY may hold
line feeds: go by LEN. With -json it is a line:

  {"path": PATH, "revision": REV, "event": "set", "body": TEXT}

where "event" is set, del or nop, only a set has a body, and a body that is no UTF-8 is in "bodyBase64".
${byHelp}`;
