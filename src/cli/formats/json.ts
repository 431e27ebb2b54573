import { type Node, type ParseError, parseTree, printParseErrorCode } from 'jsonc-parser';
import { typographicQuotes } from '../quoted.ts';
import {
  type AddEntry,
  base64Key,
  decodeBase64,
  type Entry,
  encodeBase64,
  encodeText,
  type Format,
  InputError,
  indent,
  joinName,
  nest,
  quoteKey,
  quoteText,
  toText,
  withDepthCheck,
} from './format.ts';

export const format: Format = { parse, print };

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

function parse(text: string, add: AddEntry): void {
  const root = parseJsonTree(text);
  if (root.type === 'array') return parseConsulExport(root, add);
  if (root.type !== 'object') throw notAnObject(root);
  const visit = (node: Node, name: string, offset: number): void => {
    const { children } = node;
    const binary = findProperty(node, base64Key);
    if (binary?.type === 'string' && children?.length === 1 && name !== '') {
      add({ name, body: decodeBase64(binary.value, binary.offset) }, offset);
    } else if (children === undefined) {
      // The source text of a number is kept, because its value may have been rounded.
      const value =
        node.type === 'string' ? node.value : text.slice(node.offset, node.offset + node.length);
      add({ name, body: encodeText(value, node.offset) }, offset);
    } else {
      for (const [index, child] of children.entries()) {
        const [key, value = child] = child.type === 'property' ? (child.children ?? []) : [];
        visit(value, joinName(name, key?.value ?? String(index), child.offset), child.offset);
      }
    }
  };
  visit(root, '', 0);
}

const notAnObject = ({ offset }: Node): InputError =>
  new InputError(
    offset,
    'expected an object such as {"name": "value"}, or the output of "consul kv export"',
  );

/** Consul exports a list of keys with base64 values. A key that ends with a slash is a directory. */
function parseConsulExport({ children = [] }: Node, add: AddEntry): void {
  for (const item of children) {
    const [key, value] = [findProperty(item, 'key'), findProperty(item, 'value')];
    if (key?.type !== 'string' || value?.type !== 'string' || !findProperty(item, 'flags'))
      throw notAnObject(item);
    if (value.value === '' && key.value.endsWith('/')) continue;
    add(
      { name: joinName('', key.value, key.offset), body: decodeBase64(value.value, value.offset) },
      key.offset,
    );
  }
}

async function* print(entries: AsyncIterable<Entry>): AsyncGenerator<string> {
  let level = 0;
  let separator = '';
  const closeTo = (depth: number): string => {
    let braces = '';
    for (; level > depth; level--) braces += `\n${indent(level)}}`;
    return braces;
  };
  yield '{';
  for await (const { body, depth, key, opened } of nest(entries)) {
    yield `${closeTo(depth)}${separator}`;
    for (const name of opened) yield `\n${indent(++level)}"${name}": {`;
    const text = toText(body);
    const value = text === null ? `{ "${base64Key}": "${encodeBase64(body)}" }` : quoteText(text);
    yield `\n${indent(level + 1)}"${key}": ${value}`;
    separator = ',';
  }
  yield `${closeTo(0)}${separator && '\n'}}\n`;
}
