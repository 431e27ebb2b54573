// A YAML or .env export that is cut off is still a valid document, so these exports start and end
// with a marker. The start marker comes before any data and is not a document on its own, so no
// part of an export can pass for a hand-written file. JSON needs none, because it ends with a bracket,
// and neither does a small .env export, which is printed in one write.

type ExportMarkers = { readonly start: string; readonly end: string };

export const yamlMarkers: ExportMarkers = {
  start: '# doozer export: start',
  end: '# doozer export: end',
};

/**
 * These lines contain only spaces, more than any editor leaves. A comment would break the scripts that
 * split an export into words, as `eval $(doozer export ...)` and `xargs` do, and a tab would break
 * `--env-file` in Node 20.
 */
export const envMarkers: ExportMarkers = { start: ' '.repeat(131), end: ' '.repeat(139) };

const allMarkers = [yamlMarkers, envMarkers];

/** A marker may start in the middle of a line, if another export follows one that was cut off. */
function countMarkers(text: string, marker: string): number {
  const pattern = marker.startsWith(' ')
    ? new RegExp(`(?<! )${marker}$`, 'gm')
    : new RegExp(marker, 'gi');
  return text.match(pattern)?.length ?? 0;
}

/** Returns true if the text contains the start of an export without its end. */
export const isIncompleteExport = (text: string): boolean =>
  allMarkers.some(({ end, start }) => countMarkers(text, start) > countMarkers(text, end));

/** Matches the markers in a value, which an export must encode. */
export const anyMarker = new RegExp(
  allMarkers.flatMap(({ end, start }) => [start, end]).join('|'),
  'i',
);
