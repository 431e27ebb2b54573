// Decides the type of the value of `doozer config set`.
import {
  DocumentError,
  type DocumentFormat,
  isCollection,
  isMapping,
  parseDocument,
} from '../../../core/documents/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import type { FoundSetting } from './setting-name.ts';

export const valueTypes = ['string', 'json'] as const;
export type ValueType = (typeof valueTypes)[number];

/** `literal` is how a number or a date was typed, which the document keeps. */
export type NewValue = { readonly value: unknown; readonly literal?: string };

/** Returns the value whose type a new one inherits: the present one, or that of a list's other items. */
export function findModel({ missing, value }: FoundSetting): unknown {
  if (missing.length === 0) return value;
  if (missing.length > 1 || !Array.isArray(value)) return undefined;
  const [first] = value as unknown[];
  return value.every((item) => describeType(item) === describeType(first)) ? first : undefined;
}

export function describeType(value: unknown): string {
  if (Array.isArray(value)) return 'a list';
  if (isMapping(value)) return 'a mapping';
  if (value instanceof Date) return 'a date';
  if (value instanceof Uint8Array) return 'binary data';
  if (value === null) return 'null';
  return typeof value === 'bigint' ? 'a number' : `a ${typeof value}`;
}

/** As strings, all of these would be truthy. */
const booleanByWord: ReadonlyMap<string, boolean> = new Map([
  ...['true', 'yes', 'on'].map((word) => [word, true] as const),
  ...['false', 'no', 'off'].map((word) => [word, false] as const),
]);

/** A string stays a string. Otherwise `text` is JSON if it can be, and else a string. @throws CliError */
export async function parseNewValue(
  text: string,
  type: ValueType | null,
  model: unknown,
  format: DocumentFormat,
): Promise<NewValue> {
  if (type === 'string' || (type === null && typeof model === 'string')) return { value: text };
  const literal = text.trim();
  const word =
    typeof model === 'boolean' && type === null
      ? booleanByWord.get(literal.toLowerCase())
      : undefined;
  if (word !== undefined) return { value: word };
  const isDate = format === 'toml' && model instanceof Date && /^\d[\d:.TZ +-]*$/i.test(literal);
  const parsed = await (isDate
    ? parseItem('toml', `v = ${literal}`)
    : parseItem('json', `[${literal}\n]`));
  const needsCollection = type === null && isCollection(model);
  if (!(parsed instanceof DocumentError) && parsed.length === 1) {
    const [value] = parsed;
    if (isCollection(value)) return { value };
    if (typeof value === 'number' && !Number.isFinite(value))
      throw new CliError('Error: the number is too large; to store it as text, add --type string');
    // The patterns exclude `1 // one` and `1,`, which the parser accepts in a list.
    if (!needsCollection && (isDate || /^-?\d[\d.e+-]*$/i.test(literal))) return { value, literal };
    if (!needsCollection && /^(?:true|false|null|".*")$/.test(literal)) return { value };
  }
  if (type === null && !needsCollection && !/^[[{]/.test(literal)) return { value: text };
  const cause =
    parsed instanceof DocumentError ? ` (${parsed.message.replace(/^line 1: /, '')})` : '';
  const expected = needsCollection ? `${describeType(model)} in JSON` : 'JSON';
  throw new CliError(
    `Error: the value is not ${expected}${cause}; write it like '["a", 1]' or '{"a": 1}', or choose another type with --type`,
  );
}

const parseItem = (format: DocumentFormat, text: string): Promise<unknown[] | DocumentError> =>
  parseDocument(format, text).then(Object.values, (error: unknown) => {
    if (error instanceof DocumentError) return error;
    throw error;
  });
