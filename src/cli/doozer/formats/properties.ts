// Java's `.properties` format, with Spring's `#---` between documents. Keys keep their dots.
import { Properties, type PropertiesNode, type PropertyNode } from 'properties-file/parser';
import { limits } from '../../../base/index.ts';
import { bytesPerSplice, checkMemory, countOccurrences } from '../files/memory-check.ts';
import type { DocumentCollector } from './collector.ts';
import { isMarker } from './export-markers.ts';
import { encodeText, InputError, tooManyKeysError } from './format.ts';

/** The heap that the library takes for a line, as measured on Node 26. */
const bytesPerLine = 400;

/** Checks the limits before the library builds its nodes, which cannot be interrupted. */
function checkSize(text: string, collector: DocumentCollector): void {
  let keyCount = 0;
  const keyStart = /^(?<!\\\n)[ \t\f]*(?!DOOZER_EXPORT_)[^\s#!]/gm;
  for (const { index } of collector.documentNumber === null ? text.matchAll(keyStart) : [])
    if (++keyCount > limits.importKeysMax) throw tooManyKeysError(index);
  const escapeBytes = countOccurrences(text, '\\') * bytesPerSplice;
  checkMemory(collector.lineAt(text.length) * bytesPerLine + escapeBytes + text.length);
}

export function parseProperties(text: string, collector: DocumentCollector): void {
  checkSize(text, collector);
  const documents: PropertyNode[][] = [[]];
  for (const node of parseNodes(text)) {
    if (node.type === 'property') documents.at(-1)?.push(node);
    else if (/^[#!]---\s*$/.test(node.rawLine)) documents.push([]);
  }
  const offsetOf = (node?: PropertyNode): number =>
    collector.offsetOfLine(node?.startingLineNumber ?? 1);
  const properties = collector.selectDocument(
    documents.filter(({ length }) => length > 0),
    ([first]) => offsetOf(first),
  );
  if (properties === undefined) throw new InputError(0, 'there are only comments');
  for (const node of properties) {
    if (isMarker(node.key)) continue;
    const offset = offsetOf(node);
    // Java and the library disagree on whether the next line then starts an entry or a comment.
    if (node.rawLines[0]?.trim() === '\\')
      throw new InputError(offset, 'the line contains only a backslash; remove it');
    const name = collector.joinKey('', node.key, offset);
    collector.add({ name, body: encodeText(node.value, offset) }, offset);
  }
}

function parseNodes(text: string): readonly PropertiesNode[] {
  try {
    return new Properties(text).nodes;
  } catch (error) {
    // The library's error has no position.
    const offset = text.search(/^(?![ \t\f]*[#!])(?:[^\\\n]|\\.)*?\\u(?![0-9a-fA-F]{4})/m);
    if (!(error instanceof Error) || !error.message.includes('unicode')) throw error;
    throw new InputError(
      Math.max(0, offset),
      '\\u needs four hexadecimal digits; write a backslash as \\\\',
    );
  }
}
