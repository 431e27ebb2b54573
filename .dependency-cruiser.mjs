// Import rules derived from tools/lib/architecture.mjs. Each rule's comment is printed with its violations.
// docs/internals/architecture.md explains the layers.
import {
  entryPoints,
  importedByFile,
  modules,
  modulesOfKind,
  nestedModules,
} from './tools/lib/architecture.mjs';

/** Matches the files of a module, without those of modules nested in it. */
function filesOf(name) {
  const nested = nestedModules(name).map((other) => `${other.slice(name.length + 1)}/`);
  return nested.length === 0 ? `^src/${name}/` : `^src/${name}/(?!${nested.join('|')})`;
}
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
const indexes = `^src/(${entryPoints.join('|')})/index\\.ts$`;
const rule = (name, comment, from, to) => ({ name, comment, severity: 'error', from, to });

const moduleRules = Object.entries(modules).flatMap(([name, { may, npm }]) => [
  rule(
    `module-${name}`,
    `src/${name} may import only: ${may.join(', ') || 'nothing'}. To change that, edit tools/lib/architecture.mjs and explain why.`,
    { path: filesOf(name) },
    { path: '^src/', pathNot: [name, ...may].map(filesOf) },
  ),
  rule(
    `through-index-${name}`,
    'Import another module through its index.ts, never through a file inside it.',
    { path: filesOf(name) },
    { path: '^src/', pathNot: [filesOf(name), indexes, ...importedByFile.map(filesOf)] },
  ),
  rule(
    `own-index-${name}`,
    "Inside a module, import the file itself: importing the module's index.ts creates a cycle.",
    { path: filesOf(name) },
    { path: `^src/${name}/index\\.ts$` },
  ),
  rule(
    `npm-${name}`,
    `src/${name} may use these packages: ${npm.join(', ') || 'none'}.`,
    { path: filesOf(name) },
    {
      dependencyTypes: npmTypes,
      ...(npm.length > 0 && {
        pathNot: npm.map((used) => `node_modules/(@types/)?${literal(used)}/`),
      }),
    },
  ),
]);

const commonRules = [
  rule(
    'drills-and-tools-through-index',
    'The simulator, the drills and the tools must import a module of src/ through its index.ts.',
    // The tree's invariants concern its private structures.
    { path: '^(sim|firedrills|tools)/', pathNot: '^sim/checkers/tree/.*invariants\\.ts$' },
    { path: '^src/', pathNot: indexes },
  ),
  rule(
    'not-your-own-part-index',
    "Inside a subdirectory of protocol, import the file itself, not that directory's index.ts.",
    { path: '^src/protocol/([^/]+)/.+' },
    { path: '^src/protocol/$1/index\\.ts$' },
  ),
  rule(
    'only-system-folders-use-node-modules',
    'The simulator and the pure, types and ported modules must not use Node built-ins for I/O or time: use io/interfaces.',
    { path: [...modulesOfKind('pure', 'types', 'ported').map(filesOf), '^sim/'] },
    // Checksums, ciphers and compression do no I/O. Randomness comes from io/interfaces.
    { dependencyTypes: ['core'], pathNot: '^(node:)?(crypto|zlib)$' },
  ),
  rule(
    'portable-modules-use-no-node-modules',
    'A portable module also runs in a browser: pass in whatever needs a machine.',
    { path: modulesOfKind('portable').map(filesOf) },
    { dependencyTypes: ['core'] },
  ),
  rule(
    'client-speaks-client-protocol-only',
    'The client library must not import the peer codecs, which depend on the Raft types.',
    { path: '^src/client/' },
    { path: '^src/protocol/', pathNot: '^src/protocol/native/' },
  ),
  rule(
    'page-imports-only-types-of-the-server',
    'The page runs in a browser, so it may import nothing from the server but its page-types.',
    { path: '^src/web/' },
    { path: '^src/server/', pathNot: '^src/server/api/web/page-types/' },
  ),
  rule(
    'bin-only-starts-cli',
    'bin/ may only import the launcher of the programs.',
    { path: '^bin/' },
    { path: '(^|/)(src|dist)/', pathNot: '(^|/)dist/lib/launch\\.cjs$' },
  ),
  rule(
    'src-never-imports-tests',
    'Published code must not import tests, the simulator, drills, tools or bin/.',
    { path: '^src/' },
    { path: '^(test|sim|firedrills|tools|bin)/' },
  ),
  rule(
    'not-to-unresolvable',
    'The imported file or package does not exist.',
    {},
    { couldNotResolve: true, pathNot: '(^|/)dist/' },
  ),
  {
    name: 'no-orphans',
    comment: 'No file imports this one: delete it, or export it from its index.ts.',
    severity: 'error',
    from: { path: '^src/' },
    module: {
      path: '^src/',
      // The last four patterns match entry points of threads, child processes and bundles.
      pathNot: [
        '/index\\.ts$',
        '\\.d\\.ts$',
        '^src/server/embed/node-(worker|copier)\\.ts$',
        '^src/cli/kit/process/guard-main\\.ts$',
        '^src/web/main\\.tsx$',
        '^src/cli/launch/(launch|.+-program)\\.ts$',
      ],
      numberOfDependentsLessThan: 1,
    },
  },
];

export default {
  forbidden: [...commonRules, ...moduleRules],
  options: {
    tsConfig: { fileName: 'tsconfig.json' },
    tsPreCompilationDeps: true,
    // tools/check/architecture.mjs finds the cycles, because a rule searches the graph once per import.
    skipAnalysisNotInRules: true,
    doNotFollow: { path: ['node_modules', '^dist/'] },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      extensions: ['.ts', '.tsx', '.js', '.mjs'],
      conditionNames: ['import', 'types', 'node', 'default'],
    },
  },
};
