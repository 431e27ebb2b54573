// Parses every command line of the manual and of the help, without running it.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { doozerd } from '../../src/cli/doozerd/main.ts';
import { createDoozerdProgram, createProgram, formatHelp } from '../../src/cli/index.ts';
import { listCommands } from '../../src/cli/kit/arguments/command-line.ts';
import { filesUnder } from '../../tools/lib/files.mjs';
import { FakeTerminal } from '../cli/fake-terminal.ts';
import { parseDoozer } from '../cli/parse.ts';

/** A program at the start of a shell command, and the words up to the next operator or comment. */
const invocation =
  /(?:^ *|[$|;{*] +|\(|&& |-- |\b(?:sudo|npx|exec|do|then|if|until) |=\S+ )(doozer(?:d|-etcd)?)((?: +(?![#<>]|\d>)(?:'[^']*'|"[^"]*"|\$\([^)]*\)|[^\s|;&)'"<>])+)+)(?=$|[\s|;&)])/gm;

function listCommandLines(code: string): string[][] {
  return [...code.replaceAll(/\\\n\s*/g, '').matchAll(invocation)].map(([, program, rest]) => [
    program,
    ...(rest.replaceAll(' ...', '').match(/(?:'[^']*'|"[^"]*"|\$\([^)]*\)|\S)+/g) ?? []).map(
      (word) =>
        // A variable or a placeholder must pass for a number and for a duration.
        /^"?\$|^[A-Z]+$/.test(word) ? '1' : word.replaceAll(/'([^']*)'|"([^"]*)"/g, '$1$2'),
    ),
  ]);
}

async function findProblem([program, ...words]: string[]): Promise<string | null> {
  if (program === 'doozer') return parseDoozer(words).then(() => null, String);
  const terminal = new FakeTerminal();
  // These programs reject a bad option before they print the help.
  const argv =
    program === 'doozerd'
      ? words.toSpliced(/^\w/.test(words[0] ?? '') ? 1 : 0, 0, '--help')
      : ['as-etcd', '--help', ...words];
  const status = await doozerd(argv, terminal, () => Promise.reject(new Error('started a node')));
  return status === 0 ? null : terminal.errors;
}

/** Returns the number of command lines, and expects no problem other than the `tolerated` ones. */
async function check(source: string, code: string, tolerated?: RegExp): Promise<number> {
  const lines = listCommandLines(code);
  for (const words of lines) {
    const problem = await findProblem(words);
    if (problem === null || !tolerated?.test(problem))
      expect.soft(problem, `${source}: ${words.join(' ')}`).toBe(null);
  }
  return lines.length;
}

const pages = [
  'README.md',
  'SECURITY.md',
  ...filesUnder('docs', '.md'),
  ...filesUnder('firedrills', '.md'),
]
  // This page names options that were removed.
  .filter((path) => !path.endsWith('upgrade-notes.md'))
  .map((path) => [path, readFileSync(path, 'utf8')]);

const fenced = /^ *```(\w*)\n(.*?)^ *```/gms;

test('every command line in a code block is complete and valid', async () => {
  let count = 0;
  for (const [path, page] of pages) {
    for (const [, language, code] of page.matchAll(fenced))
      if (language === 'sh') count += await check(path, code);
    count += await check(path, page.match(/^ *\$ (?:.*\\\n)*.*/gm)?.join('\n') ?? '');
  }
  expect(count).toBeGreaterThan(100);
});

test('every command line in a sentence has only commands and options that exist', async () => {
  const incomplete = /wrong number of arguments|missing command|needs a value/;
  let count = 0;
  for (const [path, page] of pages) {
    for (const [, code] of page.replaceAll(fenced, '').matchAll(/`([^`]+)`/g))
      count += await check(path, code.replaceAll(/\s+/g, ' '), incomplete);
  }
  expect(count).toBeGreaterThan(100);
});

test('every example in the help is complete and valid', async () => {
  let count = 0;
  for (const command of [createProgram(), createDoozerdProgram()].flatMap(listCommands)) {
    const examples = formatHelp(command).match(/^ {2}\S.*/gm) ?? [];
    count += await check(
      command.name(),
      examples.filter((line) => !/\S {2}/.test(line)).join('\n'),
    );
  }
  expect(count).toBeGreaterThan(50);
});
