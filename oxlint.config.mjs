// Rules that need type information or depend on the module kind. Biome handles formatting, general
// lint rules, tests and tools.
import { moduleOf, modules } from './tools/lib/architecture.mjs';
import { filesUnder } from './tools/lib/files.mjs';

// Files are listed one by one, because a glob cannot tell a subdirectory from a nested module.
const filesOfKind = (...kinds) =>
  filesUnder('src', '.ts').filter((file) => kinds.includes(modules[moduleOf(file)].kind));

const globalsOfTheSystem = [
  ['Date', 'Use ticks, ClusterTime or the Clock interface.'],
  ['performance', 'Use the Clock interface.'],
  ['setTimeout', 'Use ticks or the Clock interface.'],
  ['setInterval', 'Use ticks or the Clock interface.'],
  ['setImmediate', 'Use the Clock interface.'],
  ['clearTimeout', 'Use the Clock interface.'],
  ['clearInterval', 'Use the Clock interface.'],
  ['queueMicrotask', 'Leave scheduling to the caller.'],
  ['process', 'Pass the values to the constructor.'],
  ['Buffer', 'Use Uint8Array.'],
  ['crypto', 'Use a Prng or the Random interface.'],
  ['fetch', 'Use an interface from io/interfaces.'],
  ['WebSocket', 'Use an interface from io/interfaces.'],
  ['Intl', 'Its results depend on the machine.'],
  ['console', 'Return the result, or use the Logger interface.'],
  ['globalThis', 'It bypasses the restrictions on other globals.'],
].map(([name, message]) => ({ name, message }));
const noWaiting = 'Pure code must be synchronous: return a request for the caller to carry out.';

export default {
  plugins: ['typescript', 'oxc'],
  categories: { correctness: 'off' },
  options: { typeAware: true, reportUnusedDisableDirectives: 'error' },
  ignorePatterns: ['**/*.js'],
  rules: {
    eqeqeq: 'error',
    'no-console': 'error',
    'typescript/no-floating-promises': 'error',
    'typescript/no-misused-promises': 'error',
    'typescript/await-thenable': 'error',
    'typescript/switch-exhaustiveness-check': [
      'error',
      { considerDefaultExhaustiveForUnions: true },
    ],
    'typescript/consistent-type-imports': 'error',
    'typescript/no-non-null-assertion': 'error',
    'typescript/no-explicit-any': 'error',
    'typescript/no-unnecessary-type-assertion': 'error',
  },
  overrides: [
    {
      files: ['{src,sim}/**/*.{ts,tsx}'],
      rules: { 'max-lines': ['error', { max: 800, skipComments: true }] },
    },
    // An event handler may be asynchronous, because nothing waits for it.
    {
      files: ['src/web/**/*.tsx'],
      rules: {
        'typescript/no-misused-promises': ['error', { checksVoidReturn: { attributes: false } }],
      },
    },
    { files: ['firedrills/**/*.ts'], rules: { 'no-console': 'off' } },
    {
      files: [...filesOfKind('pure', 'ported'), 'sim/**/*.ts'],
      rules: {
        'no-restricted-globals': ['error', ...globalsOfTheSystem],
        'no-restricted-properties': [
          'error',
          { object: 'Math', property: 'random', message: 'Use a Prng.' },
          { property: 'localeCompare', message: 'Order depends on the machine; compare bytes.' },
          { property: 'toLocaleString', message: 'Output depends on the machine.' },
        ],
      },
    },
    {
      files: filesOfKind('pure'),
      rules: {
        'oxc/no-async-await': 'error',
        'no-restricted-globals': [
          'error',
          ...globalsOfTheSystem,
          { name: 'Promise', message: noWaiting },
        ],
      },
    },
  ],
};
