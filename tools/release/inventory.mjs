// The two files that list an artefact's packages: the licence notices and the bill of materials.
import { appendFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatSbom, sbomName } from '../build/sbom.mjs';

export const noticesName = 'THIRD-PARTY-LICENSES.txt';

const noticesHeading = `doozer's own licence is in LICENSE. This file has the licences of the packages beside it.
The packages inside its bundles are in dist/lib/LICENSES.txt and dist/lib/ui/LICENSES.txt.
`;

/**
 * Starts both files in an unpacked npm package. Its bill moves to the top, so that a tree has only one.
 *
 * @param {string} tree
 */
export function createInventory(tree) {
  writeFileSync(join(tree, noticesName), noticesHeading);
  renameSync(join(tree, 'dist', 'lib', sbomName), join(tree, sbomName));
}

/**
 * @param {string} tree
 * @param {import('./descriptions.mjs').Description[]} packages
 */
export function addToInventory(tree, packages) {
  appendFileSync(join(tree, noticesName), packages.map(({ notice }) => `\n${notice}`).join(''));
  const sbom = join(tree, sbomName);
  const { components } = JSON.parse(readFileSync(sbom, 'utf8'));
  writeFileSync(sbom, formatSbom([...components, ...packages.map(({ component }) => component)]));
}
