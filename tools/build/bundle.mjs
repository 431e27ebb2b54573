// Bundles the library into dist/lib, because loading hundreds of files doubles the startup
// time, and adds the programs. The library has two forms, and each environment loads only one of them:
//
// - ES modules, which Node uses for both `import` and `require`.
// - CommonJS with its packages included, for jest, bundlers and Bun. jest cannot load ES modules by
//   default, ws cannot run in an ES module bundle, and Bun and jsdom replace ws with their own version.
import { readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { basename, join, relative, sep } from 'node:path';
import { build } from 'esbuild';
import { top } from '../lib/files.mjs';
import { bundlePackages, fromPackageFiles, lazyCroner, packageFiles } from './bundle-packages.mjs';
import { bundlePrograms } from './bundle-programs.mjs';
import { bundleWeb, webComponentsName } from './bundle-web.mjs';
import { generateDeclarations } from './declarations.ts';
import { listLicences } from './licences.mjs';
import { formatSbom, listBundledComponents, listDependencyComponents, sbomName } from './sbom.mjs';

/** Files of src/server/embed that `startNode` starts as a thread or a process. */
const startedByName = ['node-worker', 'node-copier'];
export const licenceByIncludedPackage = {
  ws: 'LICENSE',
  msgpackr: 'LICENSE',
  croner: 'LICENSE',
  'jsonc-parser': 'LICENSE.md',
  'smol-toml': 'LICENSE',
  yaml: 'LICENSE',
};

const source = (file) => join(top, 'src', file);
const lib = join(top, 'dist', 'lib');
/** Uses forward slashes on Windows too, as `filesUnder` does. */
const nameInLib = (path) => relative(lib, path).replaceAll(sep, '/');
const library = { doozer: 'client/connect', node: 'server/embed', stores: 'client/stores' };
const common = {
  absWorkingDir: top,
  metafile: true,
  outdir: lib,
  write: false,
  bundle: true,
  platform: 'node',
  // An application's bundler may be unable to parse it.
  supported: { using: false },
};

/** Returns the contents of the bundles, their types and the web view, by path from dist/lib. */
export async function bundle() {
  const [declarations, webFiles, ...results] = await Promise.all([
    generateDeclarations(Object.values(library)),
    bundleWeb(),
    bundleModules(),
    bundleClient(),
    bundleEmbeddedNode(),
    bundleStores(),
    bundlePrograms(),
    bundlePackages(),
  ]);
  const outputs = results.flatMap(({ outputFiles }) => outputFiles);
  const files = new Map(outputs.map(({ path, contents }) => [nameInLib(path), finish(contents)]));
  const add = (name, text) => files.set(nameInLib(join(lib, name)), Buffer.from(text));
  const metafiles = results.flatMap((result) => result.metafiles ?? result.metafile);
  files.set('LICENSES.txt', listLicences('The bundles include', metafiles));
  const components = [
    ...listBundledComponents(metafiles),
    ...JSON.parse(webFiles.get(webComponentsName)),
    ...listDependencyComponents(),
  ];
  files.set(sbomName, formatSbom(components));
  const names = results[0].metafile.outputs['dist/lib/doozer.js'].exports.join(', ');
  add(
    'doozer-bundled.js',
    `import doozer from './doozer.cjs';\nexport const { ${names} } = doozer;\n`,
  );
  add(
    'stores.js',
    "import stores from './stores.cjs';\nexport const { rateLimitStore, sessionStore } = stores;\n",
  );
  // The declarations are CommonJS, so that both kinds of module can import them.
  add('types/package.json', '{ "type": "commonjs" }\n');
  for (const [name, directory] of Object.entries(library)) {
    add(`${name}.d.ts`, `export * from './types/${directory}/index.js';\n`);
  }
  for (const [name, contents] of declarations) add(join('types', name), contents);
  for (const [name, contents] of webFiles) files.set(`ui/${name}`, contents);
  add('on-demand.json', JSON.stringify(listOnDemandFiles(webFiles, results[0].metafile)));
  return files;
}

const finish = (contents) =>
  Buffer.from(restoreClassNames(relocateUrls(Buffer.from(contents).toString())));

/** Points the URLs with which the source names a script, or a file in dist/lib, at the bundle's directory. */
const relocateUrls = (text) =>
  text
    .replaceAll(/(new URL\("\.\/[\w-]+)\.ts"/g, '$1.js"')
    .replaceAll(/new URL\("(?:\.\.\/)+dist\/lib\//g, 'new URL("./');

/**
 * esbuild renames a class that refers to itself, and loggers print that name. Its `keepNames` would also slow down
 * the creation of every function.
 */
const restoreClassNames = (text) =>
  text.replaceAll(/ = class _([A-Z]\w*)(?: extends [\w.]+)? \{$/gm, '$& static name = "$1";');

/** Lists the files that a node first reads after its start, for src/server/daemon/installation.ts. */
function listOnDemandFiles(webFiles, { outputs }) {
  const copier = new Set(['dist/lib/node-copier.js']);
  for (const file of copier)
    for (const { external, path } of outputs[file].imports) if (!external) copier.add(path);
  return {
    ui: [...webFiles.keys()].filter((name) => /\.(js|css)$/.test(name)).map((name) => `ui/${name}`),
    'node-copier.js': [...copier].map((path) => basename(path)),
    ...Object.fromEntries([...packageFiles].map(([specifier, file]) => [specifier, [file]])),
  };
}

const bundleModules = () =>
  build({
    ...common,
    entryPoints: {
      'guard-main': source('cli/kit/process/guard-main.ts'),
      doozer: source(`${library.doozer}/index.ts`),
      node: source(`${library.node}/index.ts`),
      ...Object.fromEntries(startedByName.map((name) => [name, source(`server/embed/${name}.ts`)])),
    },
    splitting: true,
    format: 'esm',
    plugins: [fromPackageFiles],
  });

function bundleClient() {
  const notices = Object.entries(licenceByIncludedPackage).map(
    ([name, file]) =>
      `This file includes ${name}:\n\n${readFileSync(join(top, 'node_modules', name, file), 'utf8')}`,
  );
  return build({
    ...commonJs('doozer'),
    banner: { js: `/*!\n${notices.join('\n')}*/` },
    // Leave out the optional native addons of ws and msgpackr.
    alias: {
      msgpackr: join(top, 'node_modules', 'msgpackr', 'index.js'),
      // Its `main` hides its imports from a bundler.
      'jsonc-parser': join(top, 'node_modules', 'jsonc-parser', 'lib', 'esm', 'main.js'),
    },
    define: { 'process.env.WS_NO_BUFFER_UTIL': 'true', 'process.env.WS_NO_UTF_8_VALIDATE': 'true' },
    minifySyntax: true,
    inject: [join(top, 'tools', 'build', 'bundle-globals.mjs')],
    plugins: [lazyCroner, builtinsWithoutRequire],
  });
}

const bundleEmbeddedNode = () =>
  build({
    ...commonJs('node'),
    banner: {
      js: "'use strict';\nconst moduleUrl = require('node:url').pathToFileURL(__filename);",
    },
    define: {
      'import.meta.url': 'moduleUrl',
      'process.env.WS_NO_BUFFER_UTIL': 'true',
      'process.env.WS_NO_UTF_8_VALIDATE': 'true',
    },
    minifySyntax: true,
    inject: [join(top, 'tools', 'build', 'bundle-globals.mjs')],
    plugins: [sharedWithClient, fromPackageFiles],
  });

/** The stores have one form, and work with a client of either. */
const bundleStores = () =>
  build({
    ...commonJs('stores'),
    minifySyntax: true,
    plugins: [operationsOnly, builtinsWithoutRequire],
  });

/** Keeps a second copy of the client out of the stores, which only create the steps of transactions. */
const operationsOnly = {
  name: 'operations',
  setup({ onResolve }) {
    onResolve({ filter: /./ }, ({ kind, path, resolveDir }) => {
      if (kind === 'entry-point' || isBuiltin(path)) return undefined;
      const target = path.startsWith('.') ? { path: join(resolveDir, path) } : { external: true };
      return { ...target, sideEffects: false };
    });
  },
};

const commonJs = (name) => ({
  ...common,
  entryPoints: { [name]: source(`${library[name]}/index.ts`) },
  format: 'cjs',
  outExtension: { '.js': '.cjs' },
});

/** An ES module bundle has no `require`, not even for Node's own modules. */
const builtinsWithoutRequire = {
  name: 'builtins',
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^[a-z]/ }, ({ path }) =>
      isBuiltin(path) ? { path: path.replace(/^node:/, ''), namespace: 'builtin' } : undefined,
    );
    onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule('${path}');`,
    }));
  },
};

/** Makes `doozer/node` use the client and the error class of `doozer`, so that `instanceof` works. */
const sharedWithClient = {
  name: 'shared',
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^\.\/doozer\.cjs$/ }, () => ({ external: true }));
    // jsdom would replace the installed ws with its stub for browsers.
    onResolve({ filter: /^ws$/ }, () => ({ path: join(top, 'node_modules', 'ws', 'wrapper.mjs') }));
    onLoad({ filter: /client[\\/]connect[\\/]index\.ts$/ }, () => ({
      contents: "export { connect } from './doozer.cjs';",
    }));
    onLoad({ filter: /base[\\/]errors\.ts$/ }, ({ suffix }) =>
      suffix === '?own'
        ? undefined
        : {
            contents:
              "export * from './errors.ts?own'; export { ClusterError } from './doozer.cjs';",
          },
    );
  },
};
