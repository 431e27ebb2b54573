/** The endings of the files that show a job. No etcd key has one, because its path ends with `=`. */
const indexedSuffixes = [
  '.schedule',
  '.once',
  '.layout',
  '.process',
  '.share/workers/plan',
  '.queue/marker',
];

/**
 * Returns true for a path that the tree also lists in a small index. It is also true for a glob that
 * matches only such paths, so a walk with that glob examines no other file.
 */
export function isIndexed(pathOrGlob: string): boolean {
  return pathOrGlob.includes('.') && indexedSuffixes.some((suffix) => pathOrGlob.endsWith(suffix));
}
