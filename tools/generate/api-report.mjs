// Generates the API reference from the built declarations. docs/reference/client-api.md lists every
// export of 'doozer' and every project type that those exports refer to. docs/reference/node-api.md
// does the same for 'doozer/node', omitting what the first page covers. Any API change therefore
// shows up in review.
//
// `npm run generate` writes the pages. `npm run check -- package` fails if they are out of date.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import ts from 'typescript';
import { top } from '../lib/files.mjs';

const columns = 100;

/** Returns the expected content of each page, keyed by file name. Reads `dist/`. */
function renderPages() {
  const fileOf = ({ entry }) => join(top, entry);
  const program = ts.createProgram({
    rootNames: pages.map(fileOf),
    options: { module: ts.ModuleKind.NodeNext, noLib: true, types: [] },
  });
  const checker = program.getTypeChecker();
  const unalias = (symbol) =>
    symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  /** Symbols listed on this page or an earlier one. */
  const seen = new Set();
  return new Map(pages.map((page) => [page.name, renderPage(page)]));

  function renderPage(page) {
    const entryModule = checker.getSymbolAtLocation(program.getSourceFile(fileOf(page)));
    const exported = checker.getExportsOfModule(entryModule).map((symbol) => ({
      name: symbol.name,
      typeOnly: symbol.declarations.some(ts.isTypeOnlyExportDeclaration),
      symbol: unalias(symbol),
    }));
    for (const { symbol } of exported) seen.add(symbol);
    const named = [];
    for (const queue = [...exported]; queue.length > 0;) {
      for (const symbol of findReferencedSymbols(queue.shift())) {
        if (seen.has(symbol)) continue;
        seen.add(symbol);
        const found = { name: symbol.name, typeOnly: true, symbol };
        named.push(found);
        queue.push(found);
      }
    }
    const rest = named.length > 0 ? [referencedTypesHeading, ...sections(named)] : [];
    return [page.head, ...sections(exported), ...rest].join('\n');
  }

  /** Returns the project symbols that the public part of a declaration refers to. */
  function findReferencedSymbols({ symbol, typeOnly }) {
    const found = [];
    const visit = (node) => {
      if (isHidden(node, typeOnly)) return;
      if (ts.isIdentifier(node)) {
        const at = checker.getSymbolAtLocation(node);
        const to = at && unalias(at);
        if (to?.declarations?.some((declaration) => isProjectDeclaration(declaration)))
          found.push(to);
      }
      ts.forEachChild(node, visit);
    };
    for (const declaration of symbol.declarations) visit(declaration);
    return found;
  }
}

/** Returns true for a top-level declaration in a project file. */
function isProjectDeclaration(declaration) {
  const source = declaration.getSourceFile();
  const statement = ts.isVariableDeclaration(declaration) ? declaration.parent.parent : declaration;
  return statement.parent === source && !source.fileName.includes('/node_modules/');
}

/** Returns true for private members, and for the constructor of a class exported only as a type. */
function isHidden(node, typeOnly) {
  if (ts.isPropertyDeclaration(node) && ts.isPrivateIdentifier(node.name)) return true;
  if (typeOnly && ts.isConstructorDeclaration(node)) return true;
  const hiding = ts.ModifierFlags.Private | ts.ModifierFlags.Protected;
  return ts.isClassElement(node) && (ts.getCombinedModifierFlags(node) & hiding) !== 0;
}

function sections(entries) {
  const key = ({ name }) => `${name.toLowerCase()} ${name}`;
  return entries
    .toSorted((a, b) => (key(a) < key(b) ? -1 : 1))
    .map(({ name, symbol, typeOnly }) => {
      const texts = symbol.declarations.map((declaration) =>
        formatDeclaration(declaration, typeOnly),
      );
      const kind = typeOnly && ts.isClassDeclaration(symbol.declarations[0]) ? ' (type only)' : '';
      return `### ${name}${kind}\n\n\`\`\`ts\n${texts.join('\n')}\n\`\`\`\n`;
    });
}

/** Formats a declaration, omitting hidden members and shortening each comment to its summary. */
function formatDeclaration(declaration, typeOnly) {
  const statement = ts.isVariableDeclaration(declaration) ? declaration.parent.parent : declaration;
  const source = statement.getSourceFile();
  const cuts = [];
  const visit = (node) => {
    if (isHidden(node, typeOnly)) {
      cuts.push({ from: node.getFullStart(), to: node.end, text: '' });
      return;
    }
    // Normalise quotes, which differ between full and incremental builds.
    if (ts.isStringLiteral(node)) {
      cuts.push({ from: node.getStart(), to: node.end, text: `'${node.text}'` });
    }
    ts.forEachChild(node, visit);
  };
  visit(statement);
  const from = statement.getFullStart();
  const whole = source.text.slice(from, statement.end);
  for (const { 0: comment, index } of whole.matchAll(/\/\*\*[\s\S]*?\*\//g)) {
    const at = from + index;
    if (cuts.some((cut) => cut.from <= at && at < cut.to)) continue;
    const column = at - (source.text.lastIndexOf('\n', at) + 1);
    const indent = /^\s*$/.test(source.text.slice(at - column, at)) ? column : 0;
    cuts.push({ from: at, to: at + comment.length, text: summariseComment(comment, indent) });
  }
  let text = source.text.slice(from, statement.end);
  for (const cut of cuts.sort((a, b) => b.from - a.from)) {
    text = text.slice(0, cut.from - from) + cut.text + text.slice(cut.to - from);
  }
  return text
    .replace(/^(export )?(declare )?(?=class|function|type|interface|const|let|abstract)/m, '')
    .replace(/^ +/gm, ({ length }) => ' '.repeat(Math.floor(length / 4) * 2 + (length % 4)))
    .replace(/^( +.*\{)\n((?: +[^{}/*\n]+;\n)+) +(\}.*)$/gm, onOneLine)
    .trim();
}

/** Collapses a member's inline object type to one line if it fits. */
function onOneLine(whole, open, fields, close) {
  const line = `${open} ${fields
    .trim()
    .replace(/\s*\n\s*/g, ' ')
    .replace(/;$/, '')} ${close}`;
  return line.length <= columns ? line : whole;
}

/** Returns the first paragraph of a doc comment and its `@throws` and `@deprecated` tags. */
function summariseComment(comment, indent) {
  const lines = comment
    .slice(3, -2)
    .split('\n')
    .map((line) => line.replace(/^\s*\*? ?/, '').trimEnd());
  const text = lines.join('\n').trim();
  const [first = ''] = text.startsWith('@') ? [] : text.split(/\n\s*\n|\n@/);
  const tags = [...text.matchAll(/(?:^|\n)(@(?:throws|deprecated)[\s\S]*?)(?=\n\s*\n|\n@|$)/g)];
  const parts = [first, ...tags.map(([, tag]) => tag)].filter((part) => part !== '');
  const margin = ' '.repeat(indent);
  const wide = columns - indent / 2;
  const wrapped = parts.flatMap((part) => wrap(part.replace(/\s+/g, ' '), wide - 3));
  if (wrapped.length === 1 && wrapped[0].length + 7 <= wide) return `/** ${wrapped[0]} */`;
  return ['/**', ...wrapped.map((line) => `${margin} * ${line}`), `${margin} */`].join('\n');
}

function wrap(text, width) {
  const lines = [''];
  for (const word of text.split(' ')) {
    const last = lines.at(-1);
    if (last !== '' && last.length + 1 + word.length > width) lines.push(word);
    else lines[lines.length - 1] = last === '' ? word : `${last} ${word}`;
  }
  return lines;
}

const pages = [
  {
    name: 'docs/reference/client-api.md',
    entry: 'dist/lib/types/client/connect/index.d.ts',
    head: `# Client API reference

Generated from the build by \`npm run generate\`; do not edit. See [client.md](../guides/client.md) for a guide. Each entry shows
the first paragraph of its doc comment, the errors that it may throw, and whether it is deprecated.

## Exports of \`doozer\`
`,
  },
  {
    name: 'docs/reference/node-api.md',
    entry: 'dist/lib/types/server/embed/index.d.ts',
    head: `# Embedded node API reference

Generated from the build by \`npm run generate\`; do not edit. See [embedding.md](../guides/embedding.md) for a guide. Names that
\`doozer\` also exports are in [client-api.md](client-api.md).

## Exports of \`doozer/node\`
`,
  },
];

const referencedTypesHeading = `## Referenced types

These types cannot be imported by name, but their shapes are part of the public API.
`;

/** Returns a line diff between the committed pages and the build. */
export function differences() {
  return [...renderPages()].flatMap(([name, text]) => {
    const file = join(top, name);
    const actual = existsSync(file) ? readFileSync(file, 'utf8').split('\n') : [];
    const expected = text.split('\n');
    if (actual.join('\n') === expected.join('\n')) return [];
    const lines = [
      ...actual.filter((line) => !expected.includes(line)).map((line) => `- ${line}`),
      ...expected.filter((line) => !actual.includes(line)).map((line) => `+ ${line}`),
    ];
    return [`  ${name}`, ...(lines.length > 0 ? lines : ['  same lines in a different order'])];
  });
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  const build = [join(top, 'tools', 'build.mjs')];
  const built = spawnSync(process.execPath, build, { stdio: 'inherit' });
  if (built.status !== 0) process.exit(built.status ?? 1);
  for (const [name, text] of renderPages()) {
    writeFileSync(join(top, name), text);
    console.log(`wrote ${name}`);
  }
}
