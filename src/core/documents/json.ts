import { type ParseErrorCode, printParseErrorCode, visit } from 'jsonc-parser';
import { defineKey, ValueChecker } from './value-checker.ts';

const causes: Readonly<Record<string, string>> = {
  CloseBraceExpected: 'a closing "}" is missing',
  CloseBracketExpected: 'a closing "]" is missing',
  ColonExpected: 'expected ":" after the key',
  CommaExpected: 'a comma is missing before this item',
  EndOfFileExpected: 'there is more text after the end of the document',
  InvalidCharacter: 'a string contains a control character; write a tab as \\t',
  InvalidEscapeCharacter: 'a string contains an invalid escape; write a backslash as \\\\',
  InvalidNumberFormat: 'the number is incomplete; put it in double quotes',
  InvalidUnicode: '\\u needs four hexadecimal digits; write a backslash as \\\\',
  PropertyNameExpected: 'expected a key in double quotes',
  UnexpectedEndOfComment: 'a comment is not closed',
  UnexpectedEndOfString: 'a string is not closed on its line',
  ValueExpected: 'expected a value',
};

function describeError(text: string, code: ParseErrorCode, offset: number): string {
  const first = text.charAt(offset);
  if (first === '\u00a0') return 'there is a no-break space; replace it with an ordinary space';
  if (/['\u2018-\u201f]/.test(first)) return `strings need straight double quotes, not ${first}`;
  if (first === '#') return 'a comment starts with "//", not "#"';
  if (/[0-9]/.test(first) && text[offset - 1] === '0')
    return 'a number with a leading zero needs double quotes';
  return causes[printParseErrorCode(code)] ?? 'keys and text need double quotes';
}

type OpenValue = {
  readonly value: unknown[] | Record<string, unknown>;
  readonly offsetByKey: Map<string, number>;
};

/** Parses JSON, in which comments and trailing commas are allowed. @throws DocumentError */
export function parseJson(text: string): unknown {
  const checker = new ValueChecker(text);
  const open: OpenValue[] = [];
  let root: unknown;
  let key = '';
  const add = (value: unknown, offset: number): void => {
    checker.countValue(offset, open.length);
    const parent = open.at(-1)?.value;
    if (parent === undefined) root = value;
    else if (Array.isArray(parent)) parent.push(value);
    else defineKey(parent, key, value);
  };
  const begin = (value: OpenValue['value'], offset: number): void => {
    add(value, offset);
    open.push({ value, offsetByKey: new Map() });
  };
  visit(
    text,
    {
      onObjectBegin: (offset) => begin({}, offset),
      onArrayBegin: (offset) => begin([], offset),
      onObjectEnd: () => void open.pop(),
      onArrayEnd: () => void open.pop(),
      onObjectProperty: (name, offset) => {
        checker.addKey(open.at(-1)?.offsetByKey ?? new Map(), name, offset);
        key = name;
      },
      onLiteralValue: (value: unknown, offset, length) => {
        const isUnsafe = typeof value === 'number' && !Number.isSafeInteger(value);
        const source = isUnsafe ? text.slice(offset, offset + length) : '';
        add(/^-?\d+$/.test(source) ? BigInt(source) : value, offset);
      },
      onError: (code, offset) => {
        throw checker.createError(offset, `invalid JSON: ${describeError(text, code, offset)}`);
      },
    },
    { allowTrailingComma: true, allowEmptyContent: true },
  );
  return root;
}
