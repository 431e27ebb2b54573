import { truncateForMessage } from '../base/index.ts';
import { checkString } from './common/index.ts';

/** A name cannot be empty, so the empty string is encoded as an escape without digits. */
const emptyName = '=';

/**
 * Encodes any text as one name of a path. ASCII letters, digits and `. - _ : @ + ,` are kept, and
 * every other byte of its UTF-8 form becomes `=XX`. Different texts have different names.
 *
 * @throws TypeError if the text has an unpaired surrogate, which UTF-8 cannot represent.
 *
 * @example
 * await client.set(`/users/${encodeName('Zoë / sales')}`, 'active');
 */
export function encodeName(text: string): string {
  const quoted = checkString(text, 'text');
  if (/\p{Surrogate}/u.test(text))
    throw new TypeError(
      `Cannot encode ${truncateForMessage(quoted)}: it has an unpaired surrogate`,
    );
  return text.replace(/[^\w.:@+,-]/gu, escapeCharacter) || emptyName;
}

function escapeCharacter(character: string): string {
  const code = character.charCodeAt(0);
  if (code >= 0x80) return encodeURIComponent(character).replaceAll('%', '=');
  return `=${code.toString(16).toUpperCase().padStart(2, '0')}`;
}

/** Reverses `encodeName`. @throws TypeError if the name has an invalid escape. */
export function decodeName(name: string): string {
  const quoted = checkString(name, 'name');
  if (name === emptyName) return '';
  try {
    return name.replace(/(?:=[^=]{0,2})+/g, (run) => decodeURIComponent(run.replaceAll('=', '%')));
  } catch (cause) {
    const reason = 'each "=" must be followed by two hexadecimal digits of UTF-8 text';
    throw new TypeError(`Cannot decode ${truncateForMessage(quoted)}: ${reason}`, { cause });
  }
}
