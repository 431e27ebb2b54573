// Bundles the web view's page for the browser. Each `import()` in it becomes a file of its own.
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { build } from 'esbuild';
import { limits } from '../../src/base/index.ts';
import { top } from '../lib/files.mjs';
import { listLicences } from './licences.mjs';
import { listBundledComponents } from './sbom.mjs';

/** The page's part of the bill of materials. */
export const webComponentsName = 'components.json';

/** Returns the contents of the page's files by name. */
export async function bundleWeb() {
  const { metafile, outputFiles } = await build({
    absWorkingDir: top,
    entryPoints: ['src/web/main.tsx', 'src/web/styles/main.css', 'src/web/icon.svg'],
    entryNames: '[name]',
    loader: { '.svg': 'copy' },
    // Nothing is written, but splitting needs a directory.
    outdir: join(top, 'dist'),
    write: false,
    bundle: true,
    splitting: true,
    format: 'esm',
    target: 'es2023',
    minify: true,
    metafile: true,
    plugins: [withoutSideEffects, withInlineLimits],
  });
  return new Map([
    ...outputFiles.map(({ path, contents }) => [basename(path), contents]),
    ['LICENSES.txt', listLicences('The web view includes', [metafile])],
    [webComponentsName, Buffer.from(JSON.stringify(listBundledComponents([metafile])))],
  ]);
}

/** Replaces each `limits.NAME` with its value, so that the page omits the hundreds of other limits. */
const withInlineLimits = {
  name: 'with-inline-limits',
  setup({ onLoad }) {
    onLoad({ filter: /\.tsx?$/ }, ({ path }) => {
      const source = readFileSync(path, 'utf8');
      if (!/^import \{[^}]*\blimits\b/m.test(source)) return undefined;
      const contents = source.replace(/(?<![\w.#/])limits\.(\w+)/g, (text, name) =>
        typeof limits[name] === 'number' ? `(${limits[name]})` : text,
      );
      return { contents, loader: 'default' };
    });
  },
};

/** Lets esbuild omit the files behind a module's index.ts that the page does not use. */
const withoutSideEffects = {
  name: 'without-side-effects',
  setup({ onResolve }) {
    const pureAreas = ['base', 'core', 'protocol', 'io', 'client', 'agent', 'operations'].map(
      (name) => join(top, 'src', name),
    );
    onResolve({ filter: /^\..*\.ts$/ }, ({ path, resolveDir }) => {
      const file = join(resolveDir, path);
      const isPure = pureAreas.some((area) => file.startsWith(area));
      return isPure ? { path: file, sideEffects: false } : undefined;
    });
  },
};
