// Bundles each package that is not installed with doozer into one file, which the other bundles share.
// Installed as they are, these packages and their dependencies would take ten times the space.
import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { build } from 'esbuild';
import { top } from '../lib/files.mjs';

/** The specifiers that the source imports, other than those of `dependencies` in package.json. */
const specifiers = [
  ...['@bufbuild/protobuf/wire', '@peculiar/asn1-schema', '@peculiar/asn1-x509', 'aws4'],
  ...['chrono-node/en', 'croner', 'diff', 'dotenv', 'jsonc-parser'],
  ...['prom-client', 'properties-file/parser', 'smol-toml', 'toml-eslint-parser', 'yaml'],
  ...['@smithy/core/config', '@smithy/fetch-http-handler'],
];

/** These have most of their code in common, so one file exports the names of all of them. */
const awsProviders = [
  ...['login', 'sso'].map((name) => `@aws-sdk/credential-provider-${name}`),
  ...['@aws-sdk/core/client', '@aws-sdk/nested-clients/sts', '@smithy/credential-provider-imds'],
];

const toBaseName = (specifier) =>
  awsProviders.includes(specifier)
    ? 'package-aws-providers'
    : `package-${specifier.replace('@', '').replaceAll('/', '-')}`;

const specifiersByBaseName = Map.groupBy([...specifiers, ...awsProviders], toBaseName);

/** The file of each specifier in dist/lib. */
export const packageFiles = new Map(
  [...specifiers, ...awsProviders].map((name) => [name, `${toBaseName(name)}.cjs`]),
);

/**
 * Returns the specifier with which a bundle loads an installed package. msgpackr's main entry would load
 * a native addon that only decodes, and would share the application's global extensions with doozer.
 */
export const toInstalledSpecifier = (name) =>
  name === 'msgpackr' ? 'msgpackr/index-no-eval' : name;

export const bundlePackages = () =>
  build({
    absWorkingDir: top,
    entryPoints: Object.fromEntries(
      specifiersByBaseName.keys().map((name) => [name, `entry:${name}`]),
    ),
    outdir: join(top, 'dist', 'lib'),
    outExtension: { '.js': '.cjs' },
    write: false,
    bundle: true,
    platform: 'node',
    format: 'cjs',
    minify: true,
    keepNames: true,
    lineLimit: 200,
    metafile: true,
    // jsonc-parser's `main` hides its imports from a bundler.
    mainFields: ['module', 'main'],
    // The warning concerns later versions of AWS's packages, which a user of doozer does not choose.
    define: { 'process.env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED': '"true"' },
    plugins: [packageEntries],
  });

const packageEntries = {
  name: 'package-entries',
  setup({ onLoad, onResolve }) {
    onResolve({ filter: /^entry:/ }, ({ path }) => ({ path: path.slice(6), namespace: 'entry' }));
    onLoad({ filter: /./, namespace: 'entry' }, ({ path }) => {
      const modules = specifiersByBaseName.get(path).map((name) => `require('${name}')`);
      const exported = modules.length === 1 ? modules[0] : `Object.assign({}, ${modules})`;
      return { contents: `module.exports = ${exported};`, resolveDir: top };
    });
    // One package may use another, whose state they must share.
    onResolve({ filter: /^[@a-z]/ }, ({ path, importer }) =>
      specifiers.includes(path) && importer !== toBaseName(path)
        ? { path: `./${packageFiles.get(path)}`, external: true }
        : undefined,
    );
  },
};

/** Makes `loadCroner` load the bundled copy. It must stay both synchronous and lazy, which no `import` is. */
export const lazyCroner = {
  name: 'lazy-croner',
  setup({ initialOptions, onLoad }) {
    const load =
      initialOptions.format === 'cjs'
        ? "require('croner')"
        : `process.getBuiltinModule('module').createRequire(import.meta.url)('./${packageFiles.get('croner')}')`;
    onLoad({ filter: /connect[\\/]load-croner\.ts$/ }, () => ({
      contents: `let croner; export const loadCroner = () => (croner ??= ${load});`,
    }));
  },
};

/** Makes a bundle of the library load these files, and leaves installed packages external. */
export const fromPackageFiles = {
  name: 'from-package-files',
  setup({ initialOptions, onLoad, onResolve }) {
    lazyCroner.setup({ initialOptions, onLoad });
    onResolve({ filter: /^\.\/package-.*\.cjs$/ }, () => ({ external: true }));
    onResolve({ filter: /^import:/ }, ({ path }) => ({ path: path.slice(7), namespace: 'import' }));
    onResolve({ filter: /^[@a-z]/ }, ({ path, kind }) => {
      if (kind === 'entry-point' || isBuiltin(path)) return undefined;
      if (!packageFiles.has(path))
        return { path: toInstalledSpecifier(path), external: true, sideEffects: false };
      if (kind === 'dynamic-import')
        return {
          errors: [
            {
              text: `import("${path}") would lack its names; import a module that re-exports them`,
            },
          ],
        };
      const file = `./${packageFiles.get(path)}`;
      return initialOptions.format === 'cjs'
        ? { path: file, external: true }
        : { path: file, namespace: 'require', sideEffects: false };
    });
    // An ES module cannot import the names of such a file, and has no `require`.
    onLoad({ filter: /./, namespace: 'require' }, ({ path }) => ({
      contents: `module.exports = require('import:${path}').default;`,
    }));
    onLoad({ filter: /./, namespace: 'import' }, ({ path }) => ({
      contents: `export { default } from '${path}';`,
    }));
  },
};
