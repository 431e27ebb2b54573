// `npm start`: runs a three-node demo cluster on this machine. Installs and builds first if needed.
// cmd.exe has no `exec`, so the script in package.json falls back to plain `node` there.
import { spawn } from 'node:child_process';
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { ensureBuilt } from './lib/ensure.mjs';
import { top } from './lib/files.mjs';

const folder = 'doozer-data';
const nodes = [
  { listen: '127.0.0.1:8046', web: '127.0.0.1:8000' },
  { listen: '127.0.0.1:8047', web: '127.0.0.1:8001' },
  { listen: '127.0.0.1:8048', web: '127.0.0.1:8002' },
];
/** The README adds this node by hand. It may have become a voter, so later starts include it. */
const addedNode = { listen: '127.0.0.1:8045', web: '127.0.0.1:8003' };
/** The first node serves the etcd API here, if the port was free when the cluster was created. */
const etcdAddress = '127.0.0.1:2379';
const etcdMarker = join(top, folder, 'serves-etcd');
const slots = ['0', '1', '2'];
const uri = `doozer:?${nodes.map(({ listen }) => `ca=${listen}`).join('&')}`;
/** Shorter than the default, so that a reader can watch a node being replaced. */
const memberTimeout = '10s';
const readyMsMax = 20_000;
const slotMsMax = 10_000;
const stopMsMax = 8_000;
const parentCheckMs = 250;

const doozerd = join(top, 'bin', 'doozerd.js');
const doozer = join(top, 'bin', 'doozer.js');
const tether = pathToFileURL(join(top, 'tools', 'lib', 'tether.mjs')).href;

/** The environment without settings that were meant for another cluster. Secrets still apply. */
const env = { ...process.env };
for (const name of ['DOOZER_URI', 'DOOZER_BOOT_URI']) delete env[name];
for (const name of Object.keys(env))
  if (name.startsWith('DOOZERD_') && !/SECRET(_FILE)?$/.test(name)) delete env[name];

/** Returns the URI parameter for the secret that the nodes will find. Needs the installed packages. */
async function readSecretParameter() {
  const loader = pathToFileURL(join(top, 'src/cli/node-settings/load-settings.ts'));
  const { loadSettings } = await import(loader.href);
  const settings = await loadSettings([], { env, printError: () => {} }, ['secret']);
  const secret = settings.get('secret')?.values.at(-1);
  return secret ? `&sk=${encodeURIComponent(secret)}` : '';
}

const quoteForShell = (word) =>
  /^[\w/.-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;

/** Thrown when a stop is requested during startup. */
const interrupted = new Error('interrupted');

/** Runs the cluster until it is stopped, and returns the exit code. */
async function runCluster() {
  let reservations;
  try {
    // Reserve the ports during the install and build, so that a second `npm start` fails
    // immediately.
    reservations = await reservePorts(nodes.flatMap(({ listen, web }) => [listen, web]));
  } catch (error) {
    console.error(error.message);
    return 1;
  }
  await ensureBuilt();
  const cluster = new DemoCluster(reservations);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => cluster.stop());
  whenOrphaned(() => cluster.stop());
  try {
    await cluster.start();
  } catch (error) {
    if (error !== interrupted) {
      console.error(error.message);
      cluster.failed = true;
    }
    await cluster.stop();
  }
  await cluster.ended;
  return cluster.failed ? 1 : 0;
}

/** Calls `then` if the parent process (npm) exits without sending a signal. */
function whenOrphaned(then) {
  const { ppid } = process;
  const timer = setInterval(() => {
    if (process.ppid === ppid) return;
    clearInterval(timer);
    void then();
  }, parentCheckMs);
  timer.unref();
}

/** Binds the addresses and resolves with a release function for each. */
async function reservePorts(addresses) {
  const reservations = new Map();
  for (const address of addresses) {
    const [host, port] = address.split(':');
    const server = createServer((socket) => socket.destroy());
    server.unref();
    await new Promise((resolve, reject) => {
      server.once('listening', resolve).once('error', (error) => {
        const reason = error.code === 'EADDRINUSE' ? 'the port is in use' : error.message;
        reject(new Error(`Cannot start a node at ${address}: ${reason}`));
      });
      server.listen(Number(port), host);
    });
    reservations.set(address, () => new Promise((resolve) => server.close(resolve)));
  }
  return reservations;
}

class DemoCluster {
  stopping = false;
  failed = false;
  #reservations;
  #secretParameter = '';
  #servesEtcd = false;
  #running = new Set();
  #cliProcesses = new Set();
  #resolve;
  ended = new Promise((resolve) => {
    this.#resolve = resolve;
  });

  constructor(reservations) {
    this.#reservations = reservations;
  }

  async start() {
    this.#secretParameter = await readSecretParameter();
    const isNew = !existsSync(join(top, folder, '0', 'node'));
    console.log(`${isNew ? 'creating a cluster' : 'continuing with the cluster'} in ./${folder}`);
    mkdirSync(join(top, folder), { recursive: true });
    if (isNew || existsSync(etcdMarker)) await this.#offerEtcd();
    for (const [i, node] of nodes.entries()) {
      await this.#spawn(i, node);
      // Start the nodes one at a time, so that slots follow the order of the addresses.
      if (isNew) await this.#waitUntilServing(node.listen);
    }
    if (existsSync(join(top, folder, String(nodes.length), 'node'))) await this.#resumeAddedNode();
    for (const { listen } of nodes) await this.#waitUntilServing(listen);
    const { stdout } = await this.#runCli('find', '/ctl/cal');
    const made = stdout.split('\n');
    for (const slot of slots) {
      if (!made.includes(`/ctl/cal/${slot}`)) await this.#fillSlot(slot, isNew);
    }
    await this.#printWelcome();
  }

  /** Sends SIGTERM to every node, and SIGKILL to any that outlast the timeout. */
  async stop() {
    if (this.stopping) return this.ended;
    this.stopping = true;
    if (this.#running.size > 0) console.log('\nstopping');
    for (const child of this.#running) {
      // Windows cannot deliver SIGTERM, but the tether reacts to the end of stdin.
      if (process.platform === 'win32') child.stdin.end();
      else child.kill('SIGTERM');
    }
    for (const child of this.#cliProcesses) child.kill('SIGKILL');
    const force = setTimeout(() => {
      for (const child of this.#running) child.kill('SIGKILL');
    }, stopMsMax);
    await Promise.all([...this.#running].map((child) => child.gone));
    clearTimeout(force);
    this.#resolve();
  }

  async #resumeAddedNode() {
    // If its port is in use, it is probably still running.
    const reserved = await reservePorts([addedNode.listen, addedNode.web]).catch(() => null);
    if (reserved === null) return;
    for (const [address, release] of reserved) this.#reservations.set(address, release);
    await this.#spawn(nodes.length, addedNode);
  }

  async #offerEtcd() {
    try {
      await (await reservePorts([etcdAddress])).get(etcdAddress)();
    } catch {
      console.log(`not serving the etcd API, because ${etcdAddress} is in use`);
      return;
    }
    writeFileSync(etcdMarker, '');
    this.#servesEtcd = true;
  }

  async #spawn(i, { listen, web }) {
    const data = join(folder, String(i));
    const args = ['--listen', listen, '--web', web, '--web-edit', '--data-dir', data];
    args.push('--member-timeout', memberTimeout);
    if (i > 0) args.push('--join', nodes[0].listen);
    else if (this.#servesEtcd) args.push('-etcd', etcdAddress);
    for (const address of [listen, web]) await this.#reservations.get(address)();
    if (this.stopping) throw interrupted;
    const log = join(top, `${data}.log`);
    const fd = openSync(log, 'a');
    const logged = fstatSync(fd).size;
    // Detach the node, so that Ctrl-C reaches only this process, which then stops the nodes
    // gracefully.
    const child = spawn(process.execPath, ['--import', tether, doozerd, ...args], {
      cwd: top,
      env,
      detached: true,
      windowsHide: true,
      stdio: ['pipe', 'ignore', fd],
    });
    closeSync(fd);
    const pidFile = join(top, `${data}.pid`);
    writeFileSync(pidFile, `${child.pid}\n`);
    this.#running.add(child);
    child.gone = new Promise((resolve) => {
      child.once('close', (status, signal) => {
        this.#running.delete(child);
        rmSync(pidFile, { force: true });
        resolve();
        if (this.stopping) return;
        console.error(`the node at ${listen} exited with ${signal ?? `status ${status}`}`);
        const logLines = readFileSync(log).subarray(logged).toString().trim().split('\n');
        for (const line of logLines.filter((each) => !each.startsWith('{'))) console.error(line);
        this.#onNodeExit(`node bin/doozerd.js ${args.join(' ')}`);
      });
    });
  }

  /** Handles a node's exit. Once the cluster is ready, the remaining nodes keep running. */
  #onNodeExit(command) {
    if (this.ready && this.#running.size > 0) {
      console.error(`start it again with:\n  ${command}`);
      return;
    }
    this.failed = true;
    void this.stop();
  }

  async #isHeld(slot) {
    return (await this.#runCli('get', `/ctl/cal/${slot}`)).stdout !== '';
  }

  /** Runs `doozer ARGS` with empty stdin. An `-a` in `args` overrides the cluster URI. */
  #runCli(...args) {
    if (this.stopping) throw interrupted;
    const child = spawn(process.execPath, [doozer, '-a', uri + this.#secretParameter, ...args], {
      env,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    this.#cliProcesses.add(child);
    let stdout = '';
    child.stdout.on('data', (chunk) => {
      stdout += chunk;
    });
    return new Promise((resolve, reject) => {
      child.once('close', (status) => {
        this.#cliProcesses.delete(child);
        if (this.stopping) reject(interrupted);
        else resolve({ status, stdout });
      });
    });
  }

  /** Polls until `done` returns true. Returns false on timeout. */
  async #until(msMax, done) {
    const until = Date.now() + msMax;
    while (Date.now() < until) {
      if (await done()) return true;
      if (this.stopping) throw interrupted;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
    return false;
  }

  async #waitUntilServing(listen) {
    const rev = ['-a', `doozer:?ca=${listen}${this.#secretParameter}`, 'rev'];
    if (await this.#until(readyMsMax, async () => (await this.#runCli(...rev)).status === 0))
      return;
    throw new Error(`The node at ${listen} did not respond within ${readyMsMax / 1000} s`);
  }

  /** Creates a slot and waits until a node holds it. */
  async #fillSlot(slot, isNew) {
    await this.#runCli('add', `/ctl/cal/${slot}`);
    if (await this.#until(slotMsMax, () => this.#isHeld(slot))) return;
    if (isNew) throw new Error(`No node took slot ${slot} within ${slotMsMax / 1000} s`);
  }

  async #printWelcome() {
    let voters = 0;
    for (const slot of slots) if (await this.#isHeld(slot)) voters++;
    this.ready = true;
    console.log(`
The cluster is up, with ${voters} voters. Data and logs are in ./${folder}.

  clients  ${nodes.map(({ listen }) => listen).join('  ')}
  web      ${nodes.map(({ web }) => `http://${web}/`).join('  ')}${this.#servesEtcd ? `\n  etcd     http://${etcdAddress}` : ''}

Try, in another terminal:

  alias doozer=${quoteForShell(`node ${quoteForShell(doozer)}`)}
  export DOOZER_URI='${uri}${this.#secretParameter === '' ? '' : '&sk=SECRET'}'
  doozer put /greeting hello
  doozer cat /greeting
  doozer watch '/**'
  doozer tree /ctl${this.#servesEtcd ? '\n  etcdctl put /app/colour red' : ''}

README.md shows how to replace a node, use the library and undo a deletion.
Ctrl-C stops the nodes. The next npm start continues with the same data; remove ./${folder} to start empty.`);
  }
}

process.exitCode = await runCluster();
