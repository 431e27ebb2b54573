// Reads JSON within the limits of an import.
import type { JSONVisitor } from 'jsonc-parser';
import { limits } from '../../../base/index.ts';
import {
  explainJsonError,
  type JsonMistake,
  type JsonNode,
  readJsonTree,
  visitJson,
} from '../../../core/documents/json-syntax/index.ts';
import { checkMemory } from '../files/memory-check.ts';
import { InputError, quoteKey, tooDeepError, tooManyKeysError, withDepthCheck } from './format.ts';

export type { JsonNode };

/** Counts the values without building a tree. @throws InputError if there are too many. */
export function checkJsonKeyCount(text: string): void {
  if (text.length <= 2 * limits.importKeysMax) return;
  // Consul and etcdctl print several values for each key, and a key with a final slash is no file.
  let [isExport, key] = [false, ''];
  let [valueCount, exportedKeyCount] = [0, 0];
  const visitor: JSONVisitor = {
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
  };
  withDepthCheck(() =>
    visitJson(text, visitor, { createError: (mistake) => toError(text, mistake) }),
  );
}

/** @throws InputError */
export function parseJsonTree(text: string): JsonNode {
  const onValue = (offset: number, depth: number): void => {
    if (depth >= limits.importDepthMax) throw tooDeepError(offset);
    checkMemory();
  };
  return withDepthCheck(() =>
    readJsonTree(text, { createError: (mistake) => toError(text, mistake), onValue }),
  );
}

function toError(text: string, { code, length, offset }: JsonMistake): InputError {
  const cause =
    explainJsonError(text, code, offset) ??
    `unexpected ${quoteKey(text.slice(offset, offset + length))}; keys and text need double quotes`;
  return new InputError(offset, `invalid JSON: ${cause}`);
}

/** Returns the value of an object's property. */
export const findProperty = (node: JsonNode, key: string): JsonNode | undefined =>
  node.children?.find((child) => child.key === key);
