/** A value that --json can print. */
export type Json =
  | null
  | boolean
  | number
  | string
  | readonly Json[]
  | { readonly [key: string]: Json };

export const jsonLine = (value: Json): string => `${JSON.stringify(value)}\n`;

const utf8Text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/**
 * Decodes bytes losslessly, keeping any byte order mark. Returns `null` if they are not valid
 * UTF-8.
 */
export function decodeExactUtf8(bytes: Uint8Array): string | null {
  try {
    return utf8Text.decode(bytes);
  } catch {
    return null;
  }
}

/**
 * Encodes bytes as a JSON field: text under `name` if they are UTF-8, and otherwise base64 under
 * `nameBase64`.
 */
export function bytesField(name: string, bytes: Uint8Array): { readonly [key: string]: string } {
  const text = decodeExactUtf8(bytes);
  if (text !== null) return { [name]: text };
  return { [`${name}Base64`]: Buffer.from(bytes).toString('base64') };
}
