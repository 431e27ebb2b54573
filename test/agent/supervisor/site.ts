// Several machines that share one `doozer run --one`, with a real node and real processes.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { RunDirectory } from '../../../src/agent/supervisor/index.ts';
import { readKeptViews } from '../../../src/agent/supervisor/keep/views.ts';
import { allProcesses, readProcess, sendSignal } from '../../../src/agent/supervisor/processes.ts';
import { readRecord } from '../../../src/agent/supervisor/record.ts';
import { installShared, top } from '../../released/support.ts';
import { findFreeAddresses } from '../../support/free-addresses.ts';
import { until } from '../../support/until.ts';

/** Takes orders from a named pipe, and reports any earlier instance that is still running. */
const shop = `for pid in $(cat ../starts); do [ -e /proc/$pid/cwd ] && echo $pid >>../overlaps; done
exec 5<>inbox
[ ! -e hook ] || . ./hook
echo $$ >>../starts
echo $$ >pid
while read -r order <&5; do echo "$order" >>data/orders; done`;

export const dataOptions = {
  keep: ['--keep', 'data=../mount/store'],
  commands: [
    ...[
      '--save',
      'cp data/orders ../mount/store/new && mv ../mount/store/new ../mount/store/orders',
    ],
    ...['--load', 'cd ../mount/store && { [ ! -e orders ] || cp orders "$OLDPWD/data"; }'],
  ],
};
export const dataKinds = Object.keys(dataOptions);

const processFiles = ['second', 'keeper', 'lease-watchdog'];

const readLines = (path) =>
  fs.existsSync(path) ? fs.readFileSync(path, 'utf8').split('\n').filter(Boolean) : [];

function readWorkingDirectory(pid) {
  try {
    return fs.readlinkSync(`/proc/${pid}/cwd`);
  } catch {
    return '';
  }
}

function launch(argv, options) {
  const child = spawn(argv[0], argv.slice(1), { ...options, stdio: ['ignore', 'pipe', 'pipe'] });
  const started = { child, out: '', err: '', closed: once(child, 'close') };
  child.stdout.on('data', (bytes) => (started.out += bytes));
  child.stderr.on('data', (bytes) => (started.err += bytes));
  return started;
}

class Machine {
  /** The command that runs doozer's script. */
  runtime = [process.execPath];
  env = {};
  started = null;
  #site;

  constructor(site, name) {
    this.#site = site;
    this.name = name;
    this.folder = new RunDirectory(this.path('state'), 'shop');
  }

  path = (...names) => this.#site.path(this.name, ...names);

  get state() {
    return readRecord(this.folder)?.state;
  }

  /** The output of the latest `start`, including that of successors. */
  get log() {
    return this.started === null ? '' : this.started.out + this.started.err;
  }

  get orders() {
    return readLines(this.path('data/orders'));
  }

  /** The pid of the program once it takes orders, or 0. */
  get pid() {
    const pid = Number(readLines(this.path('pid'))[0]);
    return readProcess(pid) === null ? 0 : pid;
  }

  get lock() {
    return JSON.parse(this.folder.readFirstLine('lock') || '{}');
  }

  /** Returns the pid of `keeper` (the supervisor), `second` (its watchdog) or `lease-watchdog`, or 0. */
  pidOf(file) {
    const [pid, start] = this.folder.readFirstLine(file)?.split(' ') ?? [];
    return start !== undefined && readProcess(Number(pid))?.start === start ? Number(pid) : 0;
  }

  /** Replaces doozer's files with those of `released` or `current`. */
  install(version) {
    fs.rmSync(this.path('doozer'), { force: true });
    fs.symlinkSync(version === 'current' ? top : installShared(), this.path('doozer'));
    return this;
  }

  start(...options) {
    const words = ['--one', ...this.#site.options, ...options, 'shop', '--', 'sh', '-c', shop];
    this.started = this.#launch(['run', '--state', this.path('state'), ...words]);
    return this;
  }

  /** Runs `doozer run OPTIONS shop` to completion. */
  run = (...options) => this.doozer('run', '--state', this.path('state'), ...options, 'shop');

  async doozer(...words) {
    const started = this.#launch(words);
    const [code] = await started.closed;
    const { err, out } = started;
    return { code, out, err, json: words.includes('--json') && out ? JSON.parse(out) : null };
  }

  status = () => this.run('--json');
  stop = (...options) => this.run('--json', '--stop', ...options);

  async until(condition, what = String(condition)) {
    await until(condition, `${what} on ${this.name}`, 100);
    return this;
  }

  running = () => this.until(() => this.pid > 0 && this.state === 'running');
  logs = (text) => this.until(() => this.log.includes(text), `"${text}"`);
  standingBy = () => this.logs('is on standby');
  saved = (sinceMs = 0) =>
    this.until(() => Date.parse(readKeptViews(this.folder)[0]?.savedAt) > sinceMs);

  /** Waits for the first save too, after which no other is due for a minute. */
  async serving() {
    await this.running();
    return this.saved(this.folder.writtenAtMs('status') - 1000);
  }

  async order(...orders) {
    fs.writeFileSync(this.path('inbox'), `${orders.join('\n')}\n`, {
      flag: fs.constants.O_WRONLY | fs.constants.O_NONBLOCK,
    });
    await this.until(() => this.orders.includes(orders.at(-1)));
  }

  /** Kills the processes of these files at the same moment. */
  async kill(...files) {
    const hasWatchdog = this.env.DOOZER_RUN_UNIT === undefined;
    if (files.includes('keeper') && hasWatchdog) await this.until(() => this.pidOf('second') > 0);
    await killAll(files.map((file) => this.pidOf(file)));
  }

  /** Kills every process, like a power failure. */
  async crash() {
    const isHere = ({ pid }) => `${readWorkingDirectory(pid)}/`.startsWith(`${this.path()}/`);
    const find = () => allProcesses().flatMap((one) => (isHere(one) ? [one.pid] : []));
    for (let pids = find(); pids.length > 0; pids = find()) await killAll(pids);
    await this.kill('lease-watchdog');
  }

  /** Copies the disk, as an image or to another machine. */
  copyTo(name) {
    fs.rmSync(this.#site.path(name), { recursive: true, force: true });
    execFileSync('cp', ['-a', this.path(), this.#site.path(name)]);
    const copy = this.#site.machine(name);
    // The process ids would mean nothing on another boot.
    for (const file of processFiles) copy.folder.writeFirstLine(file, '');
    // On a real machine, the same path leads to that machine's own directory.
    for (const file of ['kept', 'options']) {
      const line = copy.folder.readFirstLine(file);
      if (line)
        copy.folder.writeFirstLine(file, line.replaceAll(`${this.path()}/`, `${copy.path()}/`));
    }
    fs.rmSync(copy.path('pid'), { force: true });
    return copy;
  }

  /** Starts a command of doozer, or any other program, until the end of the test. */
  spawnDoozer = (...words) => this.#launch(words);
  spawn = (argv, env = {}) => launch(argv, { cwd: this.path(), env: { ...process.env, ...env } });

  #launch(words) {
    const script = this.path('doozer/bin/doozer.js');
    const env = { ...process.env, DOOZER_URI: `doozer:?ca=${this.#site.address}`, ...this.env };
    const argv = [...this.runtime, script, ...words];
    return launch(argv, { cwd: this.path(), env });
  }
}

async function killAll(given) {
  const pids = given.filter((pid) => pid > 0);
  for (const signal of ['SIGSTOP', 'SIGKILL']) for (const pid of pids) sendSignal(pid, signal);
  await until(() => pids.every((pid) => readProcess(pid) === null), 'the processes to exit');
}

class Site {
  folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'doozer-site-')));
  address = '';
  options = [];
  #node = null;
  #machines = new Map();
  #mounts = [];

  path = (...names) => join(this.folder, ...names);

  /** The number of times that the program has started, on any machine. */
  get startCount() {
    return readLines(this.path('starts')).length;
  }

  machine(name, version = 'current') {
    if (!this.#machines.has(name)) this.#machines.set(name, new Machine(this, name));
    const machine = this.#machines.get(name);
    if (fs.existsSync(machine.path())) return machine;
    fs.mkdirSync(machine.path('data'), { recursive: true });
    if (this.options.includes('--save')) fs.writeFileSync(machine.path('data/orders'), '');
    execFileSync('mkfifo', [machine.path('inbox')]);
    return machine.install(version);
  }

  /** Starts a node that has no data, in place of any earlier one. */
  async foundCluster(data = 'none') {
    await this.stopCluster();
    await this.#startNode(data);
  }

  /** Continues the cluster of `foundCluster(data)` in a new epoch, as a restore does. */
  async startNewEpoch(data) {
    await this.stopCluster();
    const argv = [join(top, 'bin/doozerd.js'), 'new-epoch', '--data-dir', data, '--yes'];
    const command = launch([process.execPath, ...argv], { cwd: this.folder });
    expect((await command.closed)[0], command.err).toBe(0);
    await this.#startNode(data);
  }

  async #startNode(data) {
    const argv = [
      join(top, 'bin/doozerd.js'),
      '-l',
      this.address,
      '-w',
      'false',
      '--data-dir',
      data,
    ];
    this.#node = launch([process.execPath, ...argv], { cwd: this.folder });
    await until(() => (this.#node.err + this.#node.out).includes('listening'), 'the node');
  }

  async stopCluster() {
    this.#node?.child.kill('SIGKILL');
    await this.#node?.closed;
  }

  /** Makes every access to the store fail. */
  removeStore() {
    fs.renameSync(this.path('mount'), this.path('unmounted'));
    fs.writeFileSync(this.path('mount'), '');
  }

  restoreStore() {
    fs.rmSync(this.path('mount'));
    fs.renameSync(this.path('unmounted'), this.path('mount'));
  }

  mountSmallDisk(path) {
    fs.mkdirSync(path, { recursive: true });
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=2m', 'none', path], { stdio: 'ignore' });
    this.#mounts.push(path);
  }

  mountImage(image, path) {
    execFileSync('mount', ['-o', 'loop', image, path]);
    this.#mounts.push(path);
  }

  async remove({ name: title, result }) {
    const hasFailed = result?.state === 'fail';
    for (const machine of this.#machines.values()) {
      if (hasFailed) console.log(`${title}, on ${machine.name}:\n${machine.log}`);
      await machine.crash();
    }
    await this.stopCluster();
    for (const path of this.#mounts) execFileSync('umount', ['-l', path]);
    const overlaps = readLines(this.path('overlaps'));
    fs.rmSync(this.folder, { recursive: true, force: true, maxRetries: 3 });
    expect(overlaps, 'programs that were running at the start of another').toEqual([]);
  }
}

/** Creates a site whose runs have `options`. The test fails if two programs ever run at once. */
export async function createSite({ onTestFinished, task }, ...options) {
  const site = new Site();
  onTestFinished(() => site.remove(task));
  site.options = options;
  fs.mkdirSync(site.path('mount/store'), { recursive: true });
  fs.writeFileSync(site.path('starts'), '');
  [site.address] = await findFreeAddresses(1);
  await site.foundCluster();
  return site;
}

/** Creates a site in which `a` runs the program and has an unsaved order, and `b` stands by. */
export async function createPair(context, options, versions = []) {
  const site = await createSite(context, ...options);
  const a = await site.machine('a', versions[0]).start().serving();
  await a.order('first');
  const b = await site.machine('b', versions[1]).start().standingBy();
  return { site, a, b };
}
