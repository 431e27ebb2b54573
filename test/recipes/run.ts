import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import type { Client } from '../../src/client/connect/index.ts';
import { top } from '../../tools/lib/files.mjs';
import { until } from '../support/until.ts';

export const directory = new URL('../../docs/guides/recipes/', import.meta.url);

/**
 * Returns the path of a recipe, which Node runs as it is. `NAME+VARIANT` writes a copy with one of
 * `variants`.
 */
export function locateRecipe(name: string): string {
  const [recipe, variant] = name.split('+');
  const original = fileURLToPath(new URL(`${recipe}.mts`, directory));
  if (variant === undefined) return original;
  // Inside this package, the copy can import it by name.
  const project = join(top, 'tmp', 'recipes');
  mkdirSync(project, { recursive: true });
  const program = join(project, `${name}.mts`);
  const partial = `${program}.${process.pid}`;
  writeFileSync(partial, variants[variant](readFileSync(original, 'utf8')));
  renameSync(partial, program);
  return program;
}

const withWork = (body: string) => (source: string) =>
  source
    .replace('Promise<void> {}', `Promise<void> { ${body} }`)
    .replace('DelayMs = 5000', 'DelayMs = 1000');

const variants = {
  faulty: withWork(
    `if (_text === 'throw') throw new Error('bad job'); if (_text === 'crash') process.exit(9);`,
  ),
};

/** Starts a recipe, which is killed when the test ends. `ended` resolves with its output and exit status. */
export function startRecipe(address: string, name: string, ...args: string[]) {
  const env = { ...process.env, DOOZER_URI: `doozer:?ca=${address}` };
  const child = spawn(process.execPath, [locateRecipe(name), ...args], { env });
  let output = '';
  let hasEnded = false;
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
  }
  const ended = new Promise<string>((resolve) => {
    child.once('close', (status) => {
      hasEnded = true;
      resolve(`${output}${status}`);
    });
  });
  const kill = (signal: NodeJS.Signals = 'SIGKILL') => child.kill(signal);
  onTestFinished(async () => {
    kill();
    await ended;
  });
  const prints = (text: string) =>
    until(async () => {
      if (output.includes(text)) return true;
      if (hasEnded) throw new Error(`${name} exited before it printed "${text}":\n${output}`);
      return false;
    }, `${name} prints "${text}"`);
  return { ended, kill, prints, lines: () => output.split('\n').slice(0, -1) };
}

/** Adds jobs for queue.mts and returns their texts. */
export async function addJobs(client: Client, count: number): Promise<string[]> {
  const jobs = Array.from({ length: count }, (_, i) => `job ${i}`);
  await Promise.all(jobs.map((job) => client.createNumbered('/jobs/todo/', job)));
  return jobs;
}
