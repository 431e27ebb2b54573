import { printParseErrorCode, visit } from 'jsonc-parser';
import { explainJsonError } from './json-errors.ts';
import { defineKey, ValueChecker } from './value-checker.ts';

type OpenValue = {
  readonly value: unknown[] | Record<string, unknown>;
  readonly offsetByKey: Map<string, number>;
};

/** Parses JSON, in which comments and trailing commas are allowed. @throws DocumentError */
export function parseJson(text: string): unknown {
  const checker = new ValueChecker(text);
  const open: OpenValue[] = [];
  let root: unknown;
  let key = '';
  const add = (value: unknown, offset: number): void => {
    checker.countValue(offset, open.length);
    const parent = open.at(-1)?.value;
    if (parent === undefined) root = value;
    else if (Array.isArray(parent)) parent.push(value);
    else defineKey(parent, key, value);
  };
  const begin = (value: OpenValue['value'], offset: number): void => {
    add(value, offset);
    open.push({ value, offsetByKey: new Map() });
  };
  visit(
    text,
    {
      onObjectBegin: (offset) => begin({}, offset),
      onArrayBegin: (offset) => begin([], offset),
      onObjectEnd: () => void open.pop(),
      onArrayEnd: () => void open.pop(),
      onObjectProperty: (name, offset) => {
        checker.addKey(open.at(-1)?.offsetByKey ?? new Map(), name, offset);
        key = name;
      },
      onLiteralValue: (value: unknown, offset, length) => {
        const isUnsafe = typeof value === 'number' && !Number.isSafeInteger(value);
        const source = isUnsafe ? text.slice(offset, offset + length) : '';
        add(/^-?\d+$/.test(source) ? BigInt(source) : value, offset);
      },
      onError: (code, offset) => {
        const cause = explainJsonError(text, printParseErrorCode(code), offset);
        throw checker.createError(
          offset,
          `invalid JSON: ${cause ?? 'keys and text need double quotes'}`,
        );
      },
    },
    { allowTrailingComma: true, allowEmptyContent: true },
  );
  return root;
}
