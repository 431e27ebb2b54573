// Assembles the npm package `doozer-client` from the library's self-contained form in dist/lib, so
// that it has the same code and types as `doozer`, and no dependencies.
import { readFileSync } from 'node:fs';
import { join, relative, sep } from 'node:path';
import { top } from '../lib/files.mjs';
import { licenceByIncludedPackage } from './bundle.mjs';
import { collectDeclarations } from './declarations.ts';
import { formatSbom, sbomName } from './sbom.mjs';

const readme = `# doozer-client

The client library of doozer, without the server and the commands. It has no dependencies.

\`\`\`ts
import { connect } from 'doozer-client';

const client = await connect(); // DOOZER_URI, or else 127.0.0.1:8046
\`\`\`

The API is that of the package \`doozer\`, which also contains the manual.
`;

/** Returns the contents of the package's files by path. */
export function assembleClientPackage() {
  const lib = join(top, 'dist', 'lib');
  const read = (...path) => readFileSync(join(...path));
  const { engines, license, version } = JSON.parse(read(top, 'package.json'));
  const types = './types/client/connect/index.d.ts';
  const storeTypes = './types/client/stores/index.d.ts';
  const manifest = {
    name: 'doozer-client',
    version,
    description: 'The client library of doozer, without the server and the commands.',
    license,
    type: 'module',
    engines,
    main: './doozer.cjs',
    types,
    typesVersions: { '*': { stores: [storeTypes] } },
    exports: {
      '.': {
        import: { types: './doozer.d.ts', default: './doozer-bundled.js' },
        default: { types, default: './doozer.cjs' },
      },
      './stores': {
        import: { types: './stores.d.ts', default: './stores.js' },
        default: { types: storeTypes, default: './stores.cjs' },
      },
      './package.json': './package.json',
    },
  };
  const declarations = [
    ...collectDeclarations(join(lib, storeTypes), collectDeclarations(join(lib, types))),
  ].map((file) => relative(lib, file).replaceAll(sep, '/'));
  const copied = [
    'doozer.cjs',
    'doozer-bundled.js',
    'doozer.d.ts',
    'stores.cjs',
    'stores.js',
    'stores.d.ts',
    'types/package.json',
  ];
  const components = JSON.parse(read(lib, sbomName)).components.filter(({ name }) =>
    Object.hasOwn(licenceByIncludedPackage, name),
  );
  return new Map([
    ...[...copied, ...declarations].map((name) => [name, read(lib, name)]),
    ['package.json', Buffer.from(`${JSON.stringify(manifest, null, 2)}\n`)],
    ['README.md', Buffer.from(readme)],
    ['LICENSE', read(top, 'LICENSE')],
    [sbomName, formatSbom(components, manifest)],
  ]);
}
