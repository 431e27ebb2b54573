import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type Directive, type Handlers, runScenario } from './datadriven.ts';

let directory: string;
let file: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'doozer-scenario-'));
  file = join(directory, 'story.txt');
  vi.stubEnv('REWRITE', '');
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(directory, { recursive: true, force: true });
});

const handlers: Handlers = {
  say: ({ words, args, input }) =>
    [...words, ...[...args].map(([k, v]) => `${k}:${v}`), input].filter(Boolean).join(' '),
  words: ({ words }) => JSON.stringify(words),
  lines: () => 'first\n\nthird\n',
  hush: () => '',
  wait: ({ args }: Directive) => args.get('ticks') ?? '',
  boom: () => Promise.reject(new Error('the handler broke')),
};

function run(text: string, by = handlers): Promise<void> {
  writeFileSync(file, text);
  return runScenario(file, by);
}

test.each([
  [
    'words, arguments and input lines',
    '# Plot.\n\nsay /a=b hello times=3 to="two words"\nline\n----\n/a=b hello times:3 to:two words line\n',
  ],
  ['empty output', 'hush\n----\n\nhush\n----\n'],
  ['doubled dashes', 'lines\n----\n----\nfirst\n\nthird\n----\n----\n\nsay x\n----\nx\n'],
  ['quotes and escapes', 'words "a\\tb" ""\n----\n["a\\tb",""]\n'],
])('accepts a scenario with %s', (_, text) => run(text));

test('runs directives in order, one at a time', async () => {
  let sum = 0;
  const add = async ({ words }: Directive) => {
    const before = sum;
    await Promise.resolve();
    sum = before + Number(words[0]);
    return String(sum);
  };
  await run('add 1\n----\n1\n\nadd 2\n----\n3\n\n# The end.\n', { add });
  expect(sum).toBe(3);
});

test.each([
  ['a mismatch', 'say x\n----\ny\n', '1: say'],
  ['unexpected output', 'say boo\n----\n', '1: say'],
  [
    'an unknown directive',
    'say x\n----\nx\n\nyell x\n----\n',
    '5: yell: unknown directive; expected one of',
  ],
  ['an inherited name', 'toString\n----\n', '1: toString: unknown directive'],
  ['an unused argument', 'wait tick=3\n----\n', '1: wait: the handler did not use tick='],
  ['an unused word', '# Plot.\nhush now\n----\n', '2: hush: the handler did not use now'],
  ['unused input', 'hush\nmore\n----\n', '1: hush: the handler did not use input lines'],
  ['an argument given twice', 'say a=1 a=2\n----\n', '1: "a=" is given twice'],
  [
    'a directive without dashes',
    'say x\n\nsay y\n----\ny\n',
    '1: expected a directive followed by ----',
  ],
  ['dashes without a directive', '----\nx\n', '1: expected a directive followed by ----'],
  ['unclosed doubled dashes', 'say x\n----\n----\nx\n', '3: unclosed doubled dashes'],
  [
    'text right after doubled dashes',
    'say x\n----\n----\nx\n----\n----\nsay y\n',
    '7: a blank line must follow',
  ],
  ['an unclosed quote', 'say "x\n----\n', '1: cannot read "x'],
  ['a handler that throws', '\nboom\n----\n', '2: boom: the handler broke'],
])('rejects %s with file and line', async (_, text, message) => {
  await expect(run(text)).rejects.toThrow(`story.txt:${message}`);
});

test('replaces the expected output with the actual output under REWRITE=1', async () => {
  vi.stubEnv('REWRITE', '1');
  await run(
    '# Plot.\n\nsay x\ninput\n----\nold\n\n# More.\nlines\n----\n\nhush\n----\nold\nolder\n\n# End.\n',
  );
  const after =
    '# Plot.\n\nsay x\ninput\n----\nx input\n\n# More.\nlines\n----\n----\nfirst\n\nthird\n----\n----\n\nhush\n----\n\n# End.\n';
  expect(readFileSync(file, 'utf8')).toBe(after);
  vi.stubEnv('REWRITE', '');
  await runScenario(file, handlers);
});

test('leaves a failing scenario unchanged under REWRITE=1', async () => {
  vi.stubEnv('REWRITE', '1');
  await expect(run('say new\n----\nold\n\nyell\n----\n')).rejects.toThrow('unknown directive');
  expect(readFileSync(file, 'utf8')).toContain('old');
});
