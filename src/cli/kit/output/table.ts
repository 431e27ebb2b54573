import { escapeControls, formatDuration } from '../../../base/index.ts';

/** Formats rows as aligned columns, two spaces apart. The last column is not padded. */
export function formatTable(cells: readonly (readonly string[])[]): string {
  // A line feed in stored text would look like another row.
  const rows = cells.map((row) => row.map((cell) => escapeControls(cell)));
  const widths: number[] = [];
  for (const row of rows) {
    row.forEach((cell, i) => {
      widths[i] = Math.max(widths[i] ?? 0, cell.length);
    });
  }
  const line = (row: readonly string[]) =>
    row
      .map((cell, i) => (i === row.length - 1 ? cell : cell.padEnd(widths[i] ?? 0)))
      .join('  ')
      .trimEnd();
  return rows.map((row) => `${line(row)}\n`).join('');
}

/** Formats an elapsed time in whole seconds. An unknown one is `-`. */
export const formatElapsed = (ms: number | null): string =>
  ms === null ? '-' : formatDuration(ms - (ms % 1000));
