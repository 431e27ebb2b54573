// Runs rows with the commands and library of one package against a node of the same or another one.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts } from '../../../firedrills/support/processes.ts';
import { releases } from '../../../firedrills/support/released.ts';
import { connect } from '../../../src/client/connect/index.ts';
import { until } from '../../support/until.ts';
import { installShared, patienceMs } from '../support.ts';
import type { Outcome } from './compare.ts';
import type { Row } from './row.ts';

const top = fileURLToPath(new URL('../../../', import.meta.url));

const prelude = `
eventually() { until "$@" >/dev/null 2>&1; do sleep 0.2; done; }
start_node() {
  port=$1; shift
  doozerd -l "127.0.0.1:$port" -w false "$@" >>node.log 2>&1 &
  node=$!
  eventually doozer -a "doozer:?ca=127.0.0.1:$port&sk=$DOOZER_RWSECRET" nop
}
try_node() {
  port=$1; shift
  doozerd -l "127.0.0.1:$port" -w false "$@" >>node.log 2>&1 &
  until curl -fs "http://127.0.0.1:$port/readyz" >/dev/null; do
    kill -0 $! 2>/dev/null || { echo refused; return; }
    sleep 0.2
  done
  echo started
}
stop() { kill "$1"; wait "$1"; }
`;

const wrapProgram = (program) => `
import * as doozer from 'doozer';
const client = await doozer.connect({ uri: process.env.DOOZER_URI, openTimeoutMs: ${patienceMs}, requestTimeoutMs: ${patienceMs} });
console.log(JSON.stringify(await (${program})(client, doozer)));
await client.close();
`;

function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch {
    // All its processes have exited.
  }
}

export class Stage {
  readonly #folder = mkdtempSync(join(tmpdir(), 'doozer-scripts-'));
  #env;
  #node;
  #client;

  /** Each version is that of a release, or `current`. */
  async start(clientVersion: string, nodeVersion = clientVersion): Promise<void> {
    const bin = join(this.#folder, 'bin');
    mkdirSync(bin);
    const clientPackage = this.#install(clientVersion, this.#folder);
    const nodePackage =
      nodeVersion === clientVersion
        ? clientPackage
        : this.#install(nodeVersion, join(this.#folder, 'node'));
    symlinkSync(join(clientPackage, 'bin/doozer.js'), join(bin, 'doozer'));
    for (const name of ['doozerd', 'doozer-etcd'])
      symlinkSync(join(nodePackage, `bin/${name}.js`), join(bin, name));
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    this.#env = {
      PATH: [bin, dirname(process.execPath), process.env.PATH].join(':'),
      DOOZER_CODE_CACHE: process.env.DOOZER_CODE_CACHE,
      DOOZER_URI: `doozer:?ca=${address}`,
      URL: `http://${address}`,
      RELEASED: join(top, 'test/released'),
    };
    const args = ['-l', address, '-w', 'false', '-data', 'none'];
    const child = spawn('doozerd', args, { cwd: this.#folder, env: this.#env, stdio: 'ignore' });
    this.#node = { child, exited: once(child, 'exit') };
    const tryToWrite = async () => {
      this.#client ??= await connect({ addresses: [address], requestTimeoutMs: patienceMs });
      return (await this.#client.nop()) > 0;
    };
    await until(() => tryToWrite().catch(() => false), `a node of ${nodeVersion}`);
  }

  async stop(): Promise<void> {
    await this.#client?.close();
    this.#node?.child.kill('SIGKILL');
    await this.#node?.exited;
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Runs `row` in an empty directory, on a tree that has only the row's files. `signal` kills it. */
  async run(row: Row, signal: AbortSignal): Promise<Outcome> {
    const client = this.#client;
    await Promise.all((await this.#readFiles()).map(({ path }) => client.delete(path, -1)));
    for (const [path, body] of Object.entries(row.given ?? {})) await client.set(path, body, -1);
    const cwd = mkdtempSync(join(this.#folder, 'row-'));
    const ports = await freePorts(4);
    const variables = Object.fromEntries(ports.map((port, i) => [`PORT${i + 1}`, String(port)]));
    if (row.program) writeFileSync(join(cwd, 'program.mjs'), wrapProgram(row.program));
    // Files instead of pipes, which a background process would keep open.
    const script = `exec >.output 2>.errors\n${prelude}\n${row.sh ?? 'node program.mjs'}`;
    const child = spawn('bash', ['-e', '-o', 'pipefail', '-c', script], {
      cwd,
      env: { ...this.#env, ...variables, HOME: cwd },
      stdio: 'ignore',
      detached: true,
    });
    const [code, signalName] = await once(child, 'exit', { signal })
      .catch((error) => {
        console.error(`${row.name} hangs after:\n${readFileSync(join(cwd, '.errors'), 'utf8')}`);
        throw error;
      })
      .finally(() => killGroup(child.pid));

    const names = { ...variables, PORT: new URL(this.#env.URL).port };
    const normalise = (text: string): string =>
      Object.entries(names).reduce(
        (result, [name, port]) => result.replaceAll(`127.0.0.1:${port}`, `127.0.0.1:$${name}`),
        text.replaceAll(cwd, '$HOME'),
      );
    const files = (await this.#readFiles()).map(
      ({ body, lease, path }) =>
        `${path}${lease ? ' (leased)' : ''} = ${JSON.stringify(Buffer.from(body).toString('latin1'))}\n`,
    );
    return {
      status: code ?? signalName,
      output: normalise(readFileSync(join(cwd, '.output'), 'latin1')),
      errors: readFileSync(join(cwd, '.errors'), 'utf8'),
      // A program that crashes leaves the entry of its lock, which is named after a revision.
      tree: normalise(files.join('').replace(/\/\d{16} \(leased\)/g, '/REVISION (leased)')),
    };
  }

  async #readFiles() {
    const files = await this.#client.walk('/**').toArray();
    return files.filter(({ path }) => !path.startsWith('/ctl/'));
  }

  #install(version: string, project: string): string {
    const release = releases.find((release) => release.version === version);
    const installed = release ? installShared(release) : top;
    mkdirSync(join(project, 'node_modules'), { recursive: true });
    symlinkSync(installed, join(project, 'node_modules/doozer'));
    return installed;
  }
}
