// A path cannot be both a file and a directory.

/** Returns a file in `paths` that is an ancestor of `path`, and would therefore have to be a directory. */
export function findFileAbove(
  path: string,
  paths: { has: (path: string) => boolean },
): string | null {
  for (let end = path.indexOf('/', 1); end > 0; end = path.indexOf('/', end + 1)) {
    if (paths.has(path.slice(0, end))) return path.slice(0, end);
  }
  return null;
}

/** Returns the `existing` files that prevent writing `wanted`, because one is below the other. */
export function findBlockingFiles(
  existing: ReadonlySet<string>,
  wanted: ReadonlySet<string>,
): Set<string> {
  const obstacles = new Set<string>();
  for (const path of existing) if (findFileAbove(path, wanted) !== null) obstacles.add(path);
  for (const path of wanted) {
    const above = findFileAbove(path, existing);
    if (above !== null) obstacles.add(above);
  }
  return obstacles;
}
