// Parses JSON into a tree that keeps offsets, duplicate keys and the source text of numbers.
import { type JSONVisitor, type ParseError, printParseErrorCode, visit } from 'jsonc-parser';
import { limits } from '../../base/index.ts';
import { explainJsonError } from '../../core/documents/index.ts';
import { checkMemory } from '../files/memory-check.ts';
import { InputError, quoteKey, tooDeepError, tooManyKeysError, withDepthCheck } from './format.ts';

/** A value with its key. The library's own tree has three nodes for that, and cannot be interrupted. */
export type JsonNode = {
  readonly type: 'object' | 'array' | 'string' | 'number' | 'boolean' | 'null';
  readonly offset: number;
  /** `null` except in an object. */
  readonly key: string | null;
  /** The offset of the key, or else of the value. */
  readonly keyOffset: number;
  /** The contents of a string, or the source text of another scalar, which is never rounded. */
  readonly text: string;
  readonly children: JsonNode[] | undefined;
};

/** Allows comments and trailing commas. @throws InputError at the first mistake. */
function visitJson(text: string, visitor: JSONVisitor): void {
  const onError: JSONVisitor['onError'] = (error, offset, length) => {
    throw new InputError(offset, `invalid JSON: ${describeError(text, { error, offset, length })}`);
  };
  withDepthCheck(() => visit(text, { ...visitor, onError }, { allowTrailingComma: true }));
}

/** Counts the values without building a tree. @throws InputError if there are too many. */
export function checkJsonKeyCount(text: string): void {
  if (text.length <= 2 * limits.importKeysMax) return;
  // Consul and etcdctl print several values for each key, and a key with a final slash is no file.
  let [isExport, key] = [false, ''];
  let [valueCount, exportedKeyCount] = [0, 0];
  visitJson(text, {
    onObjectProperty: (name, _offset, _length, _line, _column, getPath) => {
      key = name;
      if (isExport || (name !== 'flags' && name !== 'raft_term')) return;
      const [parent, ...others] = getPath();
      isExport = others.length === 0 && parent === (name === 'flags' ? 0 : 'header');
    },
    onLiteralValue: (value, offset) => {
      valueCount++;
      if (key === 'key' && !String(value).endsWith('/')) exportedKeyCount++;
      if ((isExport ? exportedKeyCount : valueCount) > limits.importKeysMax)
        throw tooManyKeysError(offset);
    },
  });
}

/** @throws InputError */
export function parseJsonTree(text: string): JsonNode {
  const roots: JsonNode[] = [];
  const open = [roots];
  let [key, keyOffset]: [string | null, number | null] = [null, null];
  const add = (type: JsonNode['type'], offset: number, own: string, children?: JsonNode[]) => {
    open.at(-1)?.push({ type, offset, key, keyOffset: keyOffset ?? offset, text: own, children });
    [key, keyOffset] = [null, null];
    if (children !== undefined && open.push(children) > limits.importDepthMax)
      throw tooDeepError(offset);
    checkMemory();
  };
  visitJson(text, {
    onObjectBegin: (offset) => add('object', offset, '', []),
    onArrayBegin: (offset) => add('array', offset, '', []),
    onObjectEnd: () => open.pop(),
    onArrayEnd: () => open.pop(),
    onObjectProperty: (name, offset) => {
      [key, keyOffset] = [name, offset];
    },
    onLiteralValue: (value, offset, length) => {
      const type = value === null ? 'null' : (typeof value as 'string' | 'number' | 'boolean');
      add(type, offset, type === 'string' ? value : text.slice(offset, offset + length));
    },
  });
  const [root] = roots;
  if (root === undefined) throw new InputError(0, 'invalid JSON: it is empty');
  return root;
}

function describeError(text: string, { error, length, offset }: ParseError): string {
  return (
    explainJsonError(text, printParseErrorCode(error), offset) ??
    `unexpected ${quoteKey(text.slice(offset, offset + length))}; keys and text need double quotes`
  );
}

/** Returns the value of an object's property. */
export const findProperty = (node: JsonNode, key: string): JsonNode | undefined =>
  node.children?.find((child) => child.key === key);
