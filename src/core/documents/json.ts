import { explainJsonError, visitJson } from './json-syntax/index.ts';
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
  visitJson(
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
    },
    {
      allowsEmpty: true,
      createError: ({ code, offset }) =>
        checker.createError(
          offset,
          `invalid JSON: ${explainJsonError(text, code, offset) ?? 'keys and text need double quotes'}`,
        ),
    },
  );
  return root;
}
