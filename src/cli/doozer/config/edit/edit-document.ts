// Changes one setting in the text of a document, and verifies the result.
import { limits } from '../../../../base/index.ts';
import {
  DocumentError,
  type DocumentFormat,
  isMapping,
  parseDocument,
  type SettingKey,
} from '../../../../core/documents/index.ts';
import { type Edit, EditError, type Editor, Literal, nest } from './edit.ts';
import { applySplices, type Splice } from './splices.ts';

export { type Edit, EditError };

/** Each format is loaded on demand, together with its library. */
const editors: Readonly<Record<DocumentFormat, () => Promise<Editor>>> = {
  json: async () => (await import('./json.ts')).editJson,
  yaml: async () => (await import('./yaml.ts')).editYaml,
  toml: async () => (await import('./toml.ts')).editToml,
};

/**
 * Returns `text` with one setting set or removed. `text` must be valid, with LF line ends, and the
 * keys must fit its value. @throws EditError
 */
export async function editDocument(
  format: DocumentFormat,
  text: string,
  edit: Edit,
  parse = (source: string): Promise<object> => parseDocument(format, source),
): Promise<string> {
  if (edit.keys.length > limits.documentDepthMax)
    throw new EditError(`a setting can be nested at most ${limits.documentDepthMax} levels deep`);
  const editor = await editors[format]();
  const terminated = text.endsWith('\n') ? text : `${text}\n`;
  // The final line break of a YAML block scalar is part of its value.
  const needsNewline =
    edit.kind === 'set' && typeof edit.value === 'string' && edit.value.endsWith('\n');
  const render = (splices: readonly Splice[]): string => {
    const result = applySplices(terminated, splices);
    return text === terminated || needsNewline ? result : result.replace(/(?<!\n)\n$/, '');
  };
  const attempts =
    edit.kind === 'set' && edit.literal !== undefined
      ? [{ ...edit, value: new Literal(edit.literal) }, edit]
      : [edit];

  let reason = '';
  for (const attempt of attempts) {
    const { splices, masks = [] } = editor(terminated, attempt);
    const before = await parse(applySplices(text, masks));
    const expected = applyEdit(before, edit.keys, edit);
    const result = render(splices);
    try {
      let actual = await parse(result);
      if (masks.length > 0) actual = await parse(render([...masks, ...splices]));
      if (isSameValue(actual, expected)) return result;
      reason = 'the edited text would have another value; change the whole document instead';
    } catch (error) {
      if (!(error instanceof DocumentError)) throw error;
      reason = `the result would be invalid: ${error.message}`;
    }
  }
  throw new EditError(reason);
}

function applyEdit(parent: unknown, keys: readonly SettingKey[], edit: Edit): unknown {
  const [key, ...rest] = keys;
  if (key === undefined || parent === undefined || parent === null)
    return edit.kind === 'set' ? nest(keys, edit.value) : parent;
  const entries = new Map<SettingKey, unknown>(
    Array.isArray(parent) ? parent.entries() : Object.entries(parent),
  );
  if (edit.kind === 'remove' && rest.length === 0) entries.delete(key);
  else entries.set(key, applyEdit(entries.get(key), rest, edit));
  return Array.isArray(parent) ? [...entries.values()] : Object.fromEntries(entries);
}

function isSameValue(a: unknown, b: unknown): boolean {
  if (a instanceof Date && b instanceof Date) return a.getTime() === b.getTime();
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  if (Array.isArray(a) && Array.isArray(b))
    return a.length === b.length && a.every((item, i) => isSameValue(item, b[i]));
  if (!isMapping(a) || !isMapping(b)) return a === b || Object.is(a, b);
  const keys = Object.keys(a);
  return (
    keys.length === Object.keys(b).length &&
    keys.every((key) => Object.hasOwn(b, key) && isSameValue(a[key], b[key]))
  );
}
