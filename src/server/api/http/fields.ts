import { decodeExactUtf8, getLeftMs, isExpiry } from '../../../base/index.ts';
import {
  type NativeEvent,
  type NativeFile,
  type WrittenBy,
  writtenByField,
} from '../../../protocol/native/index.ts';

/** Formats bytes as a JSON field: `body` if they are valid UTF-8, otherwise `bodyBase64`. */
export function formatBodyField(bytes: Uint8Array): string {
  const text = decodeExactUtf8(bytes);
  if (text !== null) return `"body":${JSON.stringify(text)}`;
  return `"bodyBase64":"${Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')}"`;
}

/** Formats the author as a JSON field with a leading comma. Empty if the author is unknown. */
const byField = (by: WrittenBy | null | undefined): string =>
  by ? `,${JSON.stringify(writtenByField(by)).slice(1, -1)}` : '';

/** Formats a file like `doozer -json get`. Paths never need JSON escaping. */
export const formatFileJson = (
  { body, by, created, lease, path, revision }: NativeFile,
  clusterMs = 0,
): string =>
  `{"path":"${path}","revision":${revision},"created":${created},"lease":${lease},${isExpiry(lease) ? `"leftMs":${getLeftMs(lease, clusterMs)},` : ''}${formatBodyField(body)}${byField(by)}}`;

const eventNames = { set: 'set', delete: 'del', nop: 'nop' } as const;

/** Formats an event like `doozer -json watch`, but without the closing brace. */
export function formatUnclosedEventJson({
  body,
  by,
  kind,
  path,
  revision,
}: Omit<NativeEvent, 'previous'>): string {
  const head = `{"path":"${path}","revision":${revision},"event":"${eventNames[kind]}"`;
  return `${head}${kind === 'set' ? `,${formatBodyField(body)}` : ''}${byField(by)}`;
}
