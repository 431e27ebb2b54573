import { type SpawnOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';

/**
 * A script that runs the built `doozer` or `doozerd`. Its arguments are the program name and that
 * program's arguments.
 */
export const launcher = fileURLToPath(new URL('launch.mjs', import.meta.url));

/**
 * Starts a program as a separate process and collects its output. It is killed when the test ends.
 */
export function startProgram(words: readonly string[], { env, ...options }: SpawnOptions = {}) {
  const given = { stdio: 'pipe', ...options, env: { ...process.env, ...env } } as const;
  const child = spawn(process.execPath, [launcher, ...words], given);
  onTestFinished(() => void child.kill('SIGKILL'));
  const said = { output: '', errors: '' };
  child.stdout?.on('data', (chunk: Buffer) => {
    said.output += chunk.toString('latin1');
  });
  child.stderr?.on('data', (chunk: Buffer) => {
    said.errors += chunk.toString('latin1');
  });
  const exit = once(child, 'close').then(([code, signal]) => ({ code, signal }));
  return { child, input: child.stdin ?? new PassThrough(), said, exit };
}
