import { diffArrays } from 'diff';
import { type LineMasker, splitLines } from '../core/secrets/index.ts';

const contextLines = 3;
/** Bounds the work for one diff. */
export const diffMsMax = 300;

/**
 * `other` is the line that replaced this one or that this one replaced. A `skipped` row stands for
 * `number` unchanged lines, and an `omitted` one says in `text` which of them do not fit.
 */
export type Row = {
  kind: 'same' | 'removed' | 'added' | 'skipped' | 'omitted';
  number: number;
  text: string;
  other?: string | undefined;
};

const replaceAll = (before: string[], after: string[]) => [
  { value: before, removed: true, added: false },
  { value: after, removed: false, added: true },
];

/** Compares two lists. If that takes too long, reports everything as replaced. */
export const compare = (before: string[], after: string[], timeout: number) =>
  diffArrays(before, after, { timeout }) ?? replaceAll(before, after);

/** Compares the real lines, and shows them through `mask`, if there is one. */
export function toRows(
  before: string,
  after: string,
  mask: LineMasker | null,
): { rows: Row[]; hasGivenUp: boolean } {
  const [oldLines, newLines] = [splitLines(before), splitLines(after)];
  const found = diffArrays(oldLines, newLines, { timeout: diffMsMax });
  const changes = found ?? replaceAll(oldLines, newLines);
  const rows: Row[] = [];
  let [oldNumber, newNumber] = [1, 1];
  changes.forEach(({ value, added, removed }, i) => {
    if (added || removed) {
      const neighbour = changes[removed ? i + 1 : i - 1];
      const isPaired =
        (neighbour?.added || neighbour?.removed) && neighbour.value.length === value.length;
      const first = added ? newNumber : oldNumber;
      // A removal precedes the addition that replaces it.
      const otherFirst = added ? oldNumber - value.length : newNumber;
      const show = (text: string, isNew: boolean, number: number): string =>
        (isNew ? mask?.(null, number - 1) : mask?.(number - 1, null)) ?? text;
      value.forEach((text, k) => {
        rows.push({
          kind: added ? 'added' : 'removed',
          number: first + k,
          text: show(text, added, first + k),
          other: isPaired ? show(neighbour.value[k] ?? '', !added, otherFirst + k) : undefined,
        });
      });
      if (added) newNumber += value.length;
      else oldNumber += value.length;
      return;
    }
    const head = i === 0 ? 0 : contextLines;
    const tail = i === changes.length - 1 ? 0 : contextLines;
    const skipped = value.length - head - tail;
    value.forEach((text, k) => {
      if (skipped < 2 || k < head || k >= head + skipped)
        rows.push({
          kind: 'same',
          number: newNumber + k,
          text: mask?.(oldNumber + k - 1, newNumber + k - 1) ?? text,
        });
      else if (k === head) rows.push({ kind: 'skipped', number: skipped, text: '' });
    });
    oldNumber += value.length;
    newNumber += value.length;
  });
  return { rows, hasGivenUp: found === undefined };
}

/** Returns about `max` rows. If the cut falls into a replacement, its two sides share the remaining rows. */
export function limitRows(rows: readonly Row[], max: number): readonly Row[] {
  if (rows.length <= max) return rows;
  const isChanged = (row: Row | undefined) => row?.kind === 'removed' || row?.kind === 'added';
  let [start, end] = [max, max];
  while (isChanged(rows[end])) end += 1;
  while (end > max && isChanged(rows[start - 1])) start -= 1;
  const omit = (number: number, text: string): Row[] =>
    number > 0 ? [{ kind: 'omitted', number, text }] : [];
  const side = (kind: Row['kind']) => rows.slice(start, end).filter((row) => row.kind === kind);
  const [removed, added, room] = [side('removed'), side('added'), max - start];
  const cut = (own: Row[], other: Row[], text: string): Row[] => {
    const count = Math.max(room - other.length, Math.ceil(room / 2));
    return [...own.slice(0, count), ...omit(own.length - count, text)];
  };
  return [
    ...rows.slice(0, start),
    ...cut(removed, added, 'more removed line'),
    ...cut(added, removed, 'more added line'),
    ...omit(rows.length - end, 'more line'),
  ];
}
