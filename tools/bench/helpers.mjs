// Starts helper programs that run alongside the nodes until they are stopped.
import { fileURLToPath } from 'node:url';
import { start } from './processes.mjs';

const readyTimeoutMs = 120_000;

/**
 * Starts programs/NAME.mjs and resolves when it prints the line `ready`.
 *
 * @param env Set BENCH_CHECKOUT here to use a build other than this checkout's.
 */
export const startHelper = (name, args, env = {}) =>
  startProgram(fileURLToPath(new URL(`./programs/${name}.mjs`, import.meta.url)), args, env);

/** Like `startHelper`, for any script. */
export async function startProgram(file, args, env) {
  const helper = start(process.execPath, [file, ...args], { env });
  let stdout = '';
  let stderr = '';
  helper.child.stderr.on('data', (chunk) => {
    stderr = (stderr + chunk).slice(-2000);
  });
  const timer = setTimeout(() => helper.kill(), readyTimeoutMs);
  await new Promise((ready, failed) => {
    helper.child.stdout.on('data', (chunk) => {
      stdout = (stdout + chunk).slice(-1000);
      if (stdout.includes('ready\n')) ready();
    });
    void helper.ended.then((code) => {
      failed(new Error(`${file} exited with ${code} before it was ready: ${stderr}`));
    });
  });
  clearTimeout(timer);
  return helper;
}

/** Closes a helper's stdin and resolves with everything it prints until it exits. */
export const readFinalOutput = async (helper) => (await helper.communicate('')).stdout.trim();
