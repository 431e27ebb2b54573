// A machine with its own processes, network, clock and disk, and an init that restarts its units.
// The disk is an image that is mounted only in the machine's namespace, so it disappears with it.
import { randomUUID } from 'node:crypto';
import { appendFileSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { getOnlyChild } from '../support/machine.ts';
import type { Scratch } from '../support/processes.ts';
import { type CommandResult, Subprocess } from '../support/subprocess.ts';
import { pause, poll } from '../support/wait.ts';
import { type Lan, shell, stagingSubnet, type Undo } from './lan.ts';
import { sharedMs } from './records.ts';

const restartMs = 3000;
const stopMs = 100_000;
const commandMs = 120_000;
const frozenSeconds = 30;
/** The statuses after which the shipped units are not restarted. */
const finalStatuses: readonly (number | null)[] = [0, 2, 127];
/** Stops the file system without flushing its journal (EXT4_IOC_SHUTDOWN). */
const abortDisk = `perl -e 'open(D, "<", ".") && ioctl(D, 0x8004587d, $r = pack("L", 2)) or die $!'`;
/** The dynamic linker expands `$LIB`. */
const faketimeLibrary = '/usr/$LIB/faketime/libfaketimeMT.so.1';

export type Surroundings = {
  readonly scratch: Scratch;
  readonly lan: Lan;
  /** Where each machine sees its own root directory. Its disk is mounted at `disk` below that. */
  readonly home: string;
  readonly env: Readonly<Record<string, string>>;
};

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch {
    // The process has just exited.
  }
}

export class Host {
  readonly name: string;
  readonly port: number;
  address: string;
  /** The shell command of each unit. A change applies at the unit's next start, as does one of `env`. */
  readonly units = new Map<string, string>();
  env: Record<string, string> = {};
  /** If false, `setClock` has no effect, and reading the clock is as fast as usual. */
  hasOwnClock = true;
  clockAheadMs = 0;
  isPaused = false;
  /** True if the machine will never return. */
  isLost = false;
  readonly #around: Surroundings;
  readonly #directory: string;
  readonly #running = new Map<string, Subprocess>();
  #init: { readonly outer: Subprocess; readonly pid: number } | null = null;
  #hasDisk = false;

  constructor(around: Surroundings, name: string, address: string) {
    this.#around = around;
    this.name = name;
    this.address = address;
    this.port = around.lan.takePort();
    this.#directory = join(around.scratch.folder, 'machines', name);
  }

  get isOn(): boolean {
    return this.#init !== null;
  }

  get isStaging(): boolean {
    return this.address.startsWith(`${stagingSubnet}.`);
  }

  get logFile(): string {
    return join(this.#around.scratch.folder, `${this.name}.log`);
  }

  /** The disk as the drill sees it, or `null` if it is not mounted. */
  get diskPath(): string | null {
    return this.#init && this.#hasDisk
      ? `/proc/${this.#init.pid}/root${this.#around.home}/disk`
      : null;
  }

  /** Gives a machine that is off an empty disk and a new identity. */
  async install(): Promise<void> {
    rmSync(this.#directory, { recursive: true, force: true });
    mkdirSync(join(this.#directory, 'root', 'disk'), { recursive: true });
    this.write('machine-id', `${randomUUID().replaceAll('-', '')}\n`);
    this.write('hostname', this.name);
    const options = '-q -m 0 -N 100000 -J size=8 -E lazy_itable_init=1,lazy_journal_init=1';
    await shell(`cd '${this.#directory}'; truncate -s 4G image; mkfs.ext4 ${options} image`);
  }

  write(file: string, text: string): void {
    writeFileSync(join(this.#directory, 'root', file), text, { mode: 0o600 });
  }

  setClock(offsetDays: number): void {
    this.clockAheadMs = this.hasOwnClock ? offsetDays * 86_400_000 : 0;
    // A process that read a partial file would see the true time for a moment.
    this.write('next-clock', `${offsetDays < 0 ? '' : '+'}${offsetDays}d\n`);
    renameSync(join(this.#directory, 'root', 'next-clock'), join(this.#directory, 'root', 'clock'));
  }

  async boot({ hasNetwork = true, hasDisk = true } = {}): Promise<void> {
    const { home, lan, scratch } = this.#around;
    if (this.isOn || scratch.isClosing) return;
    this.#note('boots');
    this.setClock(0);
    this.write('boot-id', `${randomUUID()}\n`);
    this.write('resolv.conf', `nameserver ${this.address.replace(/\d+$/, '254')}\n`);
    if (hasNetwork) await this.connect();
    // The shell reaps orphans, as an init process does.
    const script = `mount --bind '${this.#directory}/root' '${home}'; cd '${home}'
      ${hasDisk ? `mount -o loop,noinit_itable '${this.#directory}/image' disk` : ''}
      hostname -F hostname; mount -t tmpfs tmpfs /dev/shm
      mount --bind resolv.conf /etc/resolv.conf; mount --bind boot-id /proc/sys/kernel/random/boot_id
      [ ! -e /etc/machine-id ] || mount --bind machine-id /etc/machine-id
      echo ready; while :; do sleep 1000 & wait $! || :; done`;
    const unshare = ['unshare', '--uts', '--pid', '--mount-proc', '--fork', '--kill-child'];
    const outer = new Subprocess([...lan.network.via(this.port), ...unshare, 'sh', '-ec', script]);
    await new Promise((resolve, reject) => {
      outer.child.stdout?.once('data', resolve);
      void outer
        .communicate()
        .then(({ stderr }) => reject(new Error(`cannot boot ${this.name}: ${stderr}`)));
    });
    this.#init = { outer, pid: getOnlyChild(outer.child) };
    this.#hasDisk = hasDisk;
    this.start();
  }

  /** Takes `address`. The store is in both networks. */
  connect(): Promise<void> {
    const second =
      this.name === 'store' ? [this.address.replace(/^.*\./, `${stagingSubnet}.`)] : [];
    return this.#around.lan.plug(this.port, [this.address, ...second]);
  }

  /** Closes no connection, and discards the writes that were not synced. */
  async cutPower(): Promise<void> {
    if (!this.isOn) return;
    await this.#around.lan.unplug(this.port);
    await this.signalAll('SIGSTOP');
    if (this.#hasDisk) await this.#onDisk(abortDisk).finish();
    await this.halt();
  }

  async shutDown(): Promise<void> {
    await this.stop();
    await this.halt();
  }

  /** Kills every process, and waits until the disk is unmounted. */
  async halt(): Promise<void> {
    if (this.#init === null) return;
    this.#note('is off');
    const { outer, pid } = this.#init;
    this.#init = null;
    this.#running.clear();
    await this.#around.lan.unplug(this.port);
    signal(pid, 'SIGKILL');
    await this.signalAll('SIGKILL');
    await outer.ended;
    const isDetached = async () => (await shell(`losetup -j '${this.#directory}/image'`)) === '';
    await poll(`the disk of ${this.name} to be unmounted`, isDetached, { timeoutMs: commandMs });
  }

  async listPids(): Promise<number[]> {
    const output = await shell(`ip netns pids ${this.#around.lan.network.namespace(this.port)}`);
    return output.match(/\d+/g)?.map(Number) ?? [];
  }

  async signalAll(name: NodeJS.Signals): Promise<void> {
    // `nsenter` stops itself when its child stops. If it notices that only later, it stays stopped.
    const spared =
      name === 'SIGSTOP' ? [...this.#running.values()].map(({ child }) => child.pid) : [];
    for (const pid of await this.listPids()) if (!spared.includes(pid)) signal(pid, name);
  }

  /** Starts the units that are not running. */
  start(): void {
    for (const [unit, command] of this.units) {
      if (!this.isOn || this.#running.get(unit)?.isRunning || this.#around.scratch.isClosing)
        continue;
      this.#note(`starts ${unit}`);
      const started = this.#spawn(`exec ${command}`, { logFile: this.logFile });
      this.#running.set(unit, started);
      void started.ended.then(async (status) => {
        await pause(restartMs);
        if (this.#running.get(unit) === started && !finalStatuses.includes(status)) this.start();
      });
    }
  }

  /** Stops the units with these names, or all of them. */
  async stop(names: readonly string[] = [...this.#running.keys()]): Promise<void> {
    const units = names
      .flatMap((name) => this.#running.get(name) ?? [])
      .filter(({ isRunning }) => isRunning);
    for (const name of names) this.#running.delete(name);
    const stopUnit = async (unit: Subprocess): Promise<void> => {
      // `nsenter` forwards no signal, and may not have started its child yet.
      const findChild = () =>
        Promise.resolve(unit.child)
          .then(getOnlyChild)
          .catch(() => !unit.isRunning);
      const pid = await poll('the process of a unit', findChild);
      if (pid === true) return;
      signal(pid, 'SIGTERM');
      const timer = setTimeout(() => signal(pid, 'SIGKILL'), stopMs);
      await unit.ended;
      clearTimeout(timer);
    };
    await Promise.all(units.map(stopUnit));
  }

  async restart(): Promise<void> {
    await this.stop();
    this.start();
  }

  /** Runs a command in the home directory. Its output is logged, unless it is meant to print a secret. */
  async try(script: string, { isLogged = true } = {}): Promise<CommandResult> {
    if (!this.isOn || this.isPaused)
      return { status: null, stdout: '', stderr: `${this.name} is down` };
    const command = this.#spawn(script, {}, ['timeout', '-s', 'KILL', `${commandMs / 1000}`]);
    const result = await command.communicate('');
    this.#note(
      `$ ${script}\n${isLogged ? result.stdout : ''}${result.stderr}status ${result.status}`,
    );
    return result;
  }

  /** Like `try`, but returns the output. @throws if the command fails. */
  async run(script: string, options = {}): Promise<string> {
    const { status, stderr, stdout } = await this.try(script, options);
    if (status !== 0) throw new Error(`"${script}" failed on ${this.name}: ${stderr.trim()}`);
    return stdout;
  }

  async fillDisk(): Promise<Undo> {
    const free = '$(($(stat -f -c "%a * %S" .) - 4194304))';
    await this.#onDisk(
      `fallocate -l ${free} ballast; head -c 64M /dev/zero >>ballast 2>&- || :`,
    ).finish();
    return () => this.#onDisk('rm -f ballast').finish();
  }

  /** The disk thaws after 30 s, or as soon as the drill closes the pipe or dies. */
  async freezeDisk(): Promise<Undo> {
    const script = `fsfreeze -f .; echo frozen; timeout ${frozenSeconds} cat || :; fsfreeze -u .`;
    const { child, finish } = this.#onDisk(`trap '' PIPE; set +e; ${script}`);
    await new Promise((resolve) => child.stdout?.once('data', resolve).once('end', resolve));
    return finish;
  }

  /** Copies the machine's files and disk as they are at one moment, and returns the copy's directory. */
  async takeImage(): Promise<string> {
    const image = `${this.#directory}.image`;
    const thaw = await this.freezeDisk();
    // A file of the root directory may vanish during the copy.
    await shell(
      `rm -rf '${image}'; cp -a --sparse=always '${this.#directory}' '${image}' || [ -s '${image}/image' ]`,
    );
    await thaw();
    return image;
  }

  /** Replaces the files and the disk of a machine that is off. */
  async loadImage(image: string): Promise<void> {
    await shell(
      `rm -rf '${this.#directory}'; cp -a --sparse=always '${image}' '${this.#directory}'`,
    );
  }

  /**
   * Runs a script in the root of the disk. It refuses unless that is a mounted image, because freezing or
   * shutting down any other directory would hit the real machine. It runs outside the drill's session and
   * network namespaces, so that no cleanup kills it before it has thawed the disk.
   */
  #onDisk(script: string) {
    if (this.#init === null) throw new Error(`${this.name} is off`);
    const disk = `'${this.#around.home}/disk'`;
    const guard = `cd ${disk}; findmnt -F /proc/1/mountinfo -no SOURCE --mountpoint ${disk} | grep -q '^/dev/loop'`;
    const enter = ['unshare', '--net', 'nsenter', '-t', `${this.#init.pid}`, '--mount'];
    const helper = new Subprocess([...enter, 'sh', '-ec', `${guard}\n${script}`], {
      detached: true,
    });
    const result = helper.communicate();
    const finish = async (): Promise<void> => {
      helper.child.stdin?.end();
      const { status, stderr } = await result;
      if (status !== 0)
        throw new Error(`"${script}" failed on the disk of ${this.name}: ${stderr}`);
    };
    return { child: helper.child, finish };
  }

  #spawn(
    script: string,
    options: { logFile?: string },
    prefix: readonly string[] = [],
  ): Subprocess {
    const { env, home } = this.#around;
    const enter = ['nsenter', '-t', `${this.#init?.pid}`, '--mount', '--uts', '--net', '--pid'];
    const own = { HOME: home, DRILL_HOST: this.name, DRILL_STAGING: `${this.isStaging}` };
    // Go's programs do not read the clock through the C library.
    const isFaked = this.hasOwnClock && this.name !== 'store';
    const clock = isFaked ? `export LD_PRELOAD='${faketimeLibrary}';` : '';
    const command = [...enter, ...prefix, 'sh', '-ec', `cd; ${clock} ${script}`];
    return new Subprocess(command, { ...options, env: { ...env, ...own, ...this.env } });
  }

  #note(text: string): void {
    appendFileSync(
      this.logFile,
      `--- ${Math.round(sharedMs())} ${new Date().toISOString()} ${text}\n`,
    );
  }
}
