// Tracks every process and temporary directory of a benchmark, and cleans them up on completion,
// failure or a signal. Only processes started here are signalled, by pid.
import { spawn, spawnSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const running = new Set();
let isEnding = false;
const folders = new Set();
/**
 * With `setpriv` from util-linux, the kernel kills the children when this process dies for any
 * reason.
 */
const hasSetpriv = spawnSync('setpriv', ['--pdeathsig', 'KILL', 'true']).status === 0;

/** Creates a temporary directory, which `remove` or `cleanUp` deletes. */
export function createScratchDirectory() {
  const folder = mkdtempSync(join(tmpdir(), 'doozer-bench-'));
  folders.add(folder);
  return folder;
}

export function remove(folder) {
  rmSync(folder, { recursive: true, force: true });
  folders.delete(folder);
}

/**
 * Starts a program.
 *
 * @param {{ log?: string | undefined, cwd?: string, env?: Record<string, string>, ipc?: boolean }}
 * options
 * `log` is the file that receives its output. Without it, stdout is a pipe (`child.stdout`), and
 * stdin is a pipe that closes when this process exits.
 */
export function start(command, args, { log, cwd, env = {}, ipc = false } = {}) {
  if (isEnding) throw new Error('cannot start a process during shutdown');
  const fd = log === undefined ? null : openSync(log, 'a');
  const stdio = fd === null ? ['pipe', 'pipe', 'pipe'] : ['ignore', fd, fd];
  const [program, ...rest] = hasSetpriv
    ? ['setpriv', '--pdeathsig', 'KILL', command, ...args]
    : [command, ...args];
  const child = spawn(program, rest.map(String), {
    cwd,
    env: { ...process.env, ...env },
    stdio: ipc ? [...stdio, 'ipc'] : stdio,
  });
  if (fd !== null) closeSync(fd);
  child.stdin?.on('error', () => {});
  const isRunning = () => child.exitCode === null && child.signalCode === null;
  const ended = new Promise((resolve) => {
    const settle = () => {
      running.delete(handle);
      resolve(child.exitCode);
    };
    child.once('close', settle);
    child.once('error', settle);
  });
  const handle = {
    child,
    pid: child.pid,
    ended,
    isRunning,
    log: () => (log === undefined ? '' : readFileSync(log, 'utf8')),
    signal: (name) => {
      if (!isRunning()) return;
      // Signal descendants too, in case the child is a launcher.
      for (const pid of listProcessTree(child.pid).reverse()) sendTo(pid, name);
    },
    /** Sends SIGTERM, then SIGKILL after `patienceMs`. */
    end: async (patienceMs = 10_000) => {
      handle.signal('SIGTERM');
      handle.signal('SIGCONT');
      const timer = setTimeout(() => handle.signal('SIGKILL'), patienceMs);
      await ended;
      clearTimeout(timer);
    },
    kill: async () => {
      handle.signal('SIGKILL');
      await ended;
    },
  };
  running.add(handle);
  return handle;
}

function sendTo(pid, name) {
  try {
    process.kill(pid, name);
  } catch (error) {
    if (error.code !== 'ESRCH') throw error;
  }
}

/** Returns `pid` followed by the pids of all its descendants. */
export function listProcessTree(pid) {
  const family = [pid];
  for (const member of family) {
    try {
      const children = readFileSync(`/proc/${member}/task/${member}/children`, 'utf8').trim();
      if (children !== '') family.push(...children.split(' ').map(Number));
    } catch {
      // The process has exited, or the kernel does not list children.
    }
  }
  return family;
}

/** Kills all remaining processes and removes all temporary directories. */
export async function cleanUp() {
  isEnding = true;
  await Promise.all([...running].map((handle) => handle.kill()));
  for (const folder of folders) remove(folder);
}

/** Installs handlers that clean up before exiting on a signal or an uncaught exception. */
export function cleanUpOnSignals() {
  for (const [name, number] of [
    ['SIGINT', 2],
    ['SIGTERM', 15],
    ['SIGHUP', 1],
  ]) {
    process.once(name, async () => {
      await cleanUp();
      process.exit(128 + number);
    });
  }
  process.once('uncaughtException', async (error) => {
    console.error(error);
    await cleanUp();
    process.exit(1);
  });
}

/** Runs a program to completion and returns its stdout. */
export async function runForOutput(command, args, options = {}) {
  const handle = start(command, args, options);
  const chunks = [];
  const stderrChunks = [];
  handle.child.stdout.on('data', (chunk) => chunks.push(chunk));
  handle.child.stderr.on('data', (chunk) => stderrChunks.push(chunk));
  const status = await handle.ended;
  if (status !== 0) {
    const stderr = Buffer.concat(stderrChunks).toString().slice(-2000);
    throw new Error(`${command} exited with ${status ?? handle.child.signalCode}: ${stderr}`);
  }
  return Buffer.concat(chunks).toString();
}
