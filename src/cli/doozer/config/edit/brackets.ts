// Edits entries between brackets, separated by commas: all collections of JSON, the flow
// collections of YAML, and the arrays and inline tables of TOML.
import { must } from '../../../../base/index.ts';
import {
  applySplices,
  cut,
  cutLines,
  indentAt,
  insert,
  type Range,
  type Splice,
  skip,
  skipSpaces,
  skipSpacesBack,
  startsLine,
} from './splices.ts';

/** The range includes the brackets. */
export type Brackets = Range & { readonly entries: readonly Range[] };

/** The layout of a collection that has one entry on each line. */
export type Layout = {
  /** The indentation of the closing bracket. */
  readonly indent: string;
  readonly step: string;
  readonly hasTrailingComma: boolean;
};

// None of the formats allows another's comments between entries, so one pattern serves all.
const comment = /[ \t]*(?:(?:#|\/\/)[^\n]*|\/\*.*?\*\/)/sy;
const commentOrSpace = new RegExp(`\\s+|${comment.source}`, 'sy');

function findComma(text: string, entry: Range): number | null {
  const offset = skip(text, entry.end, commentOrSpace);
  return text[offset] === ',' ? offset : null;
}

/** Returns the offset after an entry and the comma and comments on its last line. */
function skipTrailer(text: string, entry: Range): number {
  const end = skip(text, entry.end, comment);
  const next = skipSpaces(text, end);
  return text[next] === ',' ? skip(text, next + 1, comment) : end;
}

const endsLine = (text: string, offset: number): boolean => text[skipSpaces(text, offset)] === '\n';

/** Returns null unless the last entry starts a line. */
export function findLayout(text: string, { start, end, entries }: Brackets): Layout | null {
  const last = entries.at(-1);
  if (last === undefined || !startsLine(text, last.start)) return null;
  const indent = indentAt(text, startsLine(text, end - 1) ? end - 1 : start);
  const step = indentAt(text, last.start).slice(indent.length);
  return { indent, step, hasTrailingComma: findComma(text, last) !== null };
}

export const indentLayout = (layout: Layout | null): Layout | null =>
  layout && { ...layout, indent: layout.indent + layout.step };

/** Prints a collection. On one line, `padding` separates the entries from the brackets. */
export function printBrackets(
  [open, close]: '[]' | '{}',
  entries: readonly string[],
  layout: Layout | null,
  padding = '',
): string {
  if (entries.length === 0) return `${open}${close}`;
  if (layout === null) return `${open}${padding}${entries.join(', ')}${padding}${close}`;
  const lines = entries.map((entry) => `\n${layout.indent}${layout.step}${entry}`);
  return `${open}${lines.join(',')}${layout.hasTrailingComma ? ',' : ''}\n${layout.indent}${close}`;
}

/** Returns true if there is nothing between the brackets, not even a comment. */
export const isBlank = (text: string, { start, end }: Range): boolean =>
  text.slice(start + 1, end - 1).trim() === '';

/** `step` indents the first entry of a collection that has only comments. */
export function appendEntry(text: string, list: Brackets, entry: string, step: string): Splice[] {
  const last = list.entries.at(-1);
  if (last === undefined) {
    const close = list.end - 1;
    if (!startsLine(text, close)) return [insert(close, entry)];
    return [insert(close, `${step}${entry}\n${indentAt(text, close)}`)];
  }
  const comma = findComma(text, last);
  if (!startsLine(text, last.start)) {
    const end = skip(text, last.end, comment);
    const isTight = list.entries.length > 1 && text[last.start - 1] === ',';
    return [insert(endsLine(text, end) ? last.end : end, `,${isTight ? '' : ' '}${entry}`)];
  }
  const line = `\n${indentAt(text, last.start)}${entry}`;
  const end = comma === null ? skipTrailer(text, last) : skip(text, comma + 1, comment);
  const offset = endsLine(text, end) ? skipSpaces(text, end) : end;
  return comma === null
    ? [insert(last.end, ','), insert(offset, line)]
    : [insert(offset, `${line},`)];
}

/** An entry that has its lines to itself is removed with the comment at their end. */
export function removeEntries(text: string, list: Brackets, removed: readonly Range[]): Splice[] {
  const starts = new Set(removed.map((entry) => entry.start));
  const lastKept = list.entries.findLast((entry) => !starts.has(entry.start));
  const splices = removed.flatMap((entry) => {
    const comma = findComma(text, entry);
    const commaCuts = comma === null ? [] : [cut(comma, comma + 1)];
    const isFirstOnLine = startsLine(text, entry.start);
    const trailerEnd = skipTrailer(text, entry);
    if (isFirstOnLine && endsLine(text, trailerEnd))
      return [cutLines(text, { start: entry.start, end: trailerEnd }), ...commaCuts];
    const end = comma === skipSpaces(text, entry.end) ? comma + 1 : entry.end;
    const next = skipSpaces(text, end);
    const isLastOnLine =
      entry.start > (lastKept?.start ?? -1) || /^(?:[\n#]|\/\/)/.test(text.slice(next, next + 2));
    const range =
      isLastOnLine && !isFirstOnLine
        ? cut(skipSpacesBack(text, entry.start), end)
        : cut(entry.start, next);
    return [range, ...commaCuts];
  });
  if (lastKept === undefined) {
    const rest = applySplices(text.slice(0, list.end - 1), splices).slice(list.start + 1);
    return rest.trim() === '' ? [cut(list.start + 1, list.end - 1)] : splices;
  }
  const last = list.entries.at(-1) ?? lastKept;
  if (last === lastKept || findComma(text, last) !== null) return splices;
  const comma = must(findComma(text, lastKept), 'a comma separates two entries');
  return [...splices, cut(comma, comma + 1)];
}
