// Edits TOML. A table may be spread over several headers and dotted keys, so a setting can have
// several ranges.
import { type AST, ParseError, parseTOML } from 'toml-eslint-parser';
import { must } from '../../../../base/index.ts';
import { isMapping, type SettingKey } from '../../../../core/documents/index.ts';
import {
  appendEntry,
  type Brackets,
  findLayout,
  isBlank,
  type Layout,
  printBrackets,
  removeEntries,
} from './brackets.ts';
import {
  doubleQuote,
  type Edit,
  EditError,
  type Editor,
  Literal,
  nest,
  printNumber,
  unprintable,
} from './edit.ts';
import {
  cut,
  cutLines,
  indentAt,
  insert,
  lineStart,
  nextLine,
  type Range,
  replace,
  type Splice,
  skip,
} from './splices.ts';

type Keys = readonly SettingKey[];
type Pair = AST.TOMLKeyValue;
/** A header and its pairs. The first section has the pairs before any header. */
type Section = { readonly path: Keys; readonly pairs: Pair[]; readonly table?: AST.TOMLTable };

export const editToml: Editor = (text, edit) => {
  const { body } = parseRanges(text);
  const sections: Section[] = [
    { path: [], pairs: body.filter((node) => node.type === 'TOMLKeyValue') },
    ...body
      .filter((node) => node.type === 'TOMLTable')
      .map((table) => ({ path: table.resolvedKey, pairs: table.body, table })),
  ];
  return { splices: editSections(text, sections, edit) };
};

function parseRanges(text: string): AST.TOMLTopLevelTable {
  try {
    return parseTOML(text, { tomlVersion: '1.1' }).body[0];
  } catch (error) {
    const advice = 'change the whole document instead';
    // The library passes each character of a string as an argument, which can overflow the stack.
    if (error instanceof RangeError)
      throw new EditError(`the document has a string that is too long for the editor; ${advice}`);
    // It is also stricter than the library that reads documents.
    if (error instanceof ParseError)
      throw new EditError(`line ${error.lineNumber} is not standard TOML; ${advice}`);
    throw error;
  }
}

const toRange = ({ range: [start, end] }: AST.TOMLNode): Range => ({ start, end });

const keysOf = (pair: Pair): Keys =>
  pair.key.keys.map((key) => (key.type === 'TOMLBare' ? key.name : key.value));

function countShared(a: Keys, b: Keys): number {
  const index = a.findIndex((key, i) => key !== b[i]);
  return index < 0 ? a.length : index;
}

const startsWith = (keys: Keys, prefix: Keys): boolean => prefix.every((key, i) => key === keys[i]);

const pairsBelow = (pairs: readonly Pair[], prefix: Keys): Pair[] =>
  pairs.filter((pair) => startsWith(keysOf(pair), prefix));

const sectionsBelow = (sections: readonly Section[], prefix: Keys): Section[] =>
  sections.filter((section) => startsWith(section.path, prefix));

/** Returns the innermost section whose pairs could define `keys`. */
const findHome = (sections: readonly Section[], keys: Keys): Section =>
  sections
    .filter(({ path }) => path.length < keys.length && startsWith(keys, path))
    .reduce((a, b) => (b.path.length > a.path.length ? b : a));

const isTableList = (value: unknown): value is Record<string, unknown>[] =>
  Array.isArray(value) && value.length > 0 && value.every(isMapping);

/** Returns true if `value` can be written under headers. */
const isTabular = (value: unknown): boolean => isMapping(value) || isTableList(value);

function editSections(text: string, sections: readonly Section[], edit: Edit): Splice[] {
  const { keys } = edit;
  const home = findHome(sections, keys);
  const rest = keys.slice(home.path.length);
  const inValue = editPairValue(text, home.pairs, rest, edit);
  if (inValue !== null) return inValue;

  const pairs = pairsBelow(home.pairs, rest);
  const tables = sectionsBelow(sections, keys).flatMap(({ table }) => table ?? []);
  const cuts = [
    ...pairs.map((pair) => cutLines(text, toRange(pair))),
    ...tables.map((table) => cutTable(text, table)),
  ];
  const define = (path: Keys, value: unknown): Splice[] => {
    const [pair, table] = [pairs[0], tables[0]];
    if (pair !== undefined) {
      const line = printPair(path.slice(home.path.length), value);
      return [replace(...pair.range, line), ...cuts.slice(1)];
    }
    const fitsHeader = typeof path.at(-1) === 'number' ? isMapping(value) : isTabular(value);
    if (table === undefined || !fitsHeader)
      return [...addSetting(text, sections, path, value), ...cuts];
    const lines = printTables(path, value, findIndents(text, table)).trimStart();
    // The header's own line stays, with its comment, if it still names the same table.
    const header = printHeader(table.resolvedKey);
    const start = lines.startsWith(`${header}\n`) ? nextLine(text, table.range[0]) : table.range[0];
    const body = start === table.range[0] ? lines : lines.slice(header.length + 1);
    return [replace(start, nextLine(text, table.range[1]), body), ...cuts.slice(1)];
  };
  if (edit.kind === 'set') return define(keys, edit.value);

  const parent = keys.slice(0, -1);
  const isParentDefined =
    sectionsBelow(sections, parent).length > tables.length ||
    pairsBelow(home.pairs, rest.slice(0, -1)).length > pairs.length;
  return isParentDefined ? cuts : define(parent, typeof keys.at(-1) === 'number' ? [] : {});
}

/** Returns null unless the edit changes the value of one of `pairs`. */
function editPairValue(
  text: string,
  pairs: readonly Pair[],
  keys: Keys,
  edit: Edit,
): Splice[] | null {
  const pair = pairs.find((candidate) => startsWith(keys, keysOf(candidate)));
  if (pair === undefined) return null;
  const rest = keys.slice(pair.key.keys.length);
  return edit.kind === 'remove' && rest.length === 0
    ? null
    : editValue(text, pair.value, rest, edit);
}

function editValue(text: string, node: AST.TOMLContentNode, keys: Keys, edit: Edit): Splice[] {
  const children =
    node.type === 'TOMLValue' ? [] : node.type === 'TOMLArray' ? node.elements : node.body;
  const list: Brackets = { ...toRange(node), entries: children.map(toRange) };
  if (edit.kind === 'set' && (keys.length === 0 || (children.length === 0 && isBlank(text, list))))
    return [replace(...node.range, print(nest(keys, edit.value), node, findLayout(text, list)))];

  if (node.type === 'TOMLArray') {
    const [index, ...rest] = keys;
    if (edit.kind === 'set' && index === node.elements.length)
      return appendEntry(text, list, print(nest(rest, edit.value), node.elements.at(-1)), '  ');
    const item = must(node.elements[index as number], 'the index is within the array');
    return edit.kind === 'remove' && rest.length === 0
      ? removeEntries(text, list, [toRange(item)])
      : editValue(text, item, rest, edit);
  }

  const pairs = children as Pair[];
  const inValue = editPairValue(text, pairs, keys, edit);
  if (inValue !== null) return inValue;
  const owned = pairsBelow(pairs, keys).map(toRange);
  const define = (path: Keys, value: unknown): Splice[] => [
    { ...must(owned[0], 'a pair defines the setting'), text: printPair(path, value) },
    ...removeEntries(text, list, owned.slice(1)),
  ];
  if (edit.kind === 'set') {
    if (owned.length > 0) return define(keys, edit.value);
    return appendEntry(text, list, printSibling(text, pairs.at(-1), keys, edit.value), '  ');
  }
  const parent = keys.slice(0, -1);
  return parent.length === 0 || pairsBelow(pairs, parent).length > owned.length
    ? removeEntries(text, list, owned)
    : define(parent, {});
}

/** Adds a pair or a table to the innermost table that exists. */
function addSetting(
  text: string,
  sections: readonly Section[],
  keys: Keys,
  leaf: unknown,
): Splice[] {
  const home = findHome(sections, keys);
  const rest = keys.slice(home.path.length);
  const depth = [
    ...sections.map(({ path }) => countShared(path, keys)),
    ...home.pairs.map((pair) => home.path.length + countShared(keysOf(pair), rest)),
  ].reduce((max, shared) => Math.max(max, Math.min(shared, keys.length - 1)), 0);
  const parent = keys.slice(0, depth);
  const key = must(keys[depth], 'a key remains below the parent');
  const value = nest(keys.slice(depth + 1), leaf);
  const addTables = (path: Keys, content: unknown): Splice[] => {
    const { table, pairs } = sectionsBelow(sections, parent).at(-1) ?? home;
    const last = table ?? pairs.at(-1);
    const lines = printTables(path, content, table ? findIndents(text, table) : ['', '']);
    const offset = last ? skipOwnComments(text, nextLine(text, last.range[1])) : text.length;
    return [insert(offset, `\n${lines}`)];
  };

  if (typeof key === 'number') {
    if (isMapping(value)) return addTables([...parent, key], value);
    throw new EditError(
      'an item of an array of tables must be a mapping; set the whole list instead',
    );
  }
  const siblings = pairsBelow(home.pairs, parent.slice(home.path.length));
  if (depth > home.path.length && siblings.length === 0) return addTables(parent, { [key]: value });
  const isInline = siblings.some(
    (pair) => pair.key.keys.length > 1 || pair.value.type === 'TOMLInlineTable',
  );
  const isEmpty = isMapping(value) && Object.keys(value).length === 0;
  if (isTabular(value) && !isInline && !isEmpty) return addTables([...parent, key], value);

  const last = siblings.at(-1);
  const isDotted = siblings.some((pair) => pair.key.keys.length > 1);
  const line = isDotted
    ? printSibling(text, last, rest, leaf)
    : printSibling(text, last, [key], value);
  const previous = last ?? home.table;
  if (previous === undefined)
    return [insert(findComments(text, sections[1]?.table?.range[0] ?? text.length), `${line}\n\n`)];
  const end = last?.range[1] ?? previous.range[0];
  return [insert(nextLine(text, end), `${indentAt(text, previous.range[0])}${line}\n`)];
}

/** Skips the comments at the end of a table, unless they lead directly to the next header. */
function skipOwnComments(text: string, offset: number): number {
  const end = skip(text, offset, /[ \t]*#[^\n]*\n/y);
  return (text[end] ?? '\n') === '\n' ? end : offset;
}

/** Returns the start of the comments directly above a line. */
function findComments(text: string, offset: number): number {
  let start = lineStart(text, offset);
  while (start > 0 && /^[ \t]*#/.test(text.slice(lineStart(text, start - 1), start)))
    start = lineStart(text, start - 1);
  return start;
}

/** Removes a table, and one of the blank lines around it. */
function cutTable(text: string, table: AST.TOMLTable): Splice {
  const { start, end } = cutLines(text, toRange(table));
  if ((text[end] ?? '\n') !== '\n') return cut(start, end);
  if (start === 0) return cut(start, end + 1);
  return cut(text[start - 2] === '\n' ? start - 1 : start, end);
}

type Indents = readonly [header: string, pair: string];

const findIndents = (text: string, table: AST.TOMLTable): Indents => [
  indentAt(text, table.range[0]),
  indentAt(text, (table.body[0] ?? table).range[0]),
];

function printHeader(path: Keys): string {
  const name = printKey(path.filter((key) => typeof key === 'string'));
  return typeof path.at(-1) === 'number' ? `[[${name}]]` : `[${name}]`;
}

function printTables(path: Keys, value: unknown, indents: Indents): string {
  if (Array.isArray(value))
    return value.map((item, i) => printTables([...path, i], item, indents)).join('\n');
  const entries = Object.entries(value as object);
  const pairs = entries
    .filter(([, item]) => !isTabular(item))
    .map(([key, item]) => `${indents[1]}${printPair([key], item)}\n`);
  const tables = entries
    .filter(([, item]) => isTabular(item))
    .map(([key, item]) => printTables([...path, key], item, indents));
  const isImplied = pairs.length === 0 && tables.length > 0 && typeof path.at(-1) === 'string';
  const own = isImplied ? [] : [`${indents[0]}${printHeader(path)}\n${pairs.join('')}`];
  return [...own, ...tables].join('\n');
}

const printKey = (keys: Keys): string =>
  keys.map((key) => (/^[\w-]+$/.test(`${key}`) ? key : doubleQuote(`${key}`))).join('.');

/** Prints a pair with a dotted key, which ends before the first index in `keys`. */
function printPair(keys: Keys, value: unknown, equals = ' = ', model?: AST.TOMLNode): string {
  const index = keys.findIndex((key) => typeof key === 'number');
  const length = index < 0 ? keys.length : index;
  return printKey(keys.slice(0, length)) + equals + print(nest(keys.slice(length), value), model);
}

/** Prints a pair with the spacing and the quotes of its neighbour. */
function printSibling(text: string, sibling: Pair | undefined, keys: Keys, value: unknown): string {
  if (sibling === undefined) return printPair(keys, value);
  const isTight = sibling.value.range[0] - sibling.key.range[1] === 1;
  const isMultiline = /^(?:"""|''')/.test(text.slice(...sibling.value.range));
  return printPair(keys, value, isTight ? '=' : ' = ', isMultiline ? undefined : sibling.value);
}

/** Strings are quoted like `model` where possible. */
function print(value: unknown, model?: AST.TOMLNode, layout: Layout | null = null): string {
  if (Array.isArray(value)) {
    const itemModel = model?.type === 'TOMLArray' ? model.elements[0] : undefined;
    const items = value.map((item) => print(item, itemModel));
    return printBrackets('[]', items, layout);
  }
  if (isMapping(value)) {
    const pairs = Object.entries(value).map(([key, item]) => printPair([key], item));
    return printBrackets('{}', pairs, null, ' ');
  }
  if (typeof value === 'string') return printString(value, model);
  if (value instanceof Literal) return value.text;
  if (value instanceof Date) return value.toISOString();
  if (value === null) throw new EditError('there is no null in TOML; remove the setting instead');
  if (value instanceof Uint8Array)
    throw new EditError('there are no binary values in TOML; set a string instead');
  if (typeof value !== 'number') return String(value);
  return Number.isFinite(value)
    ? printNumber(value)
    : String(value).replace('Infinity', 'inf').toLowerCase();
}

function printString(value: string, model: AST.TOMLNode | undefined): string {
  if (model?.type !== 'TOMLValue' || model.kind !== 'string') return doubleQuote(value);
  const canBeLiteral = model.style === 'literal' && !unprintable.test(value);
  if (!model.multiline)
    return canBeLiteral && !/['\n]/.test(value) ? `'${value}'` : doubleQuote(value);
  // The parser drops a line break after the opening quotes.
  const first = value.includes('\n') ? '\n' : '';
  if (canBeLiteral && !/'''|'$/.test(value)) return `'''${first}${value}'''`;
  const lines = value.split('\n').map((line) => doubleQuote(line).slice(1, -1));
  return `"""${first}${lines.join('\n')}"""`;
}
