// Edits JSON with comments.

import { type Node, parseTree } from 'jsonc-parser';
import { must } from '../../../../base/index.ts';
import { isMapping } from '../../../../core/documents/index.ts';
import {
  appendEntry,
  type Brackets,
  findLayout,
  indentLayout,
  isBlank,
  type Layout,
  printBrackets,
  removeEntries,
} from './brackets.ts';
import { type Edit, EditError, type Editor, Literal, nest, printNumber } from './edit.ts';
import { indentAt, type Range, replace, type Splice } from './splices.ts';

export const editJson: Editor = (text, edit) => ({ splices: findSplices(text, edit) });

const toRange = (node: Node): Range => ({ start: node.offset, end: node.offset + node.length });

const toBrackets = (node: Node): Brackets => ({
  ...toRange(node),
  entries: (node.children ?? []).map(toRange),
});

function findSplices(text: string, edit: Edit): Splice[] {
  let node = must(parseTree(text, [], { allowTrailingComma: true }), 'the document has a value');
  /** The layout of the collection that contains `node`. */
  let outer: Layout | null = { indent: '', step: '  ', hasTrailingComma: false };
  let depth = 0;
  for (const key of edit.keys) {
    const entry =
      typeof key === 'number'
        ? node.children?.[key]
        : node.children?.find((property) => property.children?.[0]?.value === key);
    if (entry === undefined) break;
    if (edit.kind === 'remove' && depth === edit.keys.length - 1)
      return removeEntries(text, toBrackets(node), [toRange(entry)]);
    outer = findLayout(text, toBrackets(node));
    node = typeof key === 'number' ? entry : must(entry.children?.[1], 'a property has a value');
    depth++;
  }
  if (edit.kind === 'remove') return [];

  const list = toBrackets(node);
  const [key, ...rest] = edit.keys.slice(depth);
  const layout =
    list.entries.length > 0
      ? findLayout(text, list)
      : outer && { ...outer, indent: indentAt(text, node.offset) };
  if (key === undefined || node.children === undefined || isBlank(text, list))
    return [replace(list.start, list.end, print(nest(edit.keys.slice(depth), edit.value), layout))];
  const value = print(nest(rest, edit.value), indentLayout(layout));
  const entry =
    typeof key === 'number' ? value : JSON.stringify(key) + findColon(text, node) + value;
  return appendEntry(text, list, entry, layout?.step ?? '  ');
}

/** Returns the colon of an object's last property, with the spaces around it. */
function findColon(text: string, object: Node): string {
  const [key, value] = object.children?.at(-1)?.children ?? [];
  const colon = key && value ? text.slice(toRange(key).end, value.offset) : '';
  return /^ ?: ?$/.test(colon) ? colon : ': ';
}

function print(value: unknown, layout: Layout | null): string {
  const inner = indentLayout(layout);
  if (Array.isArray(value)) {
    const items = value.map((item) => print(item, inner));
    return printBrackets('[]', items, layout);
  }
  if (isMapping(value)) {
    const properties = Object.entries(value).map(
      ([key, item]) => `${JSON.stringify(key)}: ${print(item, inner)}`,
    );
    return printBrackets('{}', properties, layout);
  }
  if (value instanceof Literal) return value.text;
  if (value instanceof Date || value instanceof Uint8Array)
    throw new EditError('there are no dates or binary values in JSON; set a string instead');
  if (typeof value !== 'number')
    return typeof value === 'string' ? JSON.stringify(value) : String(value);
  if (Number.isFinite(value)) return printNumber(value);
  throw new EditError('a number in JSON must be finite; set a string instead');
}
