// The history records one gap for all files that came and went in a directory. Its path is that of a file
// named "..." there, so that it is stored and sent like the gap of a file.
import type { Glob } from './glob.ts';
import type { Path } from './path.ts';

const gapName = '...';

/** Returns the path of the gap for the directory of the file at `path`. */
export const toDirectoryGap = (path: string): Path =>
  (path.slice(0, path.lastIndexOf('/') + 1) + gapName) as Path;

export const isDirectoryGap = (path: string): boolean => path.endsWith(`/${gapName}`);

/** Returns true if `gapPath` is the gap of a directory in which `glob` may match a file. */
export function mayMatchDirectoryGap(glob: Glob, gapPath: string): boolean {
  if (!isDirectoryGap(gapPath)) return false;
  const prefix = gapPath.slice(0, -gapName.length);
  return glob.mayStartWith(prefix) && !glob.literalPrefix.includes('/', prefix.length);
}
