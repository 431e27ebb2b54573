// How the JSON and YAML of an export represent a value, for the command and for the web view.
import { decodeExactUtf8 } from './text.ts';

/** The key of an object that stands for a binary value. No file can have this name. */
export const base64Key = '$base64';

/** Returns a body as text, including any byte order mark, or `null` if it is binary. */
export const toExportText = (body: Uint8Array): string | null =>
  body.includes(0) ? null : decodeExactUtf8(body);
