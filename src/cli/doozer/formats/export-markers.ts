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
 * These are assignments, because a script that reads a variable from each line fails on a comment or a
 * blank line, and one that splits the export into words fails on a comment.
 */
export const envMarkers: ExportMarkers = {
  start: 'DOOZER_EXPORT_START=1',
  end: 'DOOZER_EXPORT_END=1',
};

/** The `.env` markers of release 0.4.0, whose exports are still read. */
const blankMarkers: ExportMarkers = { start: ' '.repeat(131), end: ' '.repeat(139) };

/** Returns true for a variable that an import skips. */
export const isMarker = (name: string): boolean => /^DOOZER_EXPORT_(?:START|END)$/.test(name);

/** Returns true if the assignment of this variable would be taken for a marker. */
export const resemblesMarker = (name: string): boolean => /DOOZER_EXPORT_(?:START|END)$/.test(name);

const toPatterns = ({ end, start }: ExportMarkers, toPattern: (marker: string) => RegExp) =>
  [toPattern(start), toPattern(end)] as const;

/** A marker may start in the middle of a line, if another export follows one that was cut off. */
const commonPatterns = [
  toPatterns(yamlMarkers, (marker) => new RegExp(marker, 'gi')),
  toPatterns(blankMarkers, (marker) => new RegExp(`(?<! )${marker}$`, 'gm')),
];

/** The start matches without its value, because a line that is cut after "=" is still valid. */
const envPatterns = [/DOOZER_EXPORT_START=/g, new RegExp(envMarkers.end, 'g')] as const;

/** Returns true if the text contains the start of an export without its end. */
export function isIncompleteExport(text: string, isYaml: boolean): boolean {
  const count = (pattern: RegExp): number => text.match(pattern)?.length ?? 0;
  const patterns = isYaml ? commonPatterns : [...commonPatterns, envPatterns];
  return patterns.some(([start, end]) => count(start) > count(end));
}

/** Matches the markers in a value, which every export must encode. */
export const anyMarker = new RegExp(
  [yamlMarkers, blankMarkers].flatMap(({ end, start }) => [start, end]).join('|'),
  'i',
);

/** Matches the further markers that a `.env` export must encode. */
export const anyEnvMarker = /DOOZER_EXPORT_(?:START|END)=/;
