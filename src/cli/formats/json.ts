import type { Node } from 'jsonc-parser';
import type { DocumentCollector } from './collector.ts';
import { notAnObject, readConsulExport } from './consul.ts';
import { isEtcdctlOutput, readEtcdctlOutput } from './etcdctl.ts';
import {
  base64Key,
  type DocumentEntry,
  decodeBase64,
  encodeBase64,
  encodeText,
  indent,
  nestEntries,
  quoteText,
  toText,
} from './format.ts';
import { findProperty, parseJsonTree } from './json-tree.ts';

export function parseJson(text: string, collector: DocumentCollector): void {
  const root = parseJsonTree(text);
  if (root.type === 'array') return readConsulExport(root, collector);
  if (root.type !== 'object') throw notAnObject(root);
  if (isEtcdctlOutput(root)) return readEtcdctlOutput(root, collector);
  const visit = (node: Node, name: string, offset: number): void => {
    const { children } = node;
    const binary = findProperty(node, base64Key);
    if (binary?.type === 'string' && children?.length === 1 && name !== '') {
      collector.add({ name, body: decodeBase64(binary.value, binary.offset) }, offset);
    } else if (children === undefined) {
      // The source text of a number is kept, because its value may have been rounded.
      const value =
        node.type === 'string' ? node.value : text.slice(node.offset, node.offset + node.length);
      collector.add({ name, body: encodeText(value, node.offset) }, offset);
    } else {
      if (node.type === 'array') collector.recordList(name, children.length);
      for (const [index, child] of children.entries()) {
        const [key, value = child] = child.type === 'property' ? (child.children ?? []) : [];
        visit(
          value,
          collector.joinKey(name, key?.value ?? String(index), child.offset),
          child.offset,
        );
      }
    }
  };
  visit(root, '', 0);
}

export async function* printJson(entries: AsyncIterable<DocumentEntry>): AsyncGenerator<string> {
  let level = 0;
  let separator = '';
  const closeTo = (depth: number): string => {
    let braces = '';
    for (; level > depth; level--) braces += `\n${indent(level)}}`;
    return braces;
  };
  yield '{';
  for await (const { body, sharedDirectoryCount: depth, key, openedDirectories } of nestEntries(
    entries,
  )) {
    yield `${closeTo(depth)}${separator}`;
    for (const name of openedDirectories) yield `\n${indent(++level)}"${name}": {`;
    const text = toText(body);
    const value = text === null ? `{ "${base64Key}": "${encodeBase64(body)}" }` : quoteText(text);
    yield `\n${indent(level + 1)}"${key}": ${value}`;
    separator = ',';
  }
  yield `${closeTo(0)}${separator && '\n'}}\n`;
}
