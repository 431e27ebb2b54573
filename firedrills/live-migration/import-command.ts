import type { ChildProcess } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, until } from '../support/wait.ts';
import { allKeysMs, type Sides } from './sides.ts';

type Mode = 'follow' | 'compare' | 'cut-over' | 'abort';

/** On a busy machine a command can give up on its first connection, before it has done anything. */
const notConnected = /^Error: no connection within/;
const attemptsMax = 5;

/** One run of `doozer etcd import`. Its output is also appended to import-MODE.log. */
export class ImportCommand {
  /** Both standard output and standard error. */
  output = '';
  readonly #sides: Sides;
  readonly #mode: Mode;
  #child: ChildProcess | null = null;
  /** The exit status or signal, once all output has arrived. */
  #ending: number | string | null = null;
  #readLength = 0;

  /** @param killAtLine  the start of the line at which the command is killed. */
  constructor(sides: Sides, mode: Mode, killAtLine?: string) {
    this.#sides = sides;
    this.#mode = mode;
    this.#start(killAtLine === undefined ? [] : toKiller(killAtLine), 1);
  }

  /** Waits for `pattern` in the output since the start or the last `skipOutput`. */
  async waitFor(pattern: RegExp): Promise<void> {
    const isPrinted = (): boolean => pattern.test(this.output.slice(this.#readLength));
    await until(
      `--${this.#mode} to print ${pattern}`,
      allKeysMs,
      () => isPrinted() || this.#ending,
    );
    expect(this.#ending === null, `--${this.#mode} is still running: ${this.output}`);
  }

  skipOutput(): void {
    this.#readLength = this.output.length;
  }

  /** Returns the output. @throws unless the command ends with this exit status or signal. */
  async finish(expected: number | 'SIGKILL' = 0): Promise<string> {
    const { value } = await until(`--${this.#mode} to exit`, allKeysMs, () => this.#ending);
    expect(
      value === expected,
      `--${this.#mode} ends with ${expected}, not ${value}: ${this.output}`,
    );
    return this.output;
  }

  async kill(): Promise<void> {
    this.#child?.kill('SIGKILL');
    await this.finish('SIGKILL');
  }

  #start(via: readonly string[], attempt: number): void {
    const [{ scratch, store, etcdUrls }, mode] = [this.#sides, this.#mode];
    const { caFile, certFile, keyFile } = store.credentials;
    const args = ['etcd', 'import', `--${mode}`, etcdUrls.join()];
    args.push('--etcd-cacert', caFile, '--etcd-cert', certFile, '--etcd-key', keyFile);
    if (mode === 'cut-over') args.push('--yes');
    this.output = '';
    this.#child = store.startDoozer(args, via);
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream?.on('data', (chunk: Buffer) => {
        this.output += chunk;
        if (!scratch.isClosing) appendFileSync(join(scratch.folder, `import-${mode}.log`), chunk);
      });
    this.#child.once('close', (status, signal) => {
      if (notConnected.test(this.output) && attempt < attemptsMax && !scratch.isClosing)
        this.#start(via, attempt + 1);
      else this.#ending = status ?? signal;
    });
  }
}

function toKiller(line: string): string[] {
  const module = new URL(`kill-at-line.ts?${new URLSearchParams({ line })}`, import.meta.url);
  return ['env', `NODE_OPTIONS=--import=${module.href}`];
}
