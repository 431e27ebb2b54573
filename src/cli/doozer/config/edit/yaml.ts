// Edits YAML. An edit inside an anchored node also changes its aliases, but none goes through one.

import { isAlias, isCollection, isMap, isScalar, isSeq, type ParsedNode } from 'yaml';
import { must } from '../../../../base/index.ts';
import type { SettingKey } from '../../../../core/documents/index.ts';
import { isMapping } from '../../../../core/documents/index.ts';
import { readKeyName } from '../../../../core/documents/yaml-syntax/index.ts';
import { appendEntry, findLayout, isBlank, removeEntries } from './brackets.ts';
import { EditError, type Editor, nest } from './edit.ts';
import {
  cut,
  cutLines,
  indentAt,
  insert,
  nextLine,
  type Range,
  replace,
  type Splice,
  skip,
  skipSpaces,
  skipSpacesBack,
  startsLine,
} from './splices.ts';
import {
  hasEntries,
  prefix,
  printBlock,
  printFlowPair,
  printInline,
  type Style,
} from './yaml-print.ts';
import {
  type Collection,
  columnAt,
  type Entry,
  findSpan,
  isBlockCollection,
  isMergeKey,
  listEntries,
  readSource,
  type Source,
} from './yaml-source.ts';

/** An entry and its collection, which is null for the document's root. */
type Slot = Entry & { readonly parent: Collection | null };

export const editYaml: Editor = (text, edit) => {
  const source = readSource(text);
  const { root } = source;
  const [start, end] = root.range;
  let slot: Slot = {
    start,
    end,
    key: null,
    node: root,
    headEnd: start,
    tag: undefined,
    parent: null,
  };
  let outer = slot;
  const changed = new Set([slot.node]);
  let missing = edit.keys;
  for (const key of edit.keys) {
    const inner = findSlot(source, slot.node, key);
    if (inner === null) break;
    [outer, slot, missing] = [slot, inner, missing.slice(1)];
    changed.add(slot.node);
  }
  const masks = [...source.aliases]
    .filter(([, { target, role }]) => changed.has(target) && role !== 'key')
    .map(([alias]) => replace(alias.range[0], alias.range[1], '{}'));

  if (missing.length > (edit.kind === 'set' ? 1 : 0)) {
    const inherited = findInherited(source, slot.node, missing[0]);
    if (inherited !== null) {
      throw new EditError(
        `it is inherited through "<<" from line ${lineOf(source, inherited)}; edit it there, or override the whole value of that key`,
      );
    }
  }
  if (edit.kind === 'remove') {
    const overridden = findInherited(source, slot.parent, edit.keys.at(-1));
    if (overridden !== null) {
      throw new EditError(
        `it would then be inherited through "<<" from line ${lineOf(source, overridden)}; set it to another value, or remove it there first`,
      );
    }
    refuseLostAnchors(source, slot, null);
    return { splices: removeSlot(source, slot, outer), masks };
  }
  const value = nest(missing, edit.value);
  if (missing.length > 0 && isCollection(slot.node))
    return { splices: addEntry(source, slot, value as object), masks };
  refuseLostAnchors(source, slot, { value });
  return { splices: replaceValue(source, slot, value), masks };
};

const resolve = ({ aliases }: Source, node: ParsedNode | null): ParsedNode | null =>
  isAlias(node) ? (aliases.get(node)?.target ?? null) : node;

function hasName(source: Source, key: ParsedNode | null, name?: SettingKey): boolean {
  const node = resolve(source, key);
  return isScalar(node) && !isMergeKey(node) && readKeyName(node) === name;
}

const lineOf = ({ text }: Source, node: ParsedNode): number =>
  text.slice(0, node.range[0]).split('\n').length;

function findSlot(source: Source, parent: ParsedNode | null, key: SettingKey): Slot | null {
  if (isAlias(parent)) {
    throw new EditError(
      `it is reached through the alias on line ${lineOf(source, parent)}; edit the anchored setting on line ${lineOf(source, resolve(source, parent) ?? parent)}, or set the whole value of the alias`,
    );
  }
  if (!isCollection(parent)) return null;
  const entries = listEntries(source.text, parent);
  const entry = isSeq(parent)
    ? entries[key as number]
    : entries.find((candidate) => hasName(source, candidate.key, key));
  return entry === undefined ? null : { ...entry, parent };
}

/** Returns the key of that name in the mappings that `mapping` merges, at any depth. */
function findInherited(
  source: Source,
  mapping: ParsedNode | null,
  name?: SettingKey,
): ParsedNode | null {
  const nodes = new Set<ParsedNode | null>(isMap(mapping) ? [mapping] : []);
  for (const node of nodes) {
    if (isSeq(node)) for (const item of node.items) nodes.add(resolve(source, item));
    if (!isMap(node)) continue;
    for (const { key, value } of node.items) {
      if (isMergeKey(key)) nodes.add(resolve(source, value));
      if (node !== mapping && hasName(source, key, name)) return key;
    }
  }
  return null;
}

/** A replaced value keeps its own anchor, whereas a removed one does not. */
function refuseLostAnchors(source: Source, slot: Slot, next: { value: unknown } | null): void {
  const start = next === null ? slot.start : slot.headEnd;
  const end = skipSpaces(source.text, slot.end);
  for (const [alias, { target, role }] of source.aliases) {
    if (alias.range[0] < slot.end) continue;
    const isLost =
      target === slot.node
        ? next === null || role === 'key' || (role === 'merge' && !isMapping(next.value))
        : target.range[0] >= start && target.range[0] <= end;
    if (!isLost) continue;
    throw new EditError(
      `the alias on line ${lineOf(source, alias)} needs the anchored value on line ${lineOf(source, target)}; replace or remove that alias first`,
    );
  }
}

function findStyle(source: Source, offset: number, model?: ParsedNode | null): Style {
  const { text, mapStep, listStep } = source;
  const start = nextLine(text, offset);
  const following = text.slice(start, skip(text, start, /[ \t\n]+/y)).split('\n');
  const nextIndent = following.reduce(
    (max, blank) => Math.max(max, blank.includes('\t') ? Infinity : blank.length),
    0,
  );
  const quote = isScalar(model) && model.type !== 'PLAIN' ? text.charAt(model.range[0]) : '';
  return { mapStep, listStep, nextIndent, quote, keyQuote: '' };
}

/** Returns the start of the line after an entry and the comments that are indented below it. */
function skipInnerComments(text: string, { start, end }: Range): number {
  const comment = new RegExp(`\\n* {${columnAt(text, start) + 1},}#[^\\n]*\\n`, 'y');
  return skip(text, nextLine(text, end), comment);
}

/** `addition` is a list or mapping with the one new entry. */
function addEntry(source: Source, slot: Slot, addition: object): Splice[] {
  const { text } = source;
  const collection = slot.node as Collection;
  const entries = listEntries(text, collection);
  const list = { start: collection.range[0], end: collection.range[1], entries };
  const last = entries.at(-1);
  if (last === undefined && isBlank(text, list)) return replaceValue(source, slot, addition);

  const offset = last && !collection.flow ? skipInnerComments(text, last) : list.end;
  const quoteOf = (node?: ParsedNode | null): string =>
    isScalar(node) && node.type?.startsWith('QUOTE') ? text.charAt(node.range[0]) : '';
  const keyQuote = entries.every(({ key }) => quoteOf(key)) ? quoteOf(last?.key) : '';
  const quote = isSeq(collection) ? quoteOf(last?.node) : keyQuote;
  const style = { ...findStyle(source, offset - 1), quote, keyQuote };
  if (last !== undefined && !collection.flow) {
    const column = columnAt(text, last.start);
    const lines = prefix(' '.repeat(column), printBlock(addition, column, style));
    return [insert(offset, `${lines.join('\n')}\n`)];
  }
  const [key, value] = must(Object.entries(addition)[0], 'there is a new entry');
  const entry = isSeq(collection)
    ? printInline(value, style, true)
    : printFlowPair(key, value, style);
  if (last !== undefined && collection.srcToken === undefined)
    return [insert(last.start, '{'), insert(last.end, `, ${entry}}`)];
  return appendEntry(text, list, entry, ' '.repeat(style.mapStep));
}

function removeSlot(source: Source, slot: Slot, outer: Slot): Splice[] {
  const { text } = source;
  const parent = outer.node as Collection;
  const entries = listEntries(text, parent);
  if (parent.srcToken?.type === 'flow-collection')
    return removeEntries(text, { start: parent.range[0], end: parent.range[1], entries }, [slot]);
  if (entries.length === 1) return replaceValue(source, outer, isSeq(parent) ? [] : {});

  const end = isBlockCollection(slot.node)
    ? skipInnerComments(text, slot)
    : nextLine(text, slot.end);
  if (!startsLine(text, slot.start)) {
    // The entry shares its line with a dash, which the next entry takes over if it follows directly.
    const next = skipSpaces(text, end);
    return next === entries[1]?.start
      ? [cut(slot.start, next)]
      : [cut(skipSpacesBack(text, slot.start), end - 1)];
  }
  const start = skipSpacesBack(text, slot.start);
  const above = source.blockScalars.findLast(({ range }) => range[1] <= start);
  if (above === undefined || text.slice(above.range[1], start).trim() !== '')
    return [cut(start, end)];
  // The block scalar above would absorb indented comments and, with "+", blank lines.
  const next = skip(text, end, /[ \t\n]+/y);
  const blankLines = text.slice(end, next).replace(/[ \t]/g, '');
  const isKeeping = /^.\d?\+/.test(text.slice(above.range[0], above.range[0] + 3));
  const indent = ' '.repeat(Math.min(columnAt(text, next), slot.start - start));
  return [replace(start, next, (isKeeping ? '' : blankLines) + indent)];
}

/** Returns true if an explicit tag also describes the new value. */
function fitsTag(tag: string, value: unknown): boolean {
  if (tag === '!!str') return typeof value === 'string';
  return tag === '!!seq' ? Array.isArray(value) : tag === '!!map' && isMapping(value);
}

function replaceValue(source: Source, slot: Slot, value: unknown): Splice[] {
  const { text } = source;
  const { node, parent, tag, headEnd } = slot;
  const isEmpty = node === null || node.range[0] === node.range[1];
  const isBlock = isBlockCollection(node);
  const entries = isCollection(node) ? listEntries(text, node) : [];
  const isBare = isCollection(node) && node.srcToken?.type !== 'flow-collection';
  let start = isEmpty ? headEnd : isBare ? findSpan(text, node).start : node.range[0];
  let end = isBlock ? nextLine(text, entries.at(-1)?.end ?? slot.end) - 1 : slot.end;
  const style = findStyle(source, end, isSeq(node) ? entries[0]?.node : isEmpty ? null : node);
  const splices: Splice[] = [];
  if (tag !== undefined && !fitsTag(tag.source, value)) {
    const tagEnd = tag.offset + tag.source.length;
    splices.push(
      startsLine(text, tag.offset) || text[tag.offset - 1] !== ' '
        ? cut(tag.offset, tagEnd)
        : cut(skipSpacesBack(text, tag.offset), tagEnd),
    );
  }

  const column = columnAt(text, slot.start);
  const colon = node !== null ? '' : parent?.flow ? ':' : `\n${' '.repeat(column)}:`;
  if (parent?.flow || (entries.length > 0 && !isBlock && hasEntries(value))) {
    const layout = startsLine(text, end - 1) ? findLayout(text, { start, end, entries }) : null;
    const inline = printInline(value, style, true, layout);
    return [...splices, replace(start, end, isEmpty ? `${colon} ${inline}` : inline)];
  }

  const step = isSeq(parent) ? 2 : Array.isArray(value) ? style.listStep : style.mapStep;
  let inner = parent === null ? 0 : column + step;
  let lead = isEmpty ? `${colon} ` : '';
  if (node?.srcToken?.type === 'block-scalar') {
    const body = nextLine(text, start);
    if (typeof value === 'string' && body < end && !/\d/.test(text.slice(start, start + 3)))
      inner = Math.max(indentAt(text, skip(text, body, /\s+/y)).length, column + 1);
    splices.push(cut(body - 1, end));
    end = skip(text, start, /[|>+\-\d]/y);
  }
  const isOnOwnLine = !isEmpty && startsLine(text, start);
  if (!hasEntries(value)) {
    if (isBlock && isOnOwnLine && parent !== null) {
      splices.push(cutLines(text, { start, end }));
      [start, end, lead] = [headEnd, headEnd, ' '];
    }
  } else if (isOnOwnLine) {
    if (columnAt(text, start) > column || Array.isArray(value) === isSeq(node))
      inner = columnAt(text, start);
    [start, lead] = [skipSpacesBack(text, start), ' '.repeat(inner)];
  } else if (isSeq(parent) && headEnd === slot.start + 1) {
    if (!isEmpty) inner = columnAt(text, start);
  } else {
    [start, lead] = [skipSpacesBack(text, start), `${colon}\n${' '.repeat(inner)}`];
  }
  // The first line goes before the comment at the end of the line, and the others after it.
  const printed = lead + printBlock(value, inner, style).join('\n');
  const split = `${printed}\n`.indexOf('\n', colon.length);
  return [
    ...splices,
    replace(start, end, printed.slice(0, split)),
    insert(nextLine(text, end) - 1, printed.slice(split)),
  ];
}
