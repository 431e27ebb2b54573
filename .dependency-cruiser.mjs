// One rule per folder of src/, made from tools/architecture.mjs, and a few for all. Each comment is shown to whoever
// broke the rule. docs/architecture.md tells why the folders are as they are.
import { folders, foldersOfKind, protocolParts } from './tools/architecture.mjs';

const pathsOf = (names) => names.map((name) => `^src/${name}/`);
const literal = (text) => text.replaceAll('.', '\\.');
const npmTypes = [
  'npm',
  'npm-dev',
  'npm-optional',
  'npm-peer',
  'npm-no-pkg',
  'npm-unknown',
  'npm-bundled',
];
const partIndexes = `^src/(protocol/(${protocolParts.join('|')})|daemon/config)/index\\.ts$`;
const rule = (name, comment, from, to) => ({ name, comment, severity: 'error', from, to });

const folderRules = Object.entries(folders).map(([folder, { may }]) =>
  rule(
    `folder-${folder}`,
    `src/${folder} may import only: ${may.join(', ') || 'nothing'}. To change that, change tools/architecture.mjs and say why.`,
    { path: `^src/${folder}/` },
    { path: '^src/', pathNot: [`^src/${folder}/`, ...pathsOf(may)] },
  ),
);

const npmRules = Object.entries(folders).map(([folder, { npm }]) =>
  rule(
    `npm-${folder}`,
    `src/${folder} may use these packages: ${npm.join(', ') || 'none'}.`,
    { path: `^src/${folder}/` },
    {
      dependencyTypes: npmTypes,
      ...(npm.length > 0 && {
        pathNot: npm.map((name) => `node_modules/(@types/)?${literal(name)}/`),
      }),
    },
  ),
);

const commonRules = [
  rule(
    'no-cycles',
    'Imports, also those of types alone, go one way, between folders and between files.',
    {},
    { circular: true },
  ),
  rule(
    'only-through-index',
    'Import another folder through its index.ts, never a file inside it.',
    { path: '^src/([^/]+)/' },
    { path: '^src/[^/]+/.+', pathNot: ['^src/$1/', '^src/[^/]+/index\\.ts$', partIndexes] },
  ),
  rule(
    'drills-and-tools-through-index',
    'Firedrills and tools use a folder of src/ through its index.ts.',
    { path: '^(firedrills|tools)/' },
    { path: '^src/', pathNot: ['^src/[^/]+/index\\.ts$', partIndexes] },
  ),
  rule(
    'not-your-own-index',
    "Inside a folder import the file, not the folder's index.ts: that is how cycles begin.",
    { path: '^src/([^/]+)/.+', pathNot: '^src/[^/]+/index\\.ts$' },
    { path: '^src/$1/index\\.ts$' },
  ),
  rule(
    'not-your-own-part-index',
    "Inside a part of protocol import the file, not the part's index.ts.",
    { path: '^src/protocol/([^/]+)/.+' },
    { path: '^src/protocol/$1/index\\.ts$' },
  ),
  rule(
    'only-system-folders-use-node-modules',
    'Pure, types and ported folders have no disk, socket, clock or process of their own: use a port.',
    { path: pathsOf(foldersOfKind('pure', 'types', 'ported')) },
    // They only compute: checksums and ciphers. Chance comes from a port.
    { dependencyTypes: ['core'], pathNot: '^(node:)?(crypto|zlib)$' },
  ),
  rule(
    'client-speaks-client-protocol-only',
    'The client library must not pull in the peer codecs, and with them the types of raft.',
    { path: '^src/(client|connect)/' },
    { path: '^src/protocol/', pathNot: '^src/protocol/client/' },
  ),
  rule(
    'bin-only-starts-cli',
    'bin/ only calls cli, as it was built.',
    { path: '^bin/' },
    { path: '(^|/)(src|dist)/', pathNot: '(^|/)dist/lib/cli\\.js$' },
  ),
  rule(
    'src-never-imports-tests',
    'What is shipped knows nothing of tests, drills and tools.',
    { path: '^src/' },
    { path: '^(test|firedrills|tools|bin)/' },
  ),
  rule(
    'no-dev-deps-in-src',
    'A development package is not there when doozer is installed: make it a dependency, or do without.',
    { path: '^src/' },
    {
      dependencyTypes: ['npm-dev'],
      dependencyTypesNot: ['type-only'],
      pathNot: 'node_modules/@types/',
    },
  ),
  rule(
    'not-to-unresolvable',
    'The imported file or package does not exist.',
    {},
    { couldNotResolve: true, pathNot: '(^|/)dist/' },
  ),
  {
    name: 'no-orphans',
    comment: 'Nobody imports this file: it is dead, or its index.ts forgot it.',
    severity: 'error',
    from: { path: '^src/' },
    module: {
      path: '^src/',
      // The last ones are started as a thread and as a process.
      pathNot: [
        '/index\\.ts$',
        '\\.d\\.ts$',
        '^src/listeners/web/',
        '^src/embed/node-(worker|copier)\\.ts$',
      ],
      numberOfDependentsLessThan: 1,
    },
  },
];

export default {
  forbidden: [...commonRules, ...folderRules, ...npmRules],
  options: {
    tsConfig: { fileName: 'tsconfig.json' },
    tsPreCompilationDeps: true,
    doNotFollow: { path: ['node_modules', '^dist/'] },
    exclude: { path: '^src/listeners/web/' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      extensions: ['.ts', '.js', '.mjs'],
      conditionNames: ['import', 'types', 'node', 'default'],
    },
  },
};
