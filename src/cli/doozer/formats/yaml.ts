import { type Alias, isAlias, isMap, isScalar, isSeq, type Node, type Scalar } from 'yaml';
import { limits } from '../../../base/index.ts';
import {
  isBlank,
  offsetOf,
  resolveAliases,
  yamlCauses,
} from '../../../core/documents/yaml-syntax/index.ts';
import { checkMemory } from '../files/memory-check.ts';
import type { DocumentCollector } from './collector.ts';
import { anyMarker, yamlMarkers } from './export-markers.ts';
import {
  base64Key,
  type DocumentEntry,
  decodeBase64,
  encodeBase64,
  encodeText,
  fragileCharacter,
  InputError,
  indent,
  nestEntries,
  quoteText,
  tooManyKeysError,
  toText,
  withDepthCheck,
} from './format.ts';
import { checkYamlKeyCount, parseYamlDocuments } from './yaml-tree.ts';

export const parseYaml = (text: string, collector: DocumentCollector): void =>
  withDepthCheck(() => parse(text, collector));

const standardTag = /^tag:yaml\.org,2002:(?:str|int|float|bool|null|timestamp|binary|map|seq)$/;
/** YAML allows a key of at most 1,024 characters, with its quotes, before a colon. */
const implicitKeyLengthMax = 1000;

const causes: Readonly<Record<string, string>> = {
  ...yamlCauses,
  RESOURCE_EXHAUSTION: 'the document is nested too deeply',
};

const isNull = ({ tag, type, value }: Scalar): boolean =>
  tag === undefined
    ? type === 'PLAIN' && /^(?:~|null|Null|NULL|)$/.test(String(value))
    : tag.endsWith(':null');

function parse(text: string, collector: DocumentCollector): void {
  if (text.length > limits.importYamlBytesMax) {
    throw new InputError(
      0,
      `the YAML has more than ${limits.importYamlBytesMax} bytes; use JSON, or split it`,
    );
  }
  if (collector.documentNumber === null) checkYamlKeyCount(text);
  const documents = parseYamlDocuments(text);
  const [error] = documents.flatMap(({ errors }) => errors);
  const roots = documents.flatMap((one) => (one.contents && !isBlank(one) ? [one.contents] : []));
  const contents = error === undefined ? collector.selectDocument(roots, offsetOf) : undefined;
  const noBreakSpace = isMap(contents) ? -1 : text.search(/:\u00a0/);
  if (noBreakSpace >= 0) {
    throw new InputError(
      noBreakSpace,
      'a no-break space follows the colon; replace it with an ordinary space',
    );
  }
  if (error !== undefined)
    throw new InputError(error.pos[0], `invalid YAML: ${causes[error.code] ?? error.message}`);
  if (!isMap(contents)) {
    throw new InputError(
      contents?.range[0] ?? 0,
      'expected a mapping, such as "name: value" with a space after the colon',
    );
  }
  const reader = new MappingReader(contents, collector);
  const addNode = (node: Node | null, name: string, offset: number): void => {
    if (node === null || (isScalar(node) && isNull(node))) collector.recordLoss('null', name);
    if (node === null) return collector.add({ name, body: new Uint8Array(0) }, offset);
    if (isScalar(node)) {
      const decode = node.tag?.endsWith(':binary') ? decodeBase64 : encodeText;
      return collector.add({ name, body: decode(String(node.value), offset) }, offset);
    }
    const children = reader.children(node);
    const [only] = children;
    if (children.length === 1 && only?.key === base64Key && isScalar(only.value) && name !== '') {
      return collector.add(
        { name, body: decodeBase64(String(only.value.value), only.offset) },
        offset,
      );
    }
    if (isSeq(node)) collector.recordList(name, children.length, offset);
    else collector.recordMap(name, children.length, offset);
    for (const child of children)
      addNode(child.value, collector.joinKey(name, child.key, child.offset), child.offset);
  };
  addNode(contents, '', 0);
}

type YamlChild = { readonly key: string; readonly value: Node | null; readonly offset: number };

/** Reads the children of mappings and sequences, following aliases and merge keys. */
class MappingReader {
  readonly #collector: DocumentCollector;
  readonly #targetsByAlias: ReadonlyMap<Alias, Node>;
  /** Aliases can make a small document expand exponentially. */
  #childBudget: number = limits.importKeysMax;

  constructor(root: Node, collector: DocumentCollector) {
    this.#collector = collector;
    this.#targetsByAlias = resolveAliases(root, {
      onProblem: (alias, problem) => {
        throw new InputError(offsetOf(alias), `the alias *${alias.source} ${problem}`);
      },
      onTag: (node, tag) => {
        if (standardTag.test(tag)) return;
        throw new InputError(
          offsetOf(node),
          `the tag ${tag} is not supported; put text that starts with "!" in quotes`,
        );
      },
    });
  }

  children(node: Node): YamlChild[] {
    const children = isSeq(node)
      ? this.#readSequenceItems(node.items, node)
      : this.#readMappingPairs(node);
    this.#childBudget -= children.length;
    if (this.#childBudget >= 0) return children;
    throw tooManyKeysError(offsetOf(node));
  }

  #resolveAlias(node: unknown): Node | null {
    return (isAlias(node) ? this.#targetsByAlias.get(node) : (node as Node | null)) ?? null;
  }

  #readSequenceItems(items: readonly unknown[], parent: Node): YamlChild[] {
    return items.map((item, index) => {
      checkMemory();
      const value = this.#resolveAlias(item);
      return { key: String(index), value, offset: offsetOf(value ?? parent) };
    });
  }

  #readMappingPairs(node: Node): YamlChild[] {
    if (!isMap(node))
      throw new InputError(offsetOf(node), '"<<" needs a mapping, or a list of mappings');
    const own: YamlChild[] = [];
    const bases: Node[] = [];
    for (const pair of node.items) {
      checkMemory();
      const [key, value] = [this.#resolveAlias(pair.key), this.#resolveAlias(pair.value)];
      if (!isScalar(key))
        throw new InputError(
          offsetOf(key ?? node),
          'a key is not text; put text that starts with "{" in quotes',
        );
      if (key.value !== '<<') own.push({ key: String(key.value), value, offset: offsetOf(key) });
      else
        for (const base of isSeq(value) ? value.items : [value])
          bases.push(this.#resolveAlias(base) ?? key);
    }
    const keys = new Set(own.map(({ key }) => key));
    for (const base of bases) {
      const offsetsByKey = new Map<string, number>();
      for (const child of this.children(base)) {
        const earlier = offsetsByKey.get(child.key);
        if (earlier === undefined) offsetsByKey.set(child.key, child.offset);
        else this.#collector.recordDuplicate(child.key, earlier, child.offset);
        if (!keys.has(child.key)) own.push(child);
        keys.add(child.key);
      }
    }
    return own;
  }
}

/** Quotes everything that any YAML version would read as a number, date, boolean or null. */
const formatScalar = (text: string): string =>
  /^[A-Za-z/][\w./@-]*$/.test(text) &&
  !/^(?:y|n|yes|no|on|off|true|false|null|e[-0-9]*)$/i.test(text)
    ? text
    : quoteText(text);

function formatValue(body: Uint8Array, depth: number): string {
  const text = toText(body);
  if (text === null) return `!!binary ${encodeBase64(body)}`;
  if (anyMarker.test(text)) return quoteText(text).replaceAll('#', '\\u0023');
  // Blank lines at either end, and trailing spaces, are easily lost in a block.
  const isBlock =
    text.includes('\n') && !fragileCharacter.test(text) && !/^\s|[^\S\n](?:\n|$)|\n\n$/.test(text);
  if (!isBlock) return formatScalar(text);
  const lines = text.replace(/\n$/, '').replace(/^(?=.)/gm, indent(depth + 1));
  return `${text.endsWith('\n') ? '|' : '|-'}\n${lines}`;
}

function formatKey(name: string, depth: number): string {
  const key = formatScalar(name);
  return name.length > implicitKeyLengthMax ? `? ${key}\n${indent(depth)}:` : `${key}:`;
}

export async function* printYaml(entries: AsyncIterable<DocumentEntry>): AsyncGenerator<string> {
  let isEmpty = true;
  for await (const { body, keys, sharedDirectoryCount: depth } of nestEntries(entries)) {
    if (isEmpty) yield `${yamlMarkers.start}\n`;
    let lines = indent(depth);
    for (const [index, key] of keys.entries()) {
      if (index > 0) lines += keys[index - 1] === null ? ' ' : `\n${indent(depth + index)}`;
      lines += key === null ? '-' : formatKey(key, depth + index);
    }
    yield `${lines} ${formatValue(body, depth + keys.length - 1)}\n`;
    isEmpty = false;
  }
  yield isEmpty ? '{}\n' : `${yamlMarkers.end}\n`;
}
