// Turns any text into one name of a path, and back.

/** A name cannot be empty, so the empty string is encoded as an escape without digits. */
const emptyName = '=';

/** Returns `null` if the text has an unpaired surrogate, which UTF-8 cannot represent. */
export function escapeName(text: string): string | null {
  if (/\p{Surrogate}/u.test(text)) return null;
  return text.replace(/[^\w.:@+,-]/gu, escapeCharacter) || emptyName;
}

function escapeCharacter(character: string): string {
  const code = character.charCodeAt(0);
  if (code >= 0x80) return encodeURIComponent(character).replaceAll('%', '=');
  return `=${code.toString(16).toUpperCase().padStart(2, '0')}`;
}

/** Returns `null` if the name has an invalid escape. */
export function unescapeName(name: string): string | null {
  if (name === emptyName) return '';
  try {
    return name.replace(/(?:=[^=]{0,2})+/g, (run) => decodeURIComponent(run.replaceAll('=', '%')));
  } catch {
    return null;
  }
}
