// A minimal container runtime. Each command runs as process 1 and user 1000, in a network namespace
// and with a read-only root that has this checkout in place of the image.
import {
  chmodSync,
  chownSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { Network } from '../support/network.ts';
import { type Scratch, top } from '../support/processes.ts';
import { findProgram, Program } from '../support/programs.ts';
import { run } from '../support/root.ts';
import type { ContainerSpec } from './manifests.ts';

const user = 1000;
const systemDirectories = ['/usr', '/bin', '/lib', '/lib64'];
const programs = '/opt/bin';

export class Runtime {
  readonly #scratch: Scratch;
  readonly #network: Network;
  readonly #bwrap = findProgram('bwrap', 'bubblewrap');
  readonly #setpriv = findProgram('setpriv', 'util-linux');
  #started = 0;

  constructor(scratch: Scratch, network: Network) {
    this.#scratch = scratch;
    this.#network = network;
    this.publish([], []);
  }

  /** Makes the name of each container resolve to the address of its place in the network. */
  publish(specs: readonly ContainerSpec[], places: readonly number[]): void {
    const lines = specs.map(
      ({ hostName }, i) => `${this.#network.hosts[places[i] ?? 0]} ${hostName}\n`,
    );
    this.#write('hosts', `127.0.0.1 localhost\n${lines.join('')}`);
  }

  /** Starts the container's own command, or another one with the same environment. */
  start(spec: ContainerSpec, place: number, command = spec.command): Program {
    const name = `${spec.hostName.split('.')[0]}-${++this.#started}`;
    const bind = (how: string, from: string, to: string): string[] => [
      // The directories that bwrap creates by itself are accessible only to root.
      ...to
        .split('/')
        .slice(2)
        .flatMap((_, i) => ['--perms', '0755', '--dir', to.split('/', i + 2).join('/')]),
      how,
      from,
      to,
    ];
    const mounts = [
      ...systemDirectories.flatMap((path) => bind('--ro-bind-try', path, path)),
      ...['bin', 'dist'].flatMap((path) =>
        bind('--ro-bind', join(top, path), `/opt/doozer/${path}`),
      ),
      ...bind('--ro-bind', join(top, 'package.json'), '/opt/doozer/package.json'),
      ...bind('--ro-bind', realpathSync(join(top, 'node_modules')), '/opt/doozer/node_modules'),
      ...bind('--ro-bind', process.execPath, `${programs}/node`),
      ...['doozer', 'doozerd'].flatMap((one) => [
        '--symlink',
        `/opt/doozer/bin/${one}.js`,
        `${programs}/${one}`,
      ]),
      ...bind('--ro-bind', join(this.#scratch.folder, 'hosts'), '/etc/hosts'),
      ...Object.entries(spec.files).flatMap(([path, text], i) =>
        bind('--ro-bind', this.#write(`${name}.${i}`, text), path),
      ),
      ...Object.entries(spec.volumes).flatMap(([path, volume]) =>
        bind('--bind', this.#volume(volume), path),
      ),
    ];
    const isolation = [
      '--proc',
      '/proc',
      '--dev',
      '/dev',
      '--remount-ro',
      '/',
      '--chdir',
      '/',
      '--unshare-pid',
      '--as-pid-1',
    ];
    const asUser = [this.#setpriv, `--reuid=${user}`, `--regid=${user}`, '--clear-groups'];
    const [ip = '', ...via] = this.#network.via(place);
    const argv = [
      findProgram(ip, 'iproute2'),
      ...via,
      this.#bwrap,
      ...mounts,
      ...isolation,
      ...asUser,
      ...command,
    ];
    return new Program(this.#scratch, name, argv, {
      env: { ...spec.env, PATH: `${programs}:/usr/bin:/bin` },
    });
  }

  /** Sends a signal to process 1 of the container at `place`. */
  signal(place: number, signal: 'SIGTERM' | 'SIGKILL'): void {
    const namespace = this.#network.via(place).at(-1) ?? '';
    for (const pid of run('ip', 'netns', 'pids', namespace).match(/\d+/g) ?? []) {
      if (isProcessOne(pid)) process.kill(Number(pid), signal);
    }
  }

  deleteVolumes({ volumes }: ContainerSpec): void {
    for (const name of Object.values(volumes)) rmSync(this.#volume(name), { recursive: true });
  }

  #volume(name: string): string {
    const path = join(this.#scratch.folder, name);
    mkdirSync(path, { recursive: true });
    chownSync(path, user, user);
    return path;
  }

  #write(name: string, text: string): string {
    const path = join(this.#scratch.folder, name);
    writeFileSync(path, text);
    chmodSync(path, 0o644);
    return path;
  }
}

function isProcessOne(pid: string): boolean {
  try {
    return /^NSpid:.*\t1$/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    // The process has just exited.
    return false;
  }
}
