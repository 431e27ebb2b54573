// @slow
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { JsonStrictValidator } from '@cyclonedx/cyclonedx-library/Validation';
import { expect, onTestFinished, test } from 'vitest';
import { top } from '../../tools/lib/files.mjs';
import {
  describeCondaPackage,
  describeNode,
  describeNpmPackages,
} from '../../tools/release/descriptions.mjs';
import { addToInventory, createInventory } from '../../tools/release/inventory.mjs';
import { nodeVersion } from '../../tools/release/targets.mjs';

const builtPath = 'dist/lib/sbom.cdx.json';
const read = (...path: string[]) => fs.readFileSync(join(...path), 'utf8');

/** Validates a bill against the schema of CycloneDX, and returns its components. */
async function readComponents(...path: string[]) {
  const { components, specVersion } = JSON.parse(read(...path));
  expect(await new JsonStrictValidator(specVersion).validate(read(...path))).toBeNull();
  return components;
}

test("the package's bill has the bundled packages and the dependencies, in their locked versions", async () => {
  const components = await readComponents(top, builtPath);
  const licences = read(top, 'dist/lib/LICENSES.txt') + read(top, 'dist/lib/ui/LICENSES.txt');
  const bundled = licences.match(/(?<=^The (?:bundles include|web view includes) )\S+(?=:$)/gm);
  expect(bundled).toEqual(expect.arrayContaining(['aws4', 'yaml', 'preact', '@lezer/common']));
  const { dependencies, optionalDependencies } = JSON.parse(read(top, 'package.json'));
  const installed = Object.keys({ ...dependencies, ...optionalDependencies });
  expect(new Set(components.map(({ name }) => name))).toEqual(new Set([...bundled, ...installed]));

  const locked = Object.entries(JSON.parse(read(top, 'package-lock.json')).packages).map(
    ([path, { version }]) => `${path.split('node_modules/').at(-1)}@${version}`,
  );
  for (const { name, properties, purl, version } of components) {
    expect(locked).toContain(`${name}@${version}`);
    expect(purl).toBe(`pkg:npm/${name.replace('@', '%40')}@${version}`);
    expect(properties !== undefined, name).toBe(bundled.includes(name));
  }
});

test("an artefact's bill adds Node, system libraries and the installed packages, each once", async () => {
  const tree = fs.mkdtempSync(join(tmpdir(), 'doozer-sbom-'));
  onTestFinished(() => fs.rmSync(tree, { recursive: true }));
  const packages = ['.package-lock.json', 'ws', 'split2'].map((name) => `node_modules/${name}`);
  for (const path of [builtPath, ...packages])
    fs.cpSync(join(top, path), join(tree, path), { recursive: true });
  const sha256 = 'a'.repeat(64);
  const library = {
    name: 'libuv',
    version: '1.2',
    build: 'h0',
    subdir: 'linux-64',
    license: 'MIT',
  };

  createInventory(tree);
  addToInventory(tree, [
    describeNode({ sha256, url: 'http://localhost/node.tar.xz' }, ''),
    ...describeNpmPackages(tree),
  ]);
  addToInventory(tree, [
    describeCondaPackage({ ...library, sha256, files: [], extracted_package_dir: tree }),
  ]);

  const before = await readComponents(top, builtPath);
  const after = await readComponents(tree, 'sbom.cdx.json');
  const isAdded = ({ purl }) => !before.some((component) => component.purl === purl);
  expect(after.filter((component) => !isAdded(component))).toEqual(before);
  expect(after.filter(isAdded).map(({ purl }) => purl)).toEqual([
    'pkg:conda/libuv@1.2?build=h0&channel=conda-forge&subdir=linux-64',
    `pkg:generic/node@${nodeVersion}`,
    expect.stringMatching(/^pkg:npm\/split2@\d/),
  ]);
});
