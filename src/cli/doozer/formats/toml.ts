import { type AST, ParseError, parseTOML } from 'toml-eslint-parser';
import { limits, typographicQuotes } from '../../../base/index.ts';
import { checkMemory } from '../files/memory-check.ts';
import type { DocumentCollector } from './collector.ts';
import { isMarker } from './export-markers.ts';
import {
  encodeText,
  InputError,
  tooDeepError,
  tooManyKeysError,
  withDepthCheck,
} from './format.ts';

/** The most heap that the library takes for a token, as measured on Node 26. */
const bytesPerToken = 900;

/** Unbounded repetition would overflow the stack of the regular expression. */
const many = `{0,${limits.importTomlValueLengthMax}}`;

/** Matches a comment, one of the four kinds of string, a word, or any other character. */
const tokenPattern = new RegExp(
  [
    '#[^\\n]*',
    String.raw`"""(?:[^"\\]+|\\[^]|"(?!""))${many}"{0,5}`,
    `'''(?:[^']+|'(?!''))${many}'{0,5}`,
    String.raw`"(?:[^"\\\n]+|\\.)${many}"?`,
    "'[^'\\n]*'?",
    '[\\w:+-]+',
    '[^ \\t]',
  ].join('|'),
  'g',
);

/** Checks the limits before the library builds its tree, which cannot be interrupted. */
function checkSize(text: string): void {
  const brackets: string[] = [];
  let [tokenCount, keyCount, dotCount] = [0, 0, 0];
  for (const { 0: token, index } of text.matchAll(tokenPattern)) {
    if (token !== '\n') tokenCount++;
    if (token === '[' || token === '{') brackets.push(token);
    else if (token === ']' || token === '}') brackets.pop();
    else if (token === '=' || (token === ',' && brackets.at(-1) === '[')) keyCount++;
    if (token === '.') dotCount++;
    else if (token === '=' || token === ',' || token === '\n') dotCount = 0;
    if (keyCount > limits.importKeysMax) throw tooManyKeysError(index);
    if (brackets.length + dotCount > limits.importDepthMax) throw tooDeepError(index);
    if (token.length > limits.importTomlValueLengthMax && !token.startsWith('#')) {
      throw new InputError(
        index,
        `the value has more than ${limits.importTomlValueLengthMax} characters; use JSON or YAML for it`,
      );
    }
  }
  checkMemory(tokenCount * bytesPerToken + text.length * 10);
}

function parseTree(text: string): AST.TOMLTopLevelTable {
  checkSize(text);
  try {
    return parseTOML(text, { tomlVersion: '1.1' }).body[0];
  } catch (error) {
    if (!(error instanceof ParseError)) throw error;
    throw new InputError(error.index, `invalid TOML: ${describeError(text, error)}`);
  }
}

function describeError(text: string, { index, message }: ParseError): string {
  const char = text.charAt(index);
  if (char === '\u00a0') return 'there is a no-break space; replace it with an ordinary space';
  if (new RegExp(`[${typographicQuotes}]`).test(char))
    return `strings need straight quotes, not ${char}`;
  if (message.startsWith('Unexpected') && /=\s*$/.test(text.slice(Math.max(0, index - 80), index)))
    return 'expected a value; put text in quotes';
  return message.charAt(0).toLowerCase() + message.slice(1);
}

/** Keeps a value as it is written, except for the digits that only TOML reads: 1_000 and 0b11. */
function formatValue(node: AST.TOMLValue, text: string): string {
  if (node.kind === 'string') return node.value;
  const source = text.slice(...node.range).replaceAll('_', '');
  return source.startsWith('0b') ? BigInt(source).toString() : source;
}

const toKey = (node: AST.TOMLBare | AST.TOMLQuoted): string =>
  node.type === 'TOMLBare' ? node.name : node.value;

export const parseToml = (text: string, collector: DocumentCollector): void =>
  withDepthCheck(() => parse(text, collector));

function parse(text: string, collector: DocumentCollector): void {
  const join = (parent: string, keys: readonly (string | number)[], offset: number): string =>
    keys.reduce<string>((name, key) => collector.joinKey(name, String(key), offset), parent);
  const addPair = (parent: string, { key, range, value }: AST.TOMLKeyValue): void => {
    const name = join(parent, key.keys.map(toKey), range[0]);
    if (!isMarker(name)) addValue(value, name);
  };
  const addValue = (node: AST.TOMLContentNode, name: string): void => {
    const [offset] = node.range;
    if (node.type === 'TOMLArray') {
      collector.recordList(name, node.elements.length, offset);
      for (const [index, item] of node.elements.entries())
        addValue(item, join(name, [index], item.range[0]));
    } else if (node.type === 'TOMLInlineTable') {
      collector.recordMap(name, node.body.length, offset);
      for (const pair of node.body) addPair(name, pair);
    } else {
      const value = formatValue(node, text);
      if (node.kind === 'float' && /inf|nan/.test(value)) collector.recordLoss('nonFinite', name);
      collector.add({ name, body: encodeText(value, offset) }, offset);
    }
  };
  const lists = new Map<string, { readonly length: number; readonly offset: number }>();
  const emptyTables = new Map<string, number>();
  const parentTables = new Set<string>();
  for (const node of parseTree(text).body) {
    if (node.type === 'TOMLKeyValue') {
      addPair('', node);
      continue;
    }
    const [offset] = node.range;
    let name = '';
    for (const key of node.resolvedKey) {
      parentTables.add(name);
      if (typeof key === 'number') lists.set(name, { length: key + 1, offset });
      name = join(name, [key], offset);
    }
    if (node.body.length === 0) emptyTables.set(name, offset);
    for (const pair of node.body) addPair(name, pair);
  }
  for (const [name, { length, offset }] of lists) collector.recordList(name, length, offset);
  for (const [name, offset] of emptyTables)
    if (!parentTables.has(name)) collector.recordMap(name, 0, offset);
}
