// Checks src/ against tools/lib/architecture.mjs with dependency-cruiser. Also fails if
// dependency-cruiser skipped files, for example because it could not parse TypeScript.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cruise } from 'dependency-cruiser';
import extractTSConfig from 'dependency-cruiser/config-utl/extract-ts-config';
import config from '../../.dependency-cruiser.mjs';
import { areas, entryPoints, moduleOf, modules, modulesOfKind } from '../lib/architecture.mjs';
import { filesUnder, top } from '../lib/files.mjs';

process.chdir(top);
const folders = ['src', 'bin', 'sim', 'firedrills', 'tools'];
const sources = folders.flatMap((folder) => filesUnder(folder, '.ts', '.tsx', '.js', '.mjs'));

const { forbidden, options } = config;
const { output } = await cruise(
  folders.filter((folder) => sources.some((file) => file.startsWith(`${folder}/`))),
  { ...options, validate: true, ruleSet: { forbidden } },
  options.enhancedResolveOptions,
  { tsConfig: extractTSConfig(options.tsConfig.fileName) },
);

const read = new Map(
  output.modules.map(({ source, dependencies }) => [source, dependencies.length]),
);
const links = sources.reduce((sum, file) => sum + (read.get(file) ?? 0), 0);
const importing = /^(?:import|export)\b[^;]*?\bfrom '/m;
const unread = sources.filter(
  (file) => !read.get(file) && (!read.has(file) || importing.test(readFileSync(file, 'utf8'))),
);

const { violations } = output.summary;
const faults = [...findCycles(), ...checkTable(), ...sources.flatMap(checkFileContents)];
for (const fault of faults) console.error(fault);
if (unread.length > 0) {
  console.error('dependency-cruiser did not read all files');
  for (const file of unread) console.error(`  not read: ${file}`);
} else if (process.argv.includes('--json')) {
  console.log(JSON.stringify(violations));
} else {
  const comments = new Map(forbidden.map(({ name, comment }) => [name, comment]));
  for (const { rule, from, to } of violations) {
    console.error(`${rule.name}: ${from}${from === to ? '' : ` -> ${to}`}`);
    console.error(`    ${comments.get(rule.name)}`);
  }
  if (violations.length + faults.length === 0) {
    console.log(`architecture: ${sources.length} files, ${links} imports, no violations`);
  }
}
process.exitCode = unread.length + violations.length + faults.length > 0 ? 1 : 0;

/** Describes the circular imports, including those of types. */
function findCycles() {
  const unvisited = new Map(
    output.modules.map(({ source, dependencies }) => [source, dependencies]),
  );
  const problems = [];
  const visit = (file, importers) => {
    if (importers.includes(file))
      problems.push(
        `no-cycles: ${[...importers.slice(importers.indexOf(file)), file].join(' -> ')}`,
      );
    const dependencies = unvisited.get(file) ?? [];
    unvisited.delete(file);
    for (const { resolved } of dependencies) visit(resolved, [...importers, file]);
  };
  for (const file of sources) visit(file, []);
  return problems;
}

/** Checks the rules on file contents that no linter covers. */
function checkFileContents(file) {
  const kind = modules[moduleOf(file)]?.kind;
  const text = readFileSync(join(top, file), 'utf8').replaceAll(
    /\/\*[\s\S]*?\*\/|^\s*\/\/.*$/gm,
    '',
  );
  const problems = [];
  const isList = /^(?:\s*export (?:type )?\{[^}]*\} from '[^']+';)*\s*$/;
  if (entryPoints.some((name) => file === `src/${name}/index.ts`) && !isList.test(text))
    problems.push(`${file}: an index.ts may only contain named re-exports`);
  if (kind === 'types' && /^(?!(?:import|export)? ?(?:type|interface) )\w/m.test(text))
    problems.push(`${file}: this module may only contain types`);
  if (kind === 'pure' && /\bfor \((?:const|let) \w+ in /.test(text))
    problems.push(`${file}: do not rely on the order of object keys; iterate an array or a Map`);
  return problems;
}

/** Checks that the table agrees with the directories, package.json and tsconfig.pure.json. */
function checkTable() {
  const problems = [];
  const names = Object.keys(modules);
  names.forEach((name, i) => {
    for (const other of modules[name].may) {
      const [from, to] = [name, other].map((module) => module.split('/')[0]);
      if (from !== to && !areas[from].includes(to))
        problems.push(`the area ${from} may not import ${to}: ${name} -> ${other}`);
      if (!names.slice(0, i).includes(other))
        problems.push(`${name} may only import rows above: ${other}`);
    }
  });
  for (const file of sources.filter((name) => name.startsWith('src/'))) {
    if (moduleOf(file) === undefined)
      problems.push(`${file} is in no module of tools/lib/architecture.mjs`);
  }
  for (const folder of entryPoints) {
    if (!sources.includes(`src/${folder}/index.ts`)) problems.push(`src/${folder} has no index.ts`);
  }
  const { dependencies = {} } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
  const used = Object.values(modules).flatMap(({ npm }) => npm);
  for (const name of Object.keys(dependencies)) {
    if (!used.includes(name)) problems.push(`no module is allowed to use the dependency "${name}"`);
  }
  const { include } = JSON.parse(readFileSync(join(top, 'tsconfig.pure.json'), 'utf8'));
  const expected = modulesOfKind('pure')
    .map((name) => `src/${name}`)
    .join(', ');
  if (include.join(', ') !== expected) problems.push(`tsconfig.pure.json must include ${expected}`);
  return problems;
}
