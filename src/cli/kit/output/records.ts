import { formatDuration, isExpiry } from '../../../base/index.ts';
import type { Event, FileStat } from '../../../client/index.ts';
import { formatClient, writtenByField } from '../../../protocol/native/index.ts';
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

/** Converts a change for --json. Only a set has a body, if that is known. */
export function recordJson({
  body,
  by,
  kind,
  path,
  revision,
}: Omit<Change, 'body'> & { readonly body: Uint8Array | null }): Record<string, Json> {
  const what = { path, revision, event: words[kind] || 'nop' };
  return {
    ...what,
    ...(kind === 'set' && body !== null && bytesField('body', body)),
    ...writtenByField(by),
  };
}

export const formatAuthor = (by: Event['by']): string =>
  by ? formatClient(by) : 'the cluster itself';

type FileStatOfFile = Extract<FileStat, { readonly kind: 'file' }>;

export const formatExpiry = ({ leftMs }: FileStatOfFile): string =>
  leftMs === undefined ? '' : `expires in ${formatDuration(leftMs)}`;

/** An expiry is no lease, but 0 would tell a script that the file is permanent. */
export const statJson = (path: string, { by, ...file }: FileStatOfFile): Json => ({
  path,
  ...file,
  lease: isExpiry(file.lease) ? null : file.lease,
  ...writtenByField(by),
});
