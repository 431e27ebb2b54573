import type { ChildProcess } from 'node:child_process';
import { appendFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { must } from '../../src/base/index.ts';
import { until } from '../support/wait.ts';
import type { Usage } from './heap-probe.ts';
import type { Site } from './site.ts';

const probe = new URL('heap-probe.ts', import.meta.url);

/** The one `doozer etcd import --follow` of a job. Its output goes to follow.log. */
export class Follower {
  /** Rejects if the command exits, or if Node warns of a leak. */
  readonly failure: Promise<never>;
  loadCount = 0;
  readonly #site: Site;
  readonly #child: ChildProcess;
  readonly #logFile: string;
  #isFollowing = false;
  #usage: Usage | null = null;

  private constructor(site: Site) {
    this.#site = site;
    this.#logFile = join(site.scratch.folder, 'follow.log');
    this.#child = site.startFollow(['env', `NODE_OPTIONS=--import=${probe.href}`]);
    this.failure = new Promise((_, reject) => {
      this.#child.once('close', (status, signal) =>
        reject(new Error(`--follow exited with ${status ?? signal}:\n${this.tail(5)}`)),
      );
      for (const input of [this.#child.stdout, this.#child.stderr])
        createInterface({ input: must(input, 'a pipe') }).on('line', (line) => {
          this.#onLine(line);
          if (/^\(node:\d+\) \w*Warning/.test(line)) reject(new Error(`--follow printed ${line}`));
        });
    });
    // The drill kills the command at its end.
    this.failure.catch(() => {});
  }

  static async start(site: Site): Promise<Follower> {
    const follower = new Follower(site);
    await follower.#waitFor('--follow to start', () => follower.#isFollowing || null);
    return follower;
  }

  measure(): Promise<Usage> {
    this.#usage = null;
    this.#child.kill('SIGUSR2');
    return this.#waitFor('the heap of --follow', () => this.#usage);
  }

  note(line: string): void {
    if (!this.#site.scratch.isClosing)
      appendFileSync(this.#logFile, `${new Date().toISOString()} ${line}\n`);
  }

  tail(lineCount = 15): string {
    if (this.#site.scratch.isClosing) return '';
    return readFileSync(this.#logFile, { encoding: 'utf8', flag: 'a+' })
      .split('\n')
      .slice(-lineCount - 1)
      .join('\n');
  }

  #onLine(line: string): void {
    this.note(line);
    if (line.startsWith('{"heapBytes"')) this.#usage = JSON.parse(line) as Usage;
    if (/^loaded /.test(line)) this.loadCount++;
    this.#isFollowing ||= /^following /.test(line);
  }

  async #waitFor<T>(what: string, find: () => T | null): Promise<T> {
    return (await Promise.race([until(what, 30_000, find, 100), this.failure])).value;
  }
}
