import { parse, TomlDate, TomlError } from 'smol-toml';
import { limits } from '../../base/index.ts';
import { DocumentError } from './document-error.ts';
import { defineKey, ValueChecker } from './value-checker.ts';

/** @throws DocumentError */
export function parseToml(text: string): unknown {
  const checker = new ValueChecker(text);
  // The library's tables have no prototype, which some schemas and comparisons reject.
  const copy = (value: unknown, depth: number): unknown => {
    checker.countValue(null, depth);
    if (typeof value !== 'object' || value === null || value instanceof TomlDate) return value;
    if (Array.isArray(value)) return value.map((item) => copy(item, depth + 1));
    const mapping = {};
    for (const [key, child] of Object.entries(value))
      defineKey(mapping, key, copy(child, depth + 1));
    return mapping;
  };
  const table = parseTable(text);
  rejectImpossibleDates(text);
  return Object.keys(table).length === 0 ? undefined : copy(table, 0);
}

function parseTable(text: string): object {
  try {
    return parse(text, { integersAsBigInt: 'asNeeded', maxDepth: limits.documentDepthMax + 1 });
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    // The lines after the first quote the document.
    const [cause = ''] = error.message.replace('Invalid TOML document: ', '').split('\n');
    const advice = cause === 'invalid value' ? '; put text in double quotes' : '';
    throw new DocumentError(error.line, `invalid TOML: ${cause}${advice}`);
  }
}

/**
 * The library reads 30 February as a day in March. It rejects day 99, but only in a date, so that
 * replacement tells a date from the same text in a string or a comment.
 */
function rejectImpossibleDates(text: string): void {
  const marked = text.replace(/\d{4}-\d\d-(?:29|3[01])/g, (day) =>
    new TomlDate(day).toJSON()?.startsWith(day) ? day : `${day.slice(0, -2)}99`,
  );
  try {
    if (marked !== text) parseTable(marked);
  } catch (error) {
    // Two keys may have become the same.
    if (!(error instanceof DocumentError) || error.message.includes('date')) throw error;
  }
}
