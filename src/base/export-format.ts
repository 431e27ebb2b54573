// How the JSON and YAML of an export represent a value, for the command and for the web view.

/** Every JavaScript runtime has this, but the pure build has no type declaration for it. */
declare const TextDecoder: new (
  label: string,
  options: { readonly fatal: boolean; readonly ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** The key of an object that stands for a binary value. No file can have this name. */
export const base64Key = '$base64';

/** Returns a body as text, including any byte order mark, or `null` if it is binary. */
export function toExportText(body: Uint8Array): string | null {
  try {
    return body.includes(0) ? null : decoder.decode(body);
  } catch {
    return null;
  }
}
