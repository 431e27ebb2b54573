import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { vi } from 'vitest';
import { installRelease, releases } from '../../firedrills/support/released.ts';
import { connect } from '../../src/client/connect/index.ts';

export const top = fileURLToPath(new URL('../../', import.meta.url));

/** Retries `check` until it no longer throws. */
export const eventually = (check) => vi.waitFor(check, { timeout: 45_000, interval: 100 });

/** A temporary directory and the processes and clients that a test starts in it. */
export class Sandbox {
  folder = mkdtempSync(join(tmpdir(), 'doozer-released-'));
  /** Added to the environment of every process. */
  env = {};
  #processes = [];
  #clients = [];
  #packages = new Map();

  path = (...names) => join(this.folder, ...names);
  read = (name) => readFileSync(this.path(name), 'utf8');
  lines = (name) => this.read(name).trimEnd().split('\n');

  /** Unpacks the data that a release stored. */
  unpack(version) {
    const { commit } = releases.find((release) => release.version === version);
    const archive = join(top, 'test/released', commit, 'folders.tgz');
    execFileSync('tar', ['-xzf', archive, '-C', this.folder]);
    return this;
  }

  /** Installs a release, or `current`, into the project directory of that name. Returns the package's path. */
  install(version) {
    if (!this.#packages.has(version)) {
      const release = releases.find((release) => release.version === version);
      const project = this.path(version);
      if (version === 'current') {
        mkdirSync(join(project, 'node_modules'), { recursive: true });
        symlinkSync(top, join(project, 'node_modules/doozer'));
      }
      this.#packages.set(version, release ? installRelease(top, project, release) : top);
    }
    return this.#packages.get(version);
  }

  /** Runs Node to completion. */
  node(args, input = '') {
    return new Promise((resolve) => {
      const child = execFile(process.execPath, args, this.#options(), (error, out, err) =>
        resolve({ code: error === null ? 0 : (error.code ?? error.signal), out, err }),
      );
      child.stdin.on('error', () => {}).end(input);
    });
  }

  /** Runs a `doozer` or `doozerd` command line to completion. */
  run(version, line, input) {
    return this.node(this.#args(version, line), input);
  }

  /** Starts a command line of `doozer` or `doozerd`, with the additional variables `env`. */
  start(version, line, env = {}) {
    const child = spawn(process.execPath, this.#args(version, line), this.#options(env));
    const exited = once(child, 'exit');
    const started = {
      output: '',
      exited,
      stop: () => {
        child.kill();
        return exited;
      },
    };
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text) => {
        started.output += text;
      });
    }
    this.#processes.push(started);
    return started;
  }

  /** Connects to one node and waits until it serves reads. */
  client(address, secret = this.env.DOOZER_RWSECRET ?? '') {
    return eventually(async () => {
      const client = await connect({ addresses: [address], onlyThese: true, secret });
      this.#clients.push(client);
      await client.revision();
      return client;
    });
  }

  /** Closes the clients and stops the processes. */
  async stop() {
    await Promise.all(this.#clients.splice(0).map((client) => client.close()));
    await Promise.all(this.#processes.splice(0).map((started) => started.stop()));
  }

  async remove() {
    await this.stop();
    rmSync(this.folder, { recursive: true, force: true });
  }

  #args(version, line) {
    const [program, ...args] = Array.isArray(line) ? line : line.split(' ');
    return [join(this.install(version), 'bin', `${program}.js`), ...args];
  }

  #options(env = {}) {
    return { cwd: this.folder, env: { ...process.env, ...this.env, ...env } };
  }
}
