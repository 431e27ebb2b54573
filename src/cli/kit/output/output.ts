/** A value that --json can print. */
export type Json =
  null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

import { decodeExactUtf8 } from '../../../base/index.ts';

export const jsonLine = (value: Json): string => `${JSON.stringify(value)}\n`;

/**
 * Encodes bytes as a JSON field: text under `name` if they are UTF-8, and otherwise base64 under
 * `nameBase64`.
 */
export function bytesField(name: string, bytes: Uint8Array): { readonly [key: string]: string } {
  const text = decodeExactUtf8(bytes);
  if (text !== null) return { [name]: text };
  return { [`${name}Base64`]: Buffer.from(bytes).toString('base64') };
}
