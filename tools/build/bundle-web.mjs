// Bundles the web view's page for the browser. Each `import()` in it becomes a file of its own.
import { readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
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
    plugins: [withoutSideEffects, withOnlyUsedCode],
  });
  const imports = Object.values(metafile.outputs).flatMap((output) => output.imports);
  const builtin = imports.find(({ external }) => external);
  if (builtin !== undefined) throw new Error(`The page uses ${builtin.path}, which no browser has`);
  return new Map([
    ...outputFiles.map(({ path, contents }) => [basename(path), contents]),
    ['LICENSES.txt', listLicences('The web view includes', [metafile])],
    [webComponentsName, Buffer.from(JSON.stringify(listBundledComponents([metafile])))],
  ]);
}

const withOnlyUsedCode = {
  name: 'with-only-used-code',
  setup({ onLoad }) {
    onLoad({ filter: /\.tsx?$/ }, ({ path }) => ({
      contents: bypassIndexes(inlineLimits(readFileSync(path, 'utf8')), path),
      loader: 'default',
    }));
  },
};

/** Replaces each `limits.NAME` with its value, so that the page omits the hundreds of other limits. */
function inlineLimits(source) {
  if (!/^import \{[^}]*\blimits\b/m.test(source)) return source;
  const inlined = source.replace(/(?<![\w.#/])limits\.(\w+)/g, (text, name) =>
    typeof limits[name] === 'number' ? `(${limits[name]})` : text,
  );
  // esbuild would count even an unused import when it assigns files to chunks.
  const withoutImport = inlined.replace(/^(import \{[^}]*)\blimits\b,?/m, '$1');
  return /(?<![\w.#/])limits\b(?! [a-z])/.test(
    withoutImport.replaceAll(/\/\*[\s\S]*?\*\/|\/\/ .*/g, ''),
  )
    ? inlined
    : withoutImport;
}

/**
 * Imports each name from its own file. Through an index.ts, esbuild would put everything that the
 * operations use of that module into a chunk that the first view loads.
 */
const bypassIndexes = (source, path) =>
  source.replaceAll(/^import \{([^}]*)\} from '(\.[^']*\/index\.ts)';/gm, (_, list, specifier) => {
    const index = join(dirname(path), specifier);
    const fileByName = listExports(index);
    const toImport = (name) =>
      `import { ${name} } from ${JSON.stringify(fileByName.get(name) ?? index)};`;
    return splitNames(list)
      .filter((name) => name !== '' && !name.startsWith('type '))
      .map(toImport)
      .join('');
  });

const exportsByIndex = new Map();

const listExports = (index) =>
  exportsByIndex.getOrInsertComputed(index, () => {
    const groups = [
      ...readFileSync(index, 'utf8').matchAll(/^export \{([^}]*)\} from '([^']+)'/gm),
    ];
    return new Map(
      groups.flatMap(([, list, from]) =>
        splitNames(list).map((name) => [name, join(dirname(index), from)]),
      ),
    );
  });

const splitNames = (list) => list.split(',').map((name) => name.trim());

/** Lets esbuild omit the files behind a module's index.ts that the page does not use. */
const withoutSideEffects = {
  name: 'without-side-effects',
  setup({ onResolve }) {
    const pureAreas = ['base', 'core', 'protocol', 'io', 'client', 'agent', 'operations'].map(
      (name) => join(top, 'src', name),
    );
    // Only files that the page omits may import this.
    onResolve({ filter: /^node:zlib$/ }, () => ({ external: true, sideEffects: false }));
    onResolve({ filter: /\.ts$/ }, ({ path, resolveDir }) => {
      const file = resolve(resolveDir, path);
      const isPure = pureAreas.some((area) => file.startsWith(area));
      return isPure ? { path: file, sideEffects: false } : undefined;
    });
  },
};
