// Tracks every process and temporary directory of a benchmark, and cleans them up on completion,
// failure or a signal. Only processes started here are signalled, by pid.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rejectUnknownOptions, Subprocess } from '../lib/rig.mjs';

const running = new Set();
let isEnding = false;
const folders = new Set();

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

/** Signals the descendants too, in case the child is a launcher. */
class ProcessTree extends Subprocess {
  signal(name) {
    if (this.isRunning) for (const pid of listProcessTree(this.pid).reverse()) sendTo(pid, name);
  }
}

/**
 * Starts a program.
 *
 * @param {{ log?: string | undefined, cwd?: string, env?: Record<string, string>, ipc?: boolean }}
 * options
 * `log` is the file that receives its output. Without it, stdout is a pipe (`child.stdout`), and
 * stdin is a pipe that closes when this process exits.
 */
export function start(command, args, { log, cwd, env = {}, ipc = false, ...rest } = {}) {
  rejectUnknownOptions(rest);
  if (isEnding) throw new Error('cannot start a process during shutdown');
  const started = new ProcessTree([command, ...args].map(String), {
    ...{ cwd, logFile: log, hasIpc: ipc, isTethered: true },
    env: { ...process.env, ...env },
  });
  running.add(started);
  void started.ended.then(() => running.delete(started));
  return started;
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
  const { status, stdout, stderr } = await handle.communicate();
  if (status === 0) return stdout;
  const reason = status ?? handle.child.signalCode;
  throw new Error(`${command} exited with ${reason}: ${stderr.slice(-2000)}`);
}
