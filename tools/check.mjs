// `npm run check`: runs the static checks in parallel, then the tests. It never modifies files, so a
// reviewed diff stays as reviewed. `--no-tests` skips the tests, and names select single checks.
import { checkersOption, ensureBuilt, ensureInstalled, runNode } from './lib/ensure.mjs';
import { runAll } from './lib/run-all.mjs';

const tsc = `node node_modules/typescript-7/bin/tsc ${checkersOption.join(' ')}`;
const script = (name) => [name, [`node tools/check/${name}.mjs`]];
const commandsByCheck = new Map([
  ['types', [tsc, `${tsc} -p tsconfig.pure.json`, `${tsc} -p src/web`]],
  [
    'lint',
    [
      'oxlint -c oxlint.config.mjs src sim firedrills',
      'biome check . --max-diagnostics=40',
      'knip --no-config-hints',
    ],
  ],
  ...['architecture', 'docs', 'package', 'systemd', 'tidy'].map(script),
  ['mutants', ['node tools/sim-mutants.mjs --check']],
]);
/** These install other projects' packages from the npm registry, so they run only by name. */
const registryChecks = ['runtimes', 'frameworks', 'installers'];

const args = process.argv.slice(2);
const names = args.filter((word) => word !== '--no-tests');
const known = [...commandsByCheck.keys(), ...registryChecks];
const unknown = names.find((name) => !known.includes(name));
if (unknown !== undefined) {
  console.error(`check: unknown argument "${unknown}"; use --no-tests, or ${known.join(', ')}`);
  process.exit(2);
}
const isSelected = (name) => names.length === 0 || names.includes(name);
const selectedRegistryChecks = registryChecks.filter((name) => names.includes(name));

// Some checks read the build, so it must not change while they run.
const needsBuild =
  ['lint', 'docs', 'package'].some(isSelected) || selectedRegistryChecks.length > 0;
await (needsBuild ? ensureBuilt() : ensureInstalled());

const began = performance.now();
const jobs = [...commandsByCheck]
  .filter(([name]) => isSelected(name))
  .flatMap(([name, commands]) =>
    commands.map((command) => ({
      name: commands.length > 1 ? `${name}: ${command.replace(tsc, 'tsc')}` : name,
      command,
    })),
  );
const failed = await runAll(jobs);
for (const name of selectedRegistryChecks)
  if ((await runNode(`tools/check/${name}.mjs`)) !== 0) failed.push(name);
if (args.length === 0 && (await runNode('node_modules/vitest/vitest.mjs', 'run')) !== 0)
  failed.push('tests');

const seconds = ((performance.now() - began) / 1000).toFixed(1);
const verdict = failed.length > 0 ? `failed: ${failed.join(', ')}` : 'all passed';
console.log(`check: ${verdict} (${seconds} s)`);
process.exitCode = failed.length > 0 ? 1 : 0;
