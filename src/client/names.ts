import { truncateForMessage } from '../base/index.ts';
import { escapeName, unescapeName } from '../core/paths/index.ts';
import { checkString } from './common/index.ts';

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
  const name = escapeName(text);
  if (name !== null) return name;
  throw new TypeError(`Cannot encode ${truncateForMessage(quoted)}: it has an unpaired surrogate`);
}

/** Reverses `encodeName`. @throws TypeError if the name has an invalid escape. */
export function decodeName(name: string): string {
  const quoted = checkString(name, 'name');
  const text = unescapeName(name);
  if (text !== null) return text;
  const reason = 'each "=" must be followed by two hexadecimal digits of UTF-8 text';
  throw new TypeError(`Cannot decode ${truncateForMessage(quoted)}: ${reason}`);
}
