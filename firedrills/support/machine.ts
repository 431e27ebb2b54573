import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { CannotRun } from './cannot-run.ts';
import type { Scratch } from './processes.ts';
import { requireRoot } from './root.ts';

/**
 * A simulated machine with its own host name, pid and network namespaces. It shares the file
 * system.
 */
export class Machine {
  readonly name: string;
  /** The init process of the namespace. Killing it kills all the others. */
  readonly firstPid: number;
  readonly #outer: ChildProcess;

  private constructor(name: string, outer: ChildProcess) {
    this.name = name;
    this.#outer = outer;
    this.firstPid = getOnlyChild(outer);
  }

  /** @throws CannotRun without root, util-linux, iproute2 or kernel support. */
  static async make(scratch: Scratch, name: string): Promise<Machine> {
    requireRoot('it creates namespaces');
    const kinds = ['--uts', '--net', '--pid', '--mount-proc', '--fork', '--kill-child'];
    // The shell reaps orphans, as an init process does.
    const initLoop = 'while :; do sleep 1000 & wait $!; done';
    const script = `hostname ${name} && ip link set lo up && echo ready && ${initLoop}`;
    const outer = spawn('unshare', [...kinds, 'sh', '-c', script]);
    scratch.atEnd(async () => void outer.kill('SIGKILL'));
    const stderr: string[] = [];
    await new Promise<void>((resolve, reject) => {
      const refuse = () =>
        reject(new CannotRun(`cannot create namespaces: ${stderr.join('').trim()}`));
      outer.once('error', (error) => reject(new CannotRun(`needs "unshare": ${error.message}`)));
      outer.once('exit', refuse);
      outer.stderr.on('data', (chunk: Buffer) => stderr.push(chunk.toString()));
      outer.stdout.once('data', () => resolve());
    });
    return new Machine(name, outer);
  }

  /**
   * Returns the command prefix that runs a program on this machine. `flags` selects the namespaces,
   * as `nsenter` options.
   */
  enter(...flags: string[]): string[] {
    return ['nsenter', '-t', String(this.firstPid), ...flags];
  }

  /** Kills all its processes at once. */
  async kill(): Promise<void> {
    const ended = new Promise((resolve) => this.#outer.once('exit', resolve));
    process.kill(this.firstPid, 'SIGKILL');
    await ended;
  }
}

export function getOnlyChild({ pid }: ChildProcess): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
  if (!/^\d+$/.test(children))
    throw new Error(`process ${pid} does not have exactly one child: "${children}"`);
  return Number(children);
}
