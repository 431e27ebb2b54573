// Locates the entries, anchors and aliases of a YAML document in its text.
import {
  type Alias,
  type CST,
  isAlias,
  isCollection,
  isMap,
  isPair,
  isScalar,
  isSeq,
  type Pair,
  type ParsedNode,
  visit,
  type YAMLMap,
  type YAMLSeq,
} from 'yaml';
import { must } from '../../../../base/index.ts';
import { readYaml, typedScalars } from '../../../../core/documents/yaml-syntax/index.ts';
import { lineStart, type Range } from './splices.ts';

export type Collection = YAMLMap.Parsed | YAMLSeq.Parsed;

/** An item of a list or a pair of a mapping, without the comments around it. */
export type Entry = Range & {
  readonly key: ParsedNode | null;
  /** Null for a key without a colon. */
  readonly node: ParsedNode | null;
  /** The offset after the value's dash or colon, anchor and tag. */
  readonly headEnd: number;
  readonly tag: CST.SourceToken | undefined;
};

export type Source = {
  readonly text: string;
  readonly root: Collection;
  readonly aliases: ReadonlyMap<Alias.Parsed, AliasUse>;
  readonly blockScalars: readonly ParsedNode[];
  readonly mapStep: number;
  readonly listStep: number;
};

type AliasUse = { readonly target: ParsedNode; readonly role: 'key' | 'merge' | 'value' };

export const columnAt = (text: string, offset: number): number => offset - lineStart(text, offset);

export const isBlockCollection = (node: ParsedNode | null): boolean =>
  isCollection(node) && !node.flow;

export const isMergeKey = (key: unknown): boolean => isScalar(key) && typeof key.value === 'symbol';

export function readSource(text: string): Source {
  const documents = readYaml(text, { ...typedScalars, keepSourceTokens: true });
  const document = must(
    documents.find(({ contents }) => isCollection(contents)),
    'one document has settings',
  );
  const anchors = new Map<string, ParsedNode>();
  const aliases = new Map<Alias.Parsed, AliasUse>();
  const blockScalars: ParsedNode[] = [];
  const steps: { map?: number; list?: number } = {};
  visit(document, {
    Node(position, visited, path) {
      const node = visited as ParsedNode;
      const parent = path.at(-1);
      if (isAlias(node)) {
        const pair = isSeq(parent) ? path.at(-2) : parent;
        const isMerged = isPair(pair) && isMergeKey(pair.key);
        const role = position === 'key' ? 'key' : isMerged ? 'merge' : 'value';
        aliases.set(node, {
          target: must(anchors.get(node.source), 'an alias has an anchor'),
          role,
        });
      } else if (node.anchor !== undefined) anchors.set(node.anchor, node);
      if (node.srcToken?.type === 'block-scalar') blockScalars.push(node);
      if (position === 'value' && isBlockCollection(node)) {
        const column = (collection: unknown) =>
          columnAt(text, findSpan(text, collection as Collection).start);
        steps[isMap(node) ? 'map' : 'list'] ??= column(node) - column(path.at(-2));
      }
    },
  });
  const mapStep = steps.map || steps.list || 2;
  const root = document.contents as Collection;
  return { text, root, aliases, blockScalars, mapStep, listStep: steps.list ?? mapStep };
}

const isSignificant = ({ type }: CST.SourceToken): boolean =>
  !['space', 'newline', 'comment', 'comma'].includes(type);

export function listEntries(text: string, collection: Collection): Entry[] {
  const tokens = listTokens(collection);
  return collection.items.map((item, i) =>
    toEntry(text, item, must(tokens[i], 'an item has tokens')),
  );
}

function listTokens(collection: Collection): CST.CollectionItem[] {
  if (isMap(collection)) return collection.items.flatMap((pair) => pair.srcToken ?? []);
  const { items } = collection.srcToken as { items: CST.CollectionItem[] };
  return items.filter((item) => item.value ?? item.sep ?? item.start.some(isSignificant));
}

function toEntry(
  text: string,
  item: ParsedNode | Pair<ParsedNode, ParsedNode | null>,
  tokens: CST.CollectionItem,
): Entry {
  const [key, node] = isPair(item) ? [item.key, item.value] : [null, item];
  // A pair in a flow list is a mapping without brackets, and all of its tokens belong to that pair.
  const isBarePair = key === null && tokens.sep !== undefined;
  const head = isBarePair ? [] : ((key ? tokens.sep : tokens.start) ?? []).filter(isSignificant);
  const last = head.at(-1);
  const start = tokens.start.find(isSignificant)?.offset ?? (key ?? node).range[0];
  const headEnd = last ? last.offset + last.source.length : key ? findEnd(text, key) : start;
  const isEmpty = node === null || node.range[0] === node.range[1];
  const end = isEmpty ? headEnd : findEnd(text, node);
  return { start, end, key, node, headEnd, tag: head.find(({ type }) => type === 'tag') };
}

/** Returns the range from the first to the last entry of a collection without brackets. */
export function findSpan(text: string, collection: Collection): Range {
  const entries = listEntries(text, collection);
  const { start } = must(entries[0], 'a collection without brackets has an entry');
  return { start, end: entries.at(-1)?.end ?? start };
}

/** The library's range of a block node includes line breaks and comments after it. */
function findEnd(text: string, node: ParsedNode): number {
  if (isCollection(node) && node.srcToken?.type !== 'flow-collection')
    return findSpan(text, node).end;
  return node.range[1] - (text[node.range[1] - 1] === '\n' ? 1 : 0);
}
