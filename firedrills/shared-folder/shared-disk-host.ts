import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { getOnlyChild, Machine } from '../support/machine.ts';
import type { Doozerd, Scratch } from '../support/processes.ts';
import { run } from '../support/root.ts';

const port = 8046;
const writerFile = fileURLToPath(new URL('writer.ts', import.meta.url));

/** A machine whose nodes use a data directory that other machines can also access. */
export class SharedDiskHost {
  readonly #scratch: Scratch;
  readonly #machine: Machine;
  #starts = 0;

  private constructor(scratch: Scratch, machine: Machine) {
    this.#scratch = scratch;
    this.#machine = machine;
  }

  /** @throws CannotRun */
  static async make(scratch: Scratch, name: string): Promise<SharedDiskHost> {
    return new SharedDiskHost(scratch, await Machine.make(scratch, name));
  }

  /** Starts a node on `directory`. Send signals to the pid that `nodePid` returns. */
  start(directory: string): Doozerd {
    const args = ['-l', `127.0.0.1:${port}`, '-w', 'false', '--data-dir', directory];
    const label = `${this.#machine.name}-${++this.#starts}`;
    return this.#scratch.doozerd(label, args, this.#machine.enter('-p', '-m', '-u', '-n'));
  }

  /**
   * Returns the pid of a node returned by `start`. The direct child process is `nsenter`, not the
   * node.
   */
  nodePid(node: Doozerd): number {
    return getOnlyChild(node.child);
  }

  /**
   * Writes numbered files starting at `from`, and appends each acknowledged number to
   * `acknowledged`.
   */
  load(from: number, acknowledged: number[]): ChildProcess {
    const [command = '', ...words] = this.#machine.enter('-n');
    const child = spawn(command, [...words, process.execPath, writerFile, `${port}`, `${from}`], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    this.#scratch.atEnd(async () => void child.kill('SIGKILL'));
    let rest = '';
    child.stdout.on('data', (chunk: Buffer) => {
      const lines = (rest + chunk.toString()).split('\n');
      rest = lines.pop() ?? '';
      acknowledged.push(...lines.map(Number));
    });
    return child;
  }

  /** Returns the numbers of all existing files. */
  files(): Set<number> {
    const [command = '', ...words] = this.#machine.enter('-n');
    const uri = `doozer:?ca=127.0.0.1:${port}`;
    const doozer = fileURLToPath(new URL('../../bin/doozer.js', import.meta.url));
    const output = run(command, ...words, process.execPath, doozer, '-a', uri, 'find', '/load');
    return new Set(Array.from(output.matchAll(/^\/load\/(\d+)$/gm), ([, n]) => Number(n)));
  }
}
