// Writes bills of materials in CycloneDX's JSON format. They have no time or serial number, so that
// builds are reproducible.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PackageURL } from 'packageurl-js';
import { top } from '../lib/files.mjs';
import { listIncludedPackages } from './included-packages.mjs';

/** @typedef {{ type: string, name: string, version: string, purl: string }} Component */

export const sbomName = 'sbom.cdx.json';
const bundledProperty = { name: 'cdx:npm:package:bundled', value: 'true' };

const readManifest = (directory) =>
  JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'));

/** @returns {Component} */
export function toNpmComponent({ license, name, version }) {
  const [scope, baseName] = name.startsWith('@') ? name.split('/') : [undefined, name];
  return {
    type: 'library',
    name,
    version,
    purl: new PackageURL('npm', scope, baseName, version).toString(),
    ...(license && { licenses: [{ expression: license }] }),
  };
}

/** @returns {Component[]} */
export const listBundledComponents = (metafiles) =>
  listIncludedPackages(metafiles).map(({ directory }) => ({
    ...toNpmComponent(readManifest(join(top, directory))),
    properties: [bundledProperty],
  }));

/**
 * Returns the direct dependencies, whose versions are pinned. The user's package manager chooses the
 * versions of indirect ones.
 *
 * @returns {Component[]}
 */
export function listDependencyComponents() {
  const { dependencies, optionalDependencies } = readManifest(top);
  // An optional package may not be installed here.
  const { packages } = JSON.parse(readFileSync(join(top, 'package-lock.json'), 'utf8'));
  return Object.keys({ ...dependencies, ...optionalDependencies }).map((name) => ({
    ...toNpmComponent({ name, ...packages[`node_modules/${name}`] }),
    ...(name in optionalDependencies && { scope: 'optional' }),
  }));
}

/**
 * Merges components with the same package URL, such as the bundled and the installed copy of a package.
 *
 * @param {Component[]} components
 */
export function formatSbom(components, manifest = readManifest(top)) {
  const merged = new Map();
  for (const component of components) {
    const { purl } = component;
    merged.set(purl, { 'bom-ref': purl, ...merged.get(purl), ...component });
  }
  const purls = [...merged.keys()].sort();
  const doozer = toNpmComponent(manifest);
  const sbom = {
    bomFormat: 'CycloneDX',
    specVersion: '1.6',
    version: 1,
    metadata: { component: { 'bom-ref': doozer.purl, ...doozer, type: 'application' } },
    components: purls.map((purl) => merged.get(purl)),
  };
  return Buffer.from(`${JSON.stringify(sbom, null, 2)}\n`);
}
