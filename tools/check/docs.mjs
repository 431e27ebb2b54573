// Checks the docs against the code: links, names, numbers, messages, and the lists of errors,
// invariants, modules and packages. Also requires doc comments on the public API and on
// src/io/interfaces.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import * as ts from 'typescript-7/ast';
import { API, ModuleKind, SymbolFlags } from 'typescript-7/sync';
import { areas, modules } from '../lib/architecture.mjs';
import { filesUnder, top } from '../lib/files.mjs';

const read = (file) => readFileSync(join(top, file), 'utf8');
const faults = [];
const fault = (where, what) => faults.push(`${where}: ${what}`);

const pages = filesUnder('.', '.md');
const source = new Map(filesUnder('src', '.ts', '.tsx').map((file) => [file, read(file)]));
const sourceText = [...source.values()].join('\n');

checkLinks();
checkReferences();
checkNames();
checkNumbers();
checkVersions();
checkMessages();
checkDocstrings();
checkAreas();
checkModules();
checkErrors();
checkInvariants();
checkPackages();

for (const line of faults) console.error(line);
if (faults.length > 0) process.exit(1);
console.log(`docs: ${pages.length} pages checked, no problems`);

/**
 * Checks that every relative link points to an existing file and heading, and that pages in the npm
 * package link only to files in it.
 */
function checkLinks() {
  const packaged = packagedPattern();
  const anchors = new Map();
  const anchorsOf = (file) => {
    if (!anchors.has(file)) anchors.set(file, headingAnchors(read(file)));
    return anchors.get(file);
  };
  for (const file of pages) {
    prose(read(file)).forEach((line, index) => {
      for (const [, target] of line.matchAll(/\]\(\s*<?([^)\s>]+)>?[^)]*\)/g)) {
        if (/^[a-z][a-z0-9+.-]*:/i.test(target)) continue;
        const where = `${file}:${index + 1}`;
        const [path, anchor] = decodeURIComponent(target).split('#');
        const to = path === '' ? file : posix.normalize(posix.join(dirname(file), path));
        if (to.startsWith('..') || !existsSync(join(top, to))) {
          fault(where, `broken link "${target}"`);
        } else if (packaged.test(file) && !packaged.test(to)) {
          fault(where, `${to} is not in the npm package; name it in a code span instead of a link`);
        } else if (anchor && to.endsWith('.md') && !anchorsOf(to).has(anchor)) {
          fault(where, `${to} has no heading "#${anchor}"`);
        }
      }
    });
  }
}

/** Matches the paths in `files` of package.json, and those that npm always adds. */
function packagedPattern() {
  const { files } = JSON.parse(read('package.json'));
  const entries = [...files, 'package.json', 'README.md', 'LICENSE'].map((entry) => {
    if (/[^\w./*-]|\*\*/.test(entry)) fault('package.json', `only "*" is supported in "${entry}"`);
    return entry.replaceAll('.', '\\.').replaceAll('*', '[^/]*');
  });
  return new RegExp(`^(${entries.join('|')})(/|$)`);
}

/** Checks references from the code to a page and an optional heading: `docs/x.md, "Heading"`. */
function checkReferences() {
  for (const [file, text] of source) {
    for (const [, page, heading] of text.matchAll(/\b(docs\/[\w/-]+\.md)(?:, "([^"]+)")?/g)) {
      if (!existsSync(join(top, page))) fault(file, `${page} does not exist`);
      else if (heading !== undefined && !read(page).includes(`# ${heading}\n`))
        fault(file, `${page} has no heading "${heading}"`);
    }
  }
}

/** Checks that the files, scripts, commands, options and variables in code spans exist. */
function checkNames() {
  const { scripts } = JSON.parse(read('package.json'));
  const manual = (page) => read(`docs/reference/man/${page}`).replaceAll(/\\f[BIR]|\\/g, '');
  const [doozer, doozerd] = [manual('doozer.1'), manual('doozerd.8')];
  const isOption = (page, name) =>
    new RegExp(`^(-\\w, )?--?${name}\\b| --${name} `, 'm').test(page);
  for (const page of pages.filter((file) => file !== 'CHANGELOG.md')) {
    const text = read(page);
    const code = [
      ...allMatches(text, /`([^`\n]+)`/g),
      ...allMatches(text, /^```\w*\n(.*?)^```/gms),
    ];
    for (const words of code.flatMap((block) => block.replaceAll('\\\n', ' ').split('\n'))) {
      const [, file] = /^((?:src|sim|test|tools|docs|firedrills|bin)\/[\w./-]+)$/.exec(words) ?? [];
      if (file !== undefined && !existsSync(join(top, file))) fault(page, `${file} does not exist`);
      for (const script of allMatches(words, /\bnpm run ([\w:-]+)/g)) {
        if (!(script in scripts)) fault(page, `there is no script "${script}"`);
      }
      for (const name of allMatches(words, /\b(DOOZER_[A-Z]+)\b/g)) {
        if (!sourceText.includes(name) && !text.includes(`-e ${name}`))
          fault(page, `no code reads the environment variable ${name}`);
      }
      const [, command] = /(?:^|[|$] ?|- )doozer (?:-\w+ \S+ )*([a-z][a-z-]+)\b/.exec(words) ?? [];
      if (command !== undefined && command !== 'help' && !doozer.includes(`.SS ${command}`))
        fault(page, `doozer has no command "${command}"`);
      const [, options] = /(?:^|\$ )doozerd ((?!check|read|new-epoch)[^#>]*)/.exec(words) ?? [];
      for (const option of allMatches(options ?? '', /(?:^| )--?([a-z][a-z-]*)/g)) {
        if (!isOption(doozerd, option)) fault(page, `doozerd has no option -${option}`);
      }
    }
  }
}

/**
 * Checks numbers that are followed by the name of their constant: "8 MiB (`limits.frameBytesMax`)". Pages for
 * users hide the name in a comment: "8 MiB<!-- limits.frameBytesMax -->".
 */
function checkNumbers() {
  const values = new Map();
  const of = { kib: 1024, mib: 1024 ** 2 };
  const declarations = filesUnder('src/base/limits', '.ts').map(read).join('\n');
  for (const [, name, sum] of declarations.matchAll(/^ {2}(\w+): ([\w *]+),$/gm)) {
    if (values.has(`limits.${name}`)) fault('src/base/limits', `${name} is declared twice`);
    const factors = sum.split(' * ').map((word) => of[word] ?? Number(word.replaceAll('_', '')));
    values.set(
      `limits.${name}`,
      factors.reduce((a, b) => a * b),
    );
  }
  for (const [, name, newest] of sourceText.matchAll(/(\w+Protocol) = \{ newest: (\d+)/g)) {
    values.set(`${name}.newest`, Number(newest));
  }
  const units = { KiB: 1024, MiB: 1024 ** 2, GiB: 1024 ** 3, ms: 1, s: 1000, minutes: 60_000 };
  const named =
    /(?:([\d,.]+)(?: ([A-Za-z]+))?\s*)?(?:\(?`|<!-- )((?:limits|\w+Protocol)\.\w+)(?:`| -->)/g;
  for (const page of pages) {
    for (const [, number, unit, name] of read(page).matchAll(named)) {
      const value = Number(number?.replaceAll(',', '')) * (units[unit] ?? 1);
      if (!values.has(name)) fault(page, `the constant ${name} does not exist`);
      else if (number !== undefined && value !== values.get(name))
        fault(page, `${name} is ${values.get(name)}, not ${number} ${unit ?? ''}`);
    }
  }
}

/** Checks the table of versions against the source, and against the package of the latest release. */
function checkVersions() {
  const page = 'docs/operations/upgrade.md';
  const codeByRelease = new Map([[JSON.parse(read('package.json')).version, sourceText]]);
  for (const file of filesUnder('test/released', '.tgz')) {
    const [, release] = /doozer-([\d.]+)\.tgz$/.exec(file) ?? [];
    if (release === undefined || codeByRelease.has(release)) continue;
    const args = ['-xzOf', join(top, file), 'package/dist'];
    codeByRelease.set(
      release,
      execFileSync('tar', args, { encoding: 'latin1', maxBuffer: 2 ** 28 }),
    );
  }
  for (const [release, code] of codeByRelease) {
    const versions = [
      /\bnewestVersion = (\d+)/,
      /\bnativeProtocol = \{ newest: (\d+)/,
      /\bpeerProtocol = \{ newest: (\d+)/,
    ].map((pattern) => pattern.exec(code)?.[1]);
    const row = `| ${[release, ...versions].join(' | ')} |`;
    if (!read(page).includes(row)) fault(page, `the table of versions lacks the row ${row}`);
  }
}

/** Checks that the manual quotes real messages and lists every alarm. */
function checkMessages() {
  const page = 'docs/operations/troubleshooting.md';
  const alarms = readSection(page, 'Alarms');
  for (const [file, heading] of [
    [page, 'Alarms'],
    [page, 'A node that is not ready'],
    ['docs/reference/logging.md', 'Log lines'],
  ]) {
    const cells = allMatches(readSection(file, heading), /^(?:\| |- )(`[^|:]+)/gm);
    if (cells.length === 0) fault(file, `there are no messages under "${heading}"`);
    for (const message of cells.flatMap((cell) => allMatches(cell, /`([^`]+)`/g))) {
      // Probes print the name of an obstacle with spaces.
      const asName = `'${message.replaceAll(' ', '-')}'`;
      if (!sourceText.includes(message) && !sourceText.includes(asName))
        fault(file, `the message "${message}" does not occur in src`);
    }
  }
  const names = allMatches(sourceText, /(?:\wAlarmNames|judgedNames) = \[(.*?)\]/gs).join();
  for (const name of allMatches(names, /'([a-z-]+)'/g)) {
    if (!alarms.includes(`\`${name}\``)) fault(page, `the alarm ${name} is missing`);
  }
}

/** Checks that the dependency ADR lists exactly the packages in package.json. */
function checkPackages() {
  const page = 'docs/internals/adr/0012-few-dependencies.md';
  const { dependencies, optionalDependencies, devDependencies } = JSON.parse(read('package.json'));
  const rows = read(page)
    .split('\n')
    .filter((line) => line.startsWith('| `'));
  const listed = rows.flatMap((row) => allMatches(row.split('|')[1], /`([^`]+)`/g));
  const used = Object.keys({ ...dependencies, ...optionalDependencies, ...devDependencies });
  for (const name of used) if (!listed.includes(name)) fault(page, `${name} is missing`);
  for (const name of listed)
    if (!used.includes(name)) fault(page, `${name} is not in package.json`);
}

/** Returns the lines of a page with code blocks and code spans blanked out. */
function prose(text) {
  let fence = null;
  return text.split('\n').map((line) => {
    const [, mark] = /^\s*(`{3,}|~{3,})/.exec(line) ?? [];
    if (mark !== undefined && fence === null) fence = mark;
    else if (mark?.startsWith(fence) && line.trim() === mark) fence = null;
    else if (fence === null) return line.replace(/`[^`]*`/g, '');
    return '';
  });
}

/** Returns the anchors of a page's headings, as GitHub generates them. */
function headingAnchors(text) {
  const seen = new Map();
  const anchors = new Set();
  for (const [, title] of text.matchAll(/^#{1,6}\s+(.+?)\s*#*$/gm)) {
    const plain = title.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase();
    const slug = plain.replace(/[^\p{L}\p{N}\s_-]/gu, '').replaceAll(' ', '-');
    const count = seen.get(slug) ?? 0;
    seen.set(slug, count + 1);
    anchors.add(count === 0 ? slug : `${slug}-${count}`);
  }
  for (const [, name] of text.matchAll(/<a (?:id|name)="([^"]+)"/g)) anchors.add(name);
  return anchors;
}

/**
 * Requires doc comments on the library's exports and on every type and member in src/io/interfaces.
 */
function checkDocstrings() {
  const entries = ['src/client/index.ts', 'src/client/connect/index.ts'];
  const ports = filesUnder('src/io/interfaces', '.ts').filter(
    (file) => !file.endsWith('/index.ts'),
  );
  const files = [...entries, ...ports].filter((file) => existsSync(join(top, file)));
  if (files.length === 0) return;
  using compiler = new API();
  const program = compiler.createProgram(
    files.map((file) => join(top, file)),
    { module: ModuleKind.NodeNext, noLib: true, types: [] },
  );
  const { checker } = program.getProject();
  const documented = (symbol) => symbol.getDocumentationComment(checker).length > 0;

  for (const file of entries.filter((name) => files.includes(name))) {
    const source = program.getSourceFile(join(top, file));
    const module = checker.getSymbolAtLocation(source);
    for (const exported of module === undefined ? [] : checker.getExportsOfModule(module)) {
      const isAlias = (exported.flags & SymbolFlags.Alias) !== 0;
      const symbol = isAlias ? checker.getAliasedSymbol(exported) : exported;
      if (!documented(symbol)) fault(file, `"${exported.name}" has no docstring`);
    }
  }

  for (const file of ports.filter((name) => files.includes(name))) {
    const source = program.getSourceFile(join(top, file));
    for (const statement of source.statements) {
      if (!ts.isTypeAliasDeclaration(statement) && !ts.isInterfaceDeclaration(statement)) continue;
      const name = statement.name.text;
      const place = (node) => {
        const { line } = source.getLineAndCharacterOfPosition(node.getStart(source));
        return `${file}:${line + 1}`;
      };
      if (!documented(checker.getSymbolAtLocation(statement.name))) {
        fault(place(statement), `"${name}" has no docstring`);
      }
      for (const member of membersOf(statement)) {
        const symbol = member.name && checker.getSymbolAtLocation(member.name);
        if (symbol !== undefined && !documented(symbol)) {
          fault(place(member), `"${name}.${member.name.getText(source)}" has no docstring`);
        }
      }
    }
  }
}

/**
 * Returns the members of an interface or object type. Union variants are covered by the union's doc
 * comment.
 */
function membersOf(statement) {
  if (ts.isInterfaceDeclaration(statement)) return statement.members;
  const { type } = statement;
  const parts = ts.isIntersectionTypeNode(type) ? type.types : [type];
  return parts.filter(ts.isTypeLiteralNode).flatMap(({ members }) => [...members]);
}

/** Checks that the arrows of the architecture's diagram lead to exactly the areas that each may import. */
function checkAreas() {
  const page = 'docs/internals/architecture.md';
  const diagram = readSection(page, 'Areas').replaceAll(/\[".*?"\]/g, '');
  const arrows = [...diagram.matchAll(/^ {2}(\w+) -->(\|types only\|)? (\w+)$/gm)];
  const targets = (area, isTypesOnly) =>
    arrows
      .filter(([, from, label]) => from === area && (label !== undefined) === isTypesOnly)
      .map(([, , , to]) => to);
  for (const [area, allowed] of Object.entries(areas)) {
    const reached = new Set(targets(area, false));
    for (const name of reached) for (const to of targets(name, false)) reached.add(to);
    // An arrow for types does not lead further.
    const drawn = [...reached, ...targets(area, true)].sort().join(', ');
    const expected = allowed.toSorted().join(', ');
    if (drawn !== expected)
      fault(page, `the arrows from ${area} reach "${drawn}", not "${expected}"`);
  }
}

/** Checks that docs/internals/architecture.md lists every module. */
function checkModules() {
  const page = 'docs/internals/architecture.md';
  const [, table = ''] = /^\| Module \| Does \|\n(.*?)\n\n/ms.exec(read(page)) ?? [];
  const rows = allMatches(table, /^\| `([\w/-]+)` \|/gm);
  const folders = Object.keys(modules);
  for (const name of folders) if (!rows.includes(name)) fault(page, `src/${name} is missing`);
  for (const name of rows) if (!folders.includes(name)) fault(page, `there is no src/${name}`);
}

/** Checks that docs/reference/errors.md has exactly one section per code in src/base/errors.ts. */
function checkErrors() {
  const [page, table] = ['docs/reference/errors.md', 'src/base/errors.ts'];
  if (!existsSync(join(top, table))) return;
  if (!existsSync(join(top, page))) {
    fault(page, 'the page is missing');
    return;
  }
  const rows = allMatches(read(table), /^ {2}(ERR_[A-Z0-9_]+):/gm);
  const sections = allMatches(read(page), /^#{2,6}\s+`?(ERR_[A-Z0-9_]+)`?/gm);
  for (const code of rows) if (!sections.includes(code)) fault(page, `no section for ${code}`);
  for (const code of new Set(sections))
    if (!rows.includes(code)) fault(page, `${code} is not in ${table}`);
  for (const code of new Set(sections)) {
    if (sections.indexOf(code) !== sections.lastIndexOf(code))
      fault(page, `${code} has two sections`);
  }
}

/**
 * Checks that docs/internals/invariants.md has a row for every id that prefixes an assertion (`'R1:
 * applied <= ...'`). A row without an assertion must name its tests.
 */
function checkInvariants() {
  const page = 'docs/internals/invariants.md';
  const treeChecks = filesUnder('sim/checkers/tree', '.ts').map(read);
  const asserted = new Set(
    allMatches([sourceText, ...treeChecks].join('\n'), /['"`]([A-Z]\d{1,2}): /g),
  );
  const rows = read(page)
    .split('\n')
    .filter((line) => /^\| [A-Z]\d/.test(line))
    .map((line) => line.split('|').map((cell) => cell.trim()));
  const listed = rows.map(([, id]) => id);
  for (const id of asserted) if (!listed.includes(id)) fault(page, `${id} is missing`);
  for (const [, id, , , tests] of rows) {
    if (!asserted.has(id) && tests === '') fault(page, `${id} is neither asserted nor tested`);
    if (listed.indexOf(id) !== listed.lastIndexOf(id)) fault(page, `${id} is listed twice`);
  }
}

function readSection(page, heading) {
  const sections = read(page).split(/^## /m);
  return sections.find((section) => section.startsWith(`${heading}\n`)) ?? '';
}

function allMatches(text, pattern) {
  return [...text.matchAll(pattern)].map(([, found]) => found);
}
