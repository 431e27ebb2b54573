import { spawn } from 'node:child_process';
import { onTestFinished } from 'vitest';
import type { Client } from '../../src/client/connect/index.ts';
import { until } from '../support/until.ts';

export const directory = new URL('../../docs/guides/recipes/', import.meta.url);

/** Starts a recipe, which is killed when the test ends. `ended` resolves with its output and exit status. */
export function startRecipe(address: string, name: string, ...args: string[]) {
  const program = new URL(`${name}.mjs`, directory);
  const env = { ...process.env, DOOZER_URI: `doozer:?ca=${address}` };
  const child = spawn(process.execPath, [program.pathname, ...args], { env });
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

/** Adds jobs for queue.mjs and returns their texts. */
export async function addJobs(client: Client, count: number): Promise<string[]> {
  const jobs = Array.from({ length: count }, (_, i) => `job ${i}`);
  await Promise.all(jobs.map((job) => client.createNumbered('/jobs/todo/', job)));
  return jobs;
}
