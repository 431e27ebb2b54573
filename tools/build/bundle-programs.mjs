// Bundles each program into one CommonJS file, which src/cli/launch loads with a V8 code cache.

import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { build } from 'esbuild';
import { top } from '../lib/files.mjs';
import { lazyCroner, packageFiles } from './bundle-packages.mjs';

/** The packages that most starts need, which are included so that the cache covers them. */
const includedPackages = ['commander', 'ws', 'msgpackr', 'pino', 'prom-client'];
/** Included, but evaluated on first use, because commands import other parts of `io/system`. */
const loggerPackage = 'pino';
/** Included packages require these at once, but doozer rarely or never uses what needs them. */
const deferredForPackages = [
  'child_process',
  'https',
  'tls',
  'zlib',
  'querystring',
  'worker_threads',
  'v8',
];
/** Native addons that ws uses if they are installed. */
const optionalAddons = ['bufferutil', 'utf-8-validate'];

const common = {
  absWorkingDir: top,
  outdir: join(top, 'dist', 'lib'),
  outExtension: { '.js': '.cjs' },
  write: false,
  bundle: true,
  platform: 'node',
  format: 'cjs',
};
const source = join(top, 'src');
const entryPoint = (name) => join(source, 'cli', 'launch', `${name}.ts`);

/** Returns the launcher and the programs. */
export async function bundlePrograms() {
  const [launcher, ...programs] = await Promise.all([
    build({ ...common, entryPoints: [entryPoint('launch')], plugins: [withoutSideEffects] }),
    // A command sends too little to make up for loading the addon.
    ...['doozer', 'doozer-quick'].map((name) =>
      bundleProgram(name, { 'process.env.WS_NO_BUFFER_UTIL': 'true' }),
    ),
    ...['doozerd', 'copier'].map((name) => bundleProgram(name, {})),
  ]);
  const files = programs.flatMap(({ outputFiles }) => outputFiles);
  return {
    metafiles: programs.map(({ metafile }) => metafile),
    outputFiles: [
      ...launcher.outputFiles,
      ...files.map(({ path, text }) => ({ path, contents: toAscii(text) })),
    ],
  };
}

const bundleProgram = (name, define) =>
  build({
    ...common,
    entryPoints: [entryPoint(`${name}-program`)],
    metafile: true,
    external: optionalAddons,
    // Leave out msgpackr's native addon, which only decodes.
    alias: { msgpackr: join(top, 'node_modules', 'msgpackr', 'index.js') },
    // A cached script cannot use `import()`, so esbuild turns it into `require`.
    supported: { 'dynamic-import': false },
    banner: {
      js: "'use strict';\nconst moduleUrl = require('node:url').pathToFileURL(__filename);",
    },
    define: { 'import.meta.url': 'moduleUrl', ...define },
    plugins: [lazyCroner, loadOnUse, withoutSideEffects],
  });

/** Loads Node's modules, and the packages that are not included, when an export is first read. */
const loadOnUse = {
  name: 'load-on-use',
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /./, namespace: 'on-use' }, ({ path }) =>
      path === loggerPackage ? undefined : { external: true },
    );
    onResolve({ filter: /^[@a-z]/ }, ({ path, importer, kind }) => {
      if (kind === 'entry-point') return undefined;
      const name = path.replace(/^node:/, '');
      const isDeferred = importer.startsWith(source)
        ? name === loggerPackage || !includedPackages.includes(name)
        : deferredForPackages.includes(name);
      if (!isDeferred) return undefined;
      const file = packageFiles.has(name) ? `./${packageFiles.get(name)}` : name;
      return { path: isBuiltin(path) ? `node:${name}` : file, namespace: 'on-use' };
    });
    // esbuild copies the own properties of an imported module but keeps its prototype, so the proxy
    // is the prototype. It stores each export, so that only the first read is slow.
    onLoad({ filter: /./, namespace: 'on-use' }, ({ path }) => ({
      resolveDir: top,
      contents: `module.exports = Object.create(new Proxy({}, {
        get(_, key, receiver) {
          if (key === '__esModule') return false;
          const value = require('${path}')[key];
          Object.defineProperty(receiver, key, { value });
          return value;
        },
      }));`,
    }));
  },
};

/** Lets esbuild omit the files behind an index.ts that a program does not use. */
const withoutSideEffects = {
  name: 'without-side-effects',
  setup({ onResolve }) {
    onResolve({ filter: /^\./ }, ({ path, resolveDir }) =>
      resolveDir.startsWith(source)
        ? { path: join(resolveDir, path), sideEffects: false }
        : undefined,
    );
  },
};

/** The launcher reads Latin-1, which is fastest. esbuild escapes all but comments and patterns. */
const toAscii = (text) =>
  Buffer.from(
    text.replaceAll(
      /[\u0080-\uffff]/g,
      (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`,
    ),
  );
