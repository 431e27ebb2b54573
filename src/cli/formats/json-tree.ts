// Parses JSON into a tree that keeps offsets, duplicate keys and the source text of numbers.
import { type Node, type ParseError, parseTree, printParseErrorCode } from 'jsonc-parser';
import { typographicQuotes } from '../arguments/quoted.ts';
import { InputError, quoteKey, withDepthCheck } from './format.ts';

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

/** Parses JSON, in which comments and trailing commas are allowed. @throws InputError */
export function parseJsonTree(text: string): Node {
  const errors: ParseError[] = [];
  const root = withDepthCheck(() => parseTree(text, errors, { allowTrailingComma: true }));
  const [first] = errors;
  if (first === undefined && root !== undefined) return root;
  throw new InputError(
    first?.offset ?? 0,
    `invalid JSON: ${first ? describeError(text, first) : 'it is empty'}`,
  );
}

function describeError(text: string, { error, length, offset }: ParseError): string {
  const token = text.slice(offset, offset + length);
  if (token.startsWith('\u00a0'))
    return 'there is a no-break space; replace it with an ordinary space';
  if (new RegExp(`^['${typographicQuotes}]`).test(token))
    return `strings need straight double quotes, not ${token[0]}`;
  if (/^[0-9]/.test(token) && text[offset - 1] === '0')
    return 'a number with a leading zero needs double quotes';
  return (
    causes[printParseErrorCode(error)] ??
    `unexpected ${quoteKey(token)}; keys and text need double quotes`
  );
}

/** Returns the value of an object's property. */
export const findProperty = (node: Node, key: string): Node | undefined =>
  node.type === 'object'
    ? node.children?.find(({ children }) => children?.[0]?.value === key)?.children?.[1]
    : undefined;
