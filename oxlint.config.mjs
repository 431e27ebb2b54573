// Rules that need type information or depend on the module kind. Biome handles formatting, general
// lint rules, tests and tools.
import { modulesOfKind, nestedModules } from './tools/architecture.mjs';

// A module that contains other modules has no subdirectories of its own.
const filesOfKind = (...kinds) =>
  modulesOfKind(...kinds).map(
    (name) => `src/${name}/${nestedModules(name).length > 0 ? '' : '**/'}*.ts`,
  );

const globalsOfTheSystem = [
  ['Date', 'Use ticks, ClusterTime or the Clock port.'],
  ['performance', 'Use the Clock port.'],
  ['setTimeout', 'Use ticks or the Clock port.'],
  ['setInterval', 'Use ticks or the Clock port.'],
  ['setImmediate', 'Use the Clock port.'],
  ['clearTimeout', 'Use the Clock port.'],
  ['clearInterval', 'Use the Clock port.'],
  ['queueMicrotask', 'Who is driven does not schedule itself.'],
  ['process', 'Plain values come through the constructor.'],
  ['Buffer', 'Bytes are Uint8Array.'],
  ['crypto', 'Take a Prng, or the Random port.'],
  ['fetch', 'Go through a port.'],
  ['WebSocket', 'Go through a port.'],
  ['Intl', 'Its answers depend on the machine.'],
  ['console', 'Return what happened, or use the Logger port.'],
  ['globalThis', 'It hides all of the above.'],
].map(([name, message]) => ({ name, message }));
const noWaiting = 'Pure code does not wait: return what is wanted and be called again.';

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
    { files: ['src/**/*.ts'], rules: { 'max-lines': ['error', 800] } },
    { files: ['firedrills/**/*.ts'], rules: { 'no-console': 'off' } },
    {
      files: filesOfKind('pure', 'ported'),
      rules: {
        'no-restricted-globals': ['error', ...globalsOfTheSystem],
        'no-restricted-properties': [
          'error',
          { object: 'Math', property: 'random', message: 'Take a Prng.' },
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
