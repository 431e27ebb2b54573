import type { ChildProcess } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type CommandResult, Subprocess } from './subprocess.ts';

/** The repository root, relative to the compiled file. */
export const top = fileURLToPath(new URL('../..', import.meta.url));
const doozerFile = join(top, 'bin', 'doozer.js');

/** Names a node's default directory explicitly, as a node with seeds or a secret must. `--data-dir` overrides it. */
function chooseDataDirectory(args: readonly string[]): Record<string, string> {
  const find = (flag: RegExp) => args.findLast((_, i) => flag.test(args[i - 1] ?? ''));
  const listen = find(/^--?(l|listen)$/);
  if (listen === undefined || !args[0]?.startsWith('-') || find(/^--?config$/)) return {};
  const name = listen
    .replace(/^:/, '0.0.0.0:')
    .replace(/[[\]]/g, '')
    .replace(/:(\d+)$/, '-$1');
  return { DOOZERD_DATA_DIR: `./${find(/^--?(c|cluster)$/) ?? 'local'}.doozer/${name}` };
}

/** A doozerd process started by a drill. */
export class Doozerd extends Subprocess {
  readonly address: string;
  readonly args: readonly string[];
  /** True if it runs through `via`, and so perhaps in another network namespace. */
  readonly isWrapped: boolean;
  #wasStopped = false;

  /**
   * `via` is a command prefix that executes the node under the same pid, such as `ip netns exec
   * NAME`. `release` is the directory of the package to run.
   */
  constructor(
    directory: string,
    address: string,
    args: readonly string[],
    via: readonly string[] = [],
    release = top,
  ) {
    const command = [...via, process.execPath, join(release, 'bin', 'doozerd.js'), ...args];
    super(command, {
      cwd: directory,
      env: {
        ...process.env,
        ...chooseDataDirectory(args),
        // Such a node is in the drill's own network. The latest release rejects the flag, but not this.
        ...(via.length > 0 && { DOOZERD_INSECURE: 'true' }),
      },
      logFile: join(directory, `${address.replace(':', '-')}.log`),
    });
    this.address = address;
    this.args = args;
    this.isWrapped = via.length > 0;
  }

  /** True if the process exited without the drill stopping it. */
  get exitedUnexpectedly(): boolean {
    return !this.isRunning && !this.#wasStopped;
  }

  override signal(name: NodeJS.Signals): void {
    if (this.isRunning && (name === 'SIGKILL' || name === 'SIGTERM')) this.#wasStopped = true;
    super.signal(name);
  }
}

/**
 * A temporary directory and the processes that a drill started in it. `cleanUp` kills them and
 * removes the directory.
 */
export class Scratch {
  readonly folder: string;
  readonly nodes: Doozerd[] = [];
  /** True once `cleanUp` has started. A process that starts later would outlive the drill. */
  isClosing = false;
  readonly #clients: Subprocess[] = [];
  readonly #cleanups: ((keep: boolean) => Promise<void>)[] = [];

  constructor(parent = tmpdir()) {
    this.folder = mkdtempSync(join(parent, 'doozer-drill-'));
  }

  doozerd(
    address: string,
    args: readonly string[],
    via: readonly string[] = [],
    release?: string,
  ): Doozerd {
    const node = new Doozerd(this.folder, address, args, via, release);
    this.nodes.push(node);
    return node;
  }

  /**
   * Registers a cleanup to run after all processes have exited, in reverse order. It is passed
   * whether the directory is kept.
   */
  atEnd(cleanup: (keep: boolean) => Promise<void>): void {
    this.#cleanups.unshift(cleanup);
  }

  /** Runs `doozer ARGS` to completion. */
  doozer(
    uri: string,
    args: readonly string[],
    stdin: string | Uint8Array = '',
  ): Promise<CommandResult> {
    return this.#startClient(uri, args, []).communicate(stdin);
  }

  /** Starts `doozer ARGS` and leaves it running, as `watch` needs. See `Doozerd` for `via`. */
  client(uri: string, args: readonly string[], via: readonly string[] = []): ChildProcess {
    return this.#startClient(uri, args, via).child;
  }

  #startClient(uri: string, args: readonly string[], via: readonly string[]): Subprocess {
    const options = { cwd: this.folder, env: { ...process.env, DOOZER_URI: uri } };
    const client = new Subprocess([...via, process.execPath, doozerFile, ...args], options);
    this.#clients.push(client);
    return client;
  }

  /** With `keep`, the logs and data are left in place for debugging. */
  async cleanUp(keep = false): Promise<void> {
    this.isClosing = true;
    for (const client of this.#clients) client.signal('SIGKILL');
    await Promise.all(this.nodes.map((node) => node.kill()));
    for (const cleanup of this.#cleanups.splice(0)) await cleanup(keep);
    if (!keep || readdirSync(this.folder).length === 0)
      rmSync(this.folder, { recursive: true, force: true });
  }
}

/**
 * The lowest port to use. The ranges lie below the ephemeral ports, which an outgoing connection
 * could take while a node is down.
 */
const lowestPort = 10_000;
const portsEach = 500;
const rangeCount = 45;

/** The stored data of the releases names its nodes' ports, so its tests cannot use others. */
const isRecordedInSamples = (port: number): boolean =>
  (port >= 15_100 && port <= 15_399) || (port >= 29_146 && port <= 29_149);

/** `fetch` and browsers refuse to connect to this port. */
const blockedPort = 10_080;

/**
 * Claims a range by listening on its first port until this process ends. Drills and test workers
 * must not share a range, because a port is closed before its server starts and after it stops.
 */
async function claimRange(): Promise<number> {
  const start = randomInt(rangeCount);
  for (let i = 0; i < rangeCount; i++) {
    const first = lowestPort + portsEach * ((start + i) % rangeCount);
    if ((await tryListen(first)) !== null) return first;
  }
  throw new Error(
    `all ${rangeCount} ranges of ports are in use; run fewer tests or drills at once`,
  );
}

let range: Promise<number> | undefined;
let lastOffset = 0;

/** Returns ports on 127.0.0.1 that were just free. A port recurs only after the rest of the range. */
export async function freePorts(count: number): Promise<number[]> {
  range ??= claimRange();
  const first = await range;
  const ports: number[] = [];
  for (let tries = 1; ports.length < count; tries++) {
    if (tries === portsEach) throw new Error(`found no ${count} free ports above ${first}`);
    lastOffset = (lastOffset % (portsEach - 1)) + 1;
    const port = first + lastOffset;
    if (port === blockedPort || isRecordedInSamples(port)) continue;
    const server = await tryListen(port);
    if (server === null) continue;
    await once(server.close(), 'close');
    ports.push(port);
  }
  return ports;
}

export const freeAddresses = async (count: number): Promise<string[]> =>
  (await freePorts(count)).map((port) => `127.0.0.1:${port}`);

/** Returns true if `address`, a host and a port, accepts TCP connections. */
export function isListening(address: string): Promise<boolean> {
  const { hostname, port } = new URL(`tcp://${address}`);
  const socket = connect(Number(port), hostname);
  return new Promise<boolean>((resolve) => {
    socket.on('connect', () => resolve(true)).on('error', () => resolve(false));
  }).finally(() => socket.destroy());
}

const tryListen = (port: number): Promise<Server | null> =>
  new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy()).unref();
    server.once('error', () => resolve(null));
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
