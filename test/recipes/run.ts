import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import { until } from '../support/until.ts';

export const directory = new URL('../../docs/guides/recipes/', import.meta.url);

export const locateRecipe = (name: string): string =>
  fileURLToPath(new URL(`${name}.mts`, directory));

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
