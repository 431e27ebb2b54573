// Installs and builds on demand, so that `npm test`, `npm start` and `npm run drill` work in a
// fresh clone. Must not import any installed package.
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import { top } from './files.mjs';
import { createNpmEnv } from './npm-env.mjs';

export const compiler = join(top, 'node_modules', 'typescript-7', 'bin', 'tsc');
/**
 * Limits the compiler's default of four checkers to half of the CPUs, because other jobs run beside
 * it, and each checker computes the shared types again.
 */
export const checkersOption = [
  '--checkers',
  `${Math.min(4, Math.ceil(availableParallelism() / 2))}`,
];
/** npm writes the lock file and its own copy in node_modules within this time of each other. */
const slackMs = 2_000;

/**
 * Runs a command in the project root with inherited stdio, forwards signals, and resolves with its
 * exit code.
 */
export function run(command, args, env = process.env) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, { cwd: top, env, stdio: 'inherit' });
    const forward = (signal) => child.kill(signal);
    const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'];
    for (const signal of signals) process.on(signal, forward);
    const settle = (end) => {
      for (const signal of signals) process.off(signal, forward);
      end();
    };
    child.on('error', (error) => settle(() => reject(error)));
    child.on('close', (code, signal) => settle(() => resolve(code ?? (signal === null ? 1 : 130))));
  });
}

/** Runs `node` on a file of this project. */
export function runNode(...args) {
  return run(process.execPath, args);
}

/** On Windows, `npm` is a batch file, which only a shell can start. */
function runNpm(args) {
  if (process.platform !== 'win32') return run('npm', args, createNpmEnv());
  const bundled = join(dirname(process.execPath), 'node_modules', 'npm', 'bin', 'npm-cli.js');
  return run(process.execPath, [process.env.npm_execpath ?? bundled, ...args], createNpmEnv());
}

/** Exits on an older Node, which may be unable to load the source. */
export function requireCurrentNode() {
  const { engines } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
  const majorMin = Number(/\d+/.exec(engines.node));
  if (Number.parseInt(process.versions.node, 10) < majorMin) {
    console.error(`doozer needs Node ${majorMin} or later; this is ${process.version}`);
    process.exit(1);
  }
}

/** Runs `npm ci` if node_modules is missing or older than package-lock.json. */
export async function ensureInstalled() {
  requireCurrentNode();
  const lock = join(top, 'package-lock.json');
  const installed = join(top, 'node_modules', '.package-lock.json');
  if (
    existsSync(compiler) &&
    existsSync(installed) &&
    statSync(lock).mtimeMs <= statSync(installed).mtimeMs + slackMs
  ) {
    return;
  }
  console.log('installing dependencies (npm ci); this takes a minute the first time');
  // Skip `prepare`, because the build runs next with visible output.
  const args = ['ci', '--ignore-scripts', '--no-audit', '--no-fund', '--loglevel=error'];
  // A calling npm exports its own options, and these would skip the compiler.
  const local = ['--global=false', '--location=project', '--include=dev', `--prefix=${top}`];
  const code = await runNpm([...args, ...local]);
  if (code !== 0) process.exit(code);
}

/** Installs if needed, then builds the programs and the library if the source has changed. */
export async function ensureBuilt() {
  await ensureInstalled();
  const code = await runNode(join('tools', 'build.mjs'), '--progress');
  if (code !== 0) process.exit(code);
}
