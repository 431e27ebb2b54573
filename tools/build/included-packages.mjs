const packageDirectory = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/;

/**
 * Returns the packages that esbuild has read for some bundles, each with the files that it has read.
 *
 * @param {import('esbuild').Metafile[]} metafiles
 * @returns {{ directory: string, files: string[] }[]} Paths are relative to the project root.
 */
export function listIncludedPackages(metafiles) {
  const inputs = metafiles.flatMap((metafile) => Object.keys(metafile.inputs));
  const directories = new Set(inputs.flatMap((path) => path.match(packageDirectory) ?? []));
  return [...directories].sort().map((directory) => ({
    directory,
    files: inputs.filter((path) => path.startsWith(`${directory}/`)),
  }));
}
