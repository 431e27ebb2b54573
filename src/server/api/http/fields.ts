import {
  type NativeEvent,
  type NativeFile,
  type WrittenBy,
  writtenByField,
} from '../../../protocol/native/index.ts';

const utf8Text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Bytes as a field of JSON: as text under `body` where they are UTF-8, else as base64 under `bodyBase64`. */
export function bodyField(bytes: Uint8Array): string {
  try {
    return `"body":${JSON.stringify(utf8Text.decode(bytes))}`;
  } catch {
    return `"bodyBase64":"${Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')}"`;
  }
}

/** Who wrote it, where that is known, behind other fields. */
const byField = (by: WrittenBy | null | undefined): string =>
  by ? `,${JSON.stringify(writtenByField(by)).slice(1, -1)}` : '';

/** As `doozer -json get` prints it. No name holds what JSON would escape. */
export const fileJson = ({ body, by, created, lease, path, revision }: NativeFile): string =>
  `{"path":"${path}","revision":${revision},"created":${created},"lease":${lease},${bodyField(body)}${byField(by)}}`;

const words = { set: 'set', delete: 'del', nop: 'nop' } as const;

/** As `doozer -json watch` prints it, but for the end. */
export function openEventJson({
  body,
  by,
  kind,
  path,
  revision,
}: Omit<NativeEvent, 'previous'>): string {
  const head = `{"path":"${path}","revision":${revision},"event":"${words[kind]}"`;
  return `${head}${kind === 'set' ? `,${bodyField(body)}` : ''}${byField(by)}`;
}
