// Starts helper programs that run alongside the nodes until they are stopped.
import { fileURLToPath } from 'node:url';
import { start } from './processes.mjs';

const readyMs = 120_000;

/**
 * Starts programs/NAME.mjs and resolves when it prints the line `ready`.
 *
 * @param env Set BENCH_DIST here to use a build other than this checkout's.
 */
export async function startHelper(name, words, env = {}) {
  const file = fileURLToPath(new URL(`./programs/${name}.mjs`, import.meta.url));
  const helper = start(process.execPath, [file, ...words], { env });
  let said = '';
  let complaints = '';
  helper.child.stderr.on('data', (chunk) => {
    complaints = (complaints + chunk).slice(-2000);
  });
  const timer = setTimeout(helper.kill, readyMs);
  await new Promise((ready, failed) => {
    helper.child.stdout.on('data', (chunk) => {
      said = (said + chunk).slice(-1000);
      if (said.includes('ready\n')) ready();
    });
    void helper.ended.then((code) => {
      failed(new Error(`${name} exited with ${code} before it was ready: ${complaints}`));
    });
  });
  clearTimeout(timer);
  return helper;
}

/** Closes a helper's stdin and resolves with everything it prints until it exits. */
export async function lastWordsOf(helper) {
  let said = '';
  helper.child.stdout.on('data', (chunk) => {
    said += chunk;
  });
  helper.child.stdin.end();
  await helper.ended;
  return said.trim();
}
