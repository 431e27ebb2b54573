import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  installRelease,
  latestRelease,
  releasedLibrary,
} from '../../firedrills/support/released.ts';
import { connect } from '../../src/client/connect/index.ts';
import { eventually } from '../support/until.ts';
import { findRelease } from './releases.ts';

/** As long as a test may take, so that a slow machine fails no request. */
export const patienceMs = 300_000;

/** Matches the error of a command that has given up connecting. No option extends its few seconds. */
export const connectTimeout = /no connection within \d+ ms|Cannot reach \S+ no response/;

export const top = fileURLToPath(new URL('../../', import.meta.url));

/** Connects with the library of a release, and with timeouts that a slow machine does not reach. */
export async function connectReleased(installed, addresses, secret = '') {
  const { connect } = await releasedLibrary(installed);
  return connect({ addresses, secret, openTimeoutMs: patienceMs, requestTimeoutMs: patienceMs });
}

/** Installs the latest release once for all tests. At a fixed path, it can also reuse its code cache. */
export function installShared() {
  const project = join(top, 'dist', 'released', latestRelease.commit);
  if (!existsSync(project)) {
    mkdirSync(dirname(project), { recursive: true });
    const partial = mkdtempSync(`${project}-`);
    installRelease(top, partial);
    try {
      renameSync(partial, project);
    } catch (error) {
      // Another test file may have been faster.
      rmSync(partial, { recursive: true });
      if (!existsSync(project)) throw error;
    }
  }
  return join(project, 'node_modules', 'doozer');
}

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
  lines = (name) => this.read(name).trimEnd().split('\n').filter(Boolean);

  /** Unpacks the data that a release stored: all of an archive, or what matches `patterns`. */
  unpack(version, name = 'folders.tgz', patterns = []) {
    const { commit } = findRelease(version);
    const archive = join(top, 'test/released', commit, name);
    // Only GNU tar needs this flag.
    const flags = process.platform === 'linux' ? ['--wildcards'] : [];
    execFileSync('tar', ['-xzf', archive, '-C', this.folder, ...flags, ...patterns]);
    return this;
  }

  /** Installs `released` or `current` into the project directory of that name. Returns the package's path. */
  install(version) {
    if (!this.#packages.has(version)) {
      const installed = version === 'current' ? top : installShared();
      mkdirSync(this.path(version, 'node_modules'), { recursive: true });
      symlinkSync(installed, this.path(version, 'node_modules/doozer'));
      this.#packages.set(version, installed);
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

  /** Runs a `doozer` or `doozerd` command line to completion, again if it was too slow to connect. */
  run(version, line, input) {
    return eventually(async () => {
      const result = await this.node(this.#args(version, line), input);
      if (result.code !== 0 && connectTimeout.test(result.err)) throw new Error(result.err);
      return result;
    });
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

  /** Connects to one node, once it listens. */
  connect(address, secret = this.env.DOOZER_RWSECRET ?? '', options = {}) {
    return eventually(async () => {
      const own = { addresses: [address], onlyThese: true, requestTimeoutMs: patienceMs };
      const client = await connect({ ...own, secret, ...options });
      this.#clients.push(client);
      return client;
    });
  }

  /** Connects to one node and waits until it serves reads. */
  client(address, secret, options) {
    return eventually(async () => {
      const client = await this.connect(address, secret, options);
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
