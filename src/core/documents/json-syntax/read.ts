import { type JSONVisitor, printParseErrorCode, visit } from 'jsonc-parser';
import { must } from '../../../base/index.ts';

/** `code` is the library's name for it, such as `CommaExpected`. */
export type JsonMistake = {
  readonly code: string;
  readonly offset: number;
  readonly length: number;
};

type JsonOptions = {
  /** Returns what to throw at the first mistake. */
  readonly createError: (mistake: JsonMistake) => Error;
  readonly allowsEmpty?: boolean;
};

export function visitJson(
  text: string,
  visitor: JSONVisitor,
  { allowsEmpty = false, createError }: JsonOptions,
): void {
  const onError: JSONVisitor['onError'] = (error, offset, length) => {
    throw createError({ code: printParseErrorCode(error), offset, length });
  };
  visit(
    text,
    { ...visitor, onError },
    { allowTrailingComma: true, allowEmptyContent: allowsEmpty },
  );
}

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

type TreeOptions = Pick<JsonOptions, 'createError'> & {
  /** May throw to enforce a limit. `depth` counts the open lists and objects. */
  readonly onValue?: (offset: number, depth: number) => void;
};

/** Returns a tree that keeps offsets, duplicate keys and the source text of numbers. */
export function readJsonTree(text: string, { createError, onValue }: TreeOptions): JsonNode {
  const roots: JsonNode[] = [];
  const open = [roots];
  let [key, keyOffset]: [string | null, number | null] = [null, null];
  const add = (type: JsonNode['type'], offset: number, own: string, children?: JsonNode[]) => {
    open.at(-1)?.push({ type, offset, key, keyOffset: keyOffset ?? offset, text: own, children });
    [key, keyOffset] = [null, null];
    if (children !== undefined) open.push(children);
    onValue?.(offset, open.length - 1);
  };
  const visitor: JSONVisitor = {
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
  };
  visitJson(text, visitor, { createError });
  return must(roots[0], 'an empty text is a mistake');
}
