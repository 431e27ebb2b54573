// Prints new YAML text that versions 1.1 and 1.2 read alike.
import { isMapping } from '../../../../core/documents/index.ts';
import { type Layout, printBrackets } from './brackets.ts';
import { doubleQuote, Literal, printNumber, unprintable } from './edit.ts';

export type Style = {
  /** The indentation of a mapping below its key. */
  readonly mapStep: number;
  /** The indentation of a list below its key, which may be 0. */
  readonly listStep: number;
  /** The first character of the scalar to imitate: a quote, `|` or `>`. Any other means plain. */
  readonly quote: string;
  readonly keyQuote: string;
  /** The indentation of the following text, which a block scalar must exceed or it would absorb it. */
  readonly nextIndent: number;
};

/** Each matches strings that some version of YAML reads as another type. */
const otherTypes = [
  /^(?:~|null|true|false|y|n|yes|no|on|off|=|<<)$/i,
  /^[-+]?(?:\.inf|\.nan|0[box][\da-f_]+|[\d_]*(?::[0-5]?\d)*(?:\.[\d_]*)?(?:e[-+]?\d+)?)$/i,
  /^\d{4}-\d\d?-\d\d?(?:$|[t ]+\d)/i,
];
const syntax = /^(?:[ ?:,[\]{}#&*!|>'"%@`]|- |---|\.\.\.)|: | #|[: ]$|\t/;

function printString(value: string, quote: string, isFlow: boolean): string {
  if (quote === '"' || value.includes('\n') || unprintable.test(value)) return doubleQuote(value);
  if (quote === "'") return `'${value.replaceAll("'", "''")}'`;
  const isPlain =
    !syntax.test(value) &&
    !(isFlow && /[,[\]{}:?]/.test(value)) &&
    !otherTypes.some((pattern) => pattern.test(value));
  return isPlain ? value : doubleQuote(value);
}

export const printFlowPair = (key: string, value: unknown, style: Style): string =>
  `${printString(key, style.keyQuote, true)}: ${printInline(value, style, true)}`;

/** Prints a value in flow style. `isFlow` is true between brackets. */
export function printInline(
  value: unknown,
  style: Style,
  isFlow: boolean,
  layout: Layout | null = null,
): string {
  if (Array.isArray(value)) {
    const items = value.map((item) => printInline(item, style, true));
    return printBrackets('[]', items, layout);
  }
  if (isMapping(value)) {
    const pairs = Object.entries(value).map(([key, item]) => printFlowPair(key, item, style));
    return printBrackets('{}', pairs, layout);
  }
  if (typeof value === 'string') return printString(value, style.quote, isFlow);
  if (value instanceof Literal) return value.text;
  if (value instanceof Date) return `!!timestamp ${value.toISOString()}`;
  if (value instanceof Uint8Array) return `!!binary "${Buffer.from(value).toString('base64')}"`;
  if (typeof value !== 'number') return String(value);
  return Number.isFinite(value)
    ? printNumber(value)
    : String(value).replace('Infinity', '.inf').replace('NaN', '.nan');
}

export const hasEntries = (value: unknown): value is object =>
  (Array.isArray(value) || isMapping(value)) && Object.keys(value).length > 0;

/**
 * Returns the lines of a value in block style, whose entries or content start in `column`. The first
 * line is not indented.
 */
export function printBlock(value: unknown, column: number, style: Style): string[] {
  if (typeof value === 'string') return printBlockString(value, column, style);
  if (!hasEntries(value)) return [printInline(value, style, false)];
  const indent = ' '.repeat(column);
  const entries = Object.entries(value).map(([key, item]) => {
    if (Array.isArray(value)) return prefix('- ', printBlock(item, column + 2, style));
    const name = `${printString(key, style.keyQuote, false)}:`;
    const inner = column + (Array.isArray(item) ? style.listStep : style.mapStep);
    const lines = printBlock(item, inner, style);
    return hasEntries(item)
      ? [name, ...prefix(' '.repeat(inner), lines)]
      : prefix(`${name} `, lines);
  });
  return entries.flatMap((lines, i) => (i === 0 ? lines : prefix(indent, lines)));
}

export const prefix = (text: string, lines: readonly string[]): string[] =>
  lines.with(0, text + lines[0]);

function printBlockString(value: string, column: number, style: Style): string[] {
  const isWanted = /[|>]/.test(style.quote) || (value.includes('\n') && !/["']/.test(style.quote));
  // Leading and trailing blank space would need indicators that depend on the surrounding text.
  const isPossible =
    column > style.nextIndent &&
    !/^\s|^$|\n[ \t]*\n$|\n[ \t]+$/.test(value) &&
    !unprintable.test(value);
  if (!isWanted || !isPossible) return [printString(value, style.quote, false)];
  const content = value.replace(/\n$/, '');
  const isFolded = style.quote === '>' && !/\n[ \t]/.test(content);
  const lines = (isFolded ? content.replace(/\n+/g, '$&\n') : content).split('\n');
  return [
    `${isFolded ? '>' : '|'}${content === value ? '-' : ''}`,
    ...lines.map((line) => line && ' '.repeat(column) + line),
  ];
}
