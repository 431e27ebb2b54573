import { appendFileSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { limits } from '../../src/base/index.ts';
import { RunFolder } from '../../src/run/index.ts';
import { lastLines, linesSinceStart, Output, startNote } from '../../src/run/output.ts';

let folder: RunFolder;
beforeEach(() => {
  folder = new RunFolder(mkdtempSync(join(tmpdir(), 'doozer-run-')), 'web');
  folder.make();
});
afterEach(() => rmSync(join(folder.path, '..', '..'), { recursive: true, force: true }));

const say = (text: string): void => appendFileSync(join(folder.path, 'output'), text);

it('prints what is said, and cuts what gets long, without losing its end', async () => {
  let printed = '';
  const print = async (bytes: Uint8Array) => {
    printed += Buffer.from(bytes).toString();
    return bytes.length;
  };
  const output = new Output(folder.path, print, null, () => undefined);
  say('one\n');
  await output.printMore();
  say('x'.repeat(limits.runOutputBytesMax));
  say('\nthe end\n');
  output.look();
  expect(statSync(join(folder.path, 'output')).size).toBe(0);
  say('more\n');
  await output.printMore();
  output.close();
  expect([printed.slice(0, 5), printed.slice(-14)]).toEqual(['one\n\n', '\nthe end\nmore\n']);
  expect(printed.length).toBeLessThan(limits.runOutputKeptBytes + 100);
  expect(printed).toContain(' bytes are missing here');
  expect(lastLines(folder).slice(-2)).toEqual(['the end', 'more']);
});

it('tells the lines of the last start from all before, and makes them harmless', () => {
  const output = new Output(
    folder.path,
    async () => 0,
    null,
    () => undefined,
  );
  say('old\n');
  output.note(startNote('web'));
  say('\u001b[31mred\u001b[0m\u0007\n');
  output.note('something of the keeper');
  output.close();
  expect(linesSinceStart(folder)).toEqual(['red']);
});
