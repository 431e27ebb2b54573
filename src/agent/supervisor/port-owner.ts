import { execFile } from 'node:child_process';
import { readdir, readFile, readlink } from 'node:fs/promises';
import { connect } from 'node:net';
import { limits, truncateForMessage } from '../../base/index.ts';
import { allProcesses, hasProcFileSystem, isAlive, type ProcessInfo } from './processes.ts';
import { tcpListeners, unixListeners } from './sockets.ts';

type ListeningProcess = {
  readonly pid: number;
  readonly name: string;
  readonly isInContainer?: boolean;
};

/** Processes that listen on behalf of a container or virtual machine that the program has started. */
const forwarder =
  /^(?:docker|com\.docker|rootless|conmon|podman|containerd|slirp4netns|pasta|gvproxy|vpnkit|lima|ssh$|OrbStack)/;

const containerClient = /^(?:docker|podman|nerdctl)/;

/** A container is not a descendant of the `docker run` that started it. */
const mayServeProgram = ({ isInContainer, name }: ListeningProcess): boolean =>
  isInContainer === true || forwarder.test(name);

/** Verifies that a successful health check was answered by the program, not by another process. */
export class PortOwnerCheck {
  /** True if another process had the port at the last check, or before the program's last start. */
  isTaken = false;
  readonly #port: number;
  readonly #getCheckedHost: () => string;
  /** The port accepted connections before the program started, and has done so since. */
  #wasTakenBeforeStart = false;
  /**
   * A cheap test that the program still owns the port, which avoids searching all processes on each
   * health check. If null, the next check searches again.
   */
  #isStillOurs: (() => boolean) | null = null;

  constructor(port: number, getCheckedHost = (): string => 'localhost') {
    this.#port = port;
    this.#getCheckedHost = getCheckedHost;
  }

  /** Call when no process of the run exists, just before the program starts. */
  async probeBeforeStart(): Promise<void> {
    this.#isStillOurs = null;
    this.#wasTakenBeforeStart = await this.#isOpen();
    this.isTaken = this.#wasTakenBeforeStart;
  }

  /** Takes the result of a check, and returns why the program is unhealthy, or null. */
  async verify(
    failure: string | null,
    findOwn: () => readonly ProcessInfo[],
  ): Promise<string | null> {
    if (failure !== null && !(await this.#isOpen())) {
      this.#isStillOurs = null;
      this.#wasTakenBeforeStart = false;
      this.isTaken = false;
      return failure;
    }
    const otherOwner = await this.#describeOtherOwner(findOwn);
    this.isTaken = otherOwner !== null;
    return failure ?? otherOwner;
  }

  /** Another process may listen only on the machine's external address. */
  async #isOpen(): Promise<boolean> {
    for (const host of new Set(['localhost', this.#getCheckedHost()]))
      if (await acceptsConnections(host, this.#port)) return true;
    return false;
  }

  async #describeOtherOwner(findOwn: () => readonly ProcessInfo[]): Promise<string | null> {
    if (this.#isStillOurs?.() === true) return null;
    const listeners = await findListeners(this.#port);
    const processes = findOwn();
    const own =
      processes.find(({ pid }) => listeners.some((one) => one.pid === pid)) ??
      (await findServer(processes));
    if (own !== undefined) {
      this.#wasTakenBeforeStart = false;
      this.#isStillOurs = () => isAlive(own);
      return null;
    }
    const other = listeners.find((one) => this.#wasTakenBeforeStart || !mayServeProgram(one));
    if (other !== undefined) {
      return `port ${this.#port} is held by process ${other.pid} (${truncateForMessage(other.name)}), not by the program`;
    }
    // The listener belongs to another user and is invisible, or the port is forwarded.
    if (this.#wasTakenBeforeStart)
      return `port ${this.#port} was in use before the program started`;
    this.#isStillOurs = () => true;
    return null;
  }
}

/**
 * Returns one of `processes` that listens on another socket or runs a container. The process that
 * owns the checked port is then assumed to be a proxy in front of it.
 */
async function findServer(processes: readonly ProcessInfo[]): Promise<ProcessInfo | undefined> {
  if (!hasProcFileSystem) {
    const listeners = await listenersFromLsof('-iTCP');
    return processes.find(({ pid }) => listeners.some((one) => one.pid === pid));
  }
  const sockets = [...(await tcpListeners(null)), ...(await unixListeners())];
  for (const one of processes) {
    if (containerClient.test(await readProcessName(one.pid)) || (await holdsAny(one.pid, sockets)))
      return one;
  }
  return undefined;
}

function acceptsConnections(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: limits.checkTimeoutMs });
    const finish = (isAccepted: boolean) => () => {
      socket.destroy();
      resolve(isAccepted);
    };
    socket.once('connect', finish(true)).once('timeout', finish(false)).on('error', finish(false));
  });
}

/** Returns the processes that listen on a TCP port, as far as this user may see them. */
async function findListeners(port: number): Promise<readonly ListeningProcess[]> {
  if (!hasProcFileSystem) return listenersFromLsof(`-iTCP:${port}`);
  const sockets = await tcpListeners(port);
  const listeners: ListeningProcess[] = [];
  for (const { pid } of sockets.length === 0 ? [] : allProcesses()) {
    if (!(await holdsAny(pid, sockets))) continue;
    const isInContainer = (await pidNamespace(pid)) !== (await pidNamespace('self'));
    listeners.push({ pid, name: await readProcessName(pid), isInContainer });
  }
  return listeners;
}

async function holdsAny(pid: number, sockets: readonly string[]): Promise<boolean> {
  const fds = await readdir(`/proc/${pid}/fd`).catch(() => []);
  const links = await Promise.all(
    fds.map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => '')),
  );
  return links.some((link) => sockets.includes(link));
}

const readProcessName = async (pid: number): Promise<string> =>
  (await readFile(`/proc/${pid}/comm`, 'utf8').catch(() => '')).trim();

const pidNamespace = (pid: number | 'self'): Promise<string> =>
  readlink(`/proc/${pid}/ns/pid`).catch(() => '');

function listenersFromLsof(filter: string): Promise<readonly ListeningProcess[]> {
  const args = ['-nP', filter, '-sTCP:LISTEN', '-Fpc'];
  const env = { ...process.env, PATH: `${process.env['PATH'] ?? '/usr/bin'}:/usr/sbin` };
  return new Promise((resolve) => {
    execFile('lsof', args, { env, timeout: limits.checkTimeoutMs }, (_error, output) => {
      const found = [...output.matchAll(/^p(\d+)\nc(.*)$/gm)];
      resolve(found.map(([, pid, name = '']) => ({ pid: Number(pid), name })));
    });
  });
}
