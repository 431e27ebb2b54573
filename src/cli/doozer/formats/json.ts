import { checkMemoryForSplices } from '../files/memory-check.ts';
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
import { checkJsonKeyCount, findProperty, type JsonNode, parseJsonTree } from './json-tree.ts';

export function parseJson(text: string, collector: DocumentCollector): void {
  checkMemoryForSplices(text, '\\');
  checkJsonKeyCount(text);
  const root = parseJsonTree(text);
  if (root.type === 'array') return readConsulExport(root, collector);
  if (root.type !== 'object') throw notAnObject(root);
  if (isEtcdctlOutput(root)) return readEtcdctlOutput(root, collector);
  const visit = (node: JsonNode, name: string, offset: number): void => {
    const { children } = node;
    const binary = findProperty(node, base64Key);
    if (binary?.type === 'string' && children?.length === 1 && name !== '') {
      collector.add({ name, body: decodeBase64(binary.text, binary.offset) }, offset);
    } else if (children === undefined) {
      if (node.type === 'null') collector.recordLoss('null', name);
      collector.add({ name, body: encodeText(node.text, node.offset) }, offset);
    } else {
      if (node.type === 'array') collector.recordList(name, children.length, offset);
      else collector.recordMap(name, children.length, offset);
      for (const [index, child] of children.entries()) {
        const { key, keyOffset } = child;
        visit(child, collector.joinKey(name, key ?? String(index), keyOffset), keyOffset);
      }
    }
  };
  visit(root, '', 0);
}

export async function* printJson(entries: AsyncIterable<DocumentEntry>): AsyncGenerator<string> {
  const closers: string[] = [];
  let separator = '';
  const closeTo = (depth: number): string => {
    let brackets = '';
    while (closers.length > depth) brackets += `\n${indent(closers.length)}${closers.pop()}`;
    return brackets;
  };
  yield '{';
  for await (const { body, keys, sharedDirectoryCount } of nestEntries(entries)) {
    let lines = `${closeTo(sharedDirectoryCount)}${separator}`;
    for (const [index, key] of keys.entries()) {
      if (index > 0) {
        lines += key === null ? '[' : '{';
        closers.push(key === null ? ']' : '}');
      }
      lines += `\n${indent(closers.length + 1)}${key === null ? '' : `"${key}": `}`;
    }
    const text = toText(body);
    const value = text === null ? `{ "${base64Key}": "${encodeBase64(body)}" }` : quoteText(text);
    yield `${lines}${value}`;
    separator = ',';
  }
  yield `${closeTo(0)}${separator && '\n'}}\n`;
}
