// Every example of docs/guides/http.md that a shell or Python can run, one after the other, against a real node.
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { Town } from '../../daemon/support/town.ts';

const page = readFileSync(
  fileURLToPath(new URL('../../../../docs/guides/http.md', import.meta.url)),
  'utf8',
);
/** The address that stands in the examples. */
const writtenAddress = '127.0.0.1:8046';
const programs: { readonly [language: string]: readonly string[] } = {
  sh: ['sh', '-euc'],
  python: ['python3', '-c'],
};

/** Each with what it prints, as the page says: the block behind it. */
const examples = [...page.matchAll(/^```(sh|python)\n(.*?)^```\n(?:\n```\n(.*?)^```$)?/gms)].map(
  ([, language = '', code = '', prints = '']) => ({ language, code, prints }),
);

/** Revisions, ids and authors are others each time. */
const alike = (text: string): string =>
  text
    .replaceAll(/"id":"[^"]+"/g, '"id":"..."')
    .replaceAll(/"by":\{"name":"\w*","address":"[0-9.]+","time":"[-0-9T:]+Z"\}/g, '"by":{}')
    .replaceAll(/("revision":|at revision )\d+/g, '$1N');

/** What a program prints, until it ends or has printed `wanted`: some go on for ever. */
function outputOf(command: readonly string[], folder: string, wanted: string): Promise<string> {
  const [program = '', ...args] = command;
  const env = { ...process.env, CURL_HOME: folder };
  const child = spawn(program, args, { cwd: folder, detached: true, env });
  // All that it started is of its group.
  const kill = () => process.kill(-(child.pid ?? 0), 'SIGKILL');
  const patience = setTimeout(kill, 10_000);
  let [text, complaints] = ['', ''];
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.stderr.on('data', (chunk: Buffer) => {
      complaints += chunk.toString();
    });
    child.stdout.on('data', (chunk: Buffer) => {
      text += chunk.toString();
      if (alike(text) === wanted) kill();
    });
    child.on('close', (code) => {
      clearTimeout(patience);
      const status = code === null || code === 0 ? '' : `status ${code}`;
      resolve(alike(text) + complaints + status);
    });
  });
}

test('the examples of docs/guides/http.md print what they say', { timeout: 60_000 }, async () => {
  expect(examples.length).toBeGreaterThan(8);
  const town = new Town();
  onTestFinished(() => town.end());
  const { address } = await town.start('node', { dataFolder: null });
  // As on a terminal.
  writeFileSync(join(town.folder, '.curlrc'), 'silent\nshow-error\n');
  for (const { code, language, prints } of examples) {
    expect(code).toContain(writtenAddress);
    const command = [...(programs[language] ?? []), code.replaceAll(writtenAddress, address)];
    const said = await outputOf(command, town.folder, alike(prints));
    expect(said, code).toBe(alike(prints));
  }
});
