// Offsets in a text, and replacements of its ranges.

export type Range = { readonly start: number; readonly end: number };
export type Splice = Range & { readonly text: string };

export const replace = (start: number, end: number, text: string): Splice => ({ start, end, text });
export const insert = (offset: number, text: string): Splice => replace(offset, offset, text);
export const cut = (start: number, end: number): Splice => replace(start, end, '');

/** Ranges may overlap. Insertions at one offset keep their order. */
export function applySplices(text: string, splices: readonly Splice[]): string {
  let result = '';
  let offset = 0;
  for (const splice of splices.toSorted((a, b) => a.start - b.start)) {
    result += text.slice(offset, splice.start) + splice.text;
    offset = Math.max(offset, splice.end);
  }
  return result + text.slice(offset);
}

export const lineStart = (text: string, offset: number): number =>
  offset === 0 ? 0 : text.lastIndexOf('\n', offset - 1) + 1;

/** Returns the offset after the line break that ends the line. */
export const nextLine = (text: string, offset: number): number => text.indexOf('\n', offset) + 1;

export const cutLines = (text: string, { start, end }: Range): Splice =>
  cut(lineStart(text, start), nextLine(text, end));

/** Returns the offset after all successive matches of a sticky pattern. */
export function skip(text: string, offset: number, pattern: RegExp): number {
  let end = offset;
  pattern.lastIndex = offset;
  while (pattern.test(text)) end = pattern.lastIndex;
  return end;
}

export const skipSpaces = (text: string, offset: number): number => skip(text, offset, /[ \t]+/y);

export function skipSpacesBack(text: string, offset: number): number {
  let start = offset;
  while (text[start - 1] === ' ' || text[start - 1] === '\t') start--;
  return start;
}

export const startsLine = (text: string, offset: number): boolean =>
  (text[skipSpacesBack(text, offset) - 1] ?? '\n') === '\n';

/** Returns the indentation of the line that contains `offset`. */
export function indentAt(text: string, offset: number): string {
  const start = lineStart(text, offset);
  return text.slice(start, skipSpaces(text, start));
}
