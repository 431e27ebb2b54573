import { hasMarkFile } from './mark-file.ts';
import {
  allProcesses,
  filterByEnvironment,
  findProgramProcesses,
  type ProcessInfo,
  readProcess,
  sendSignal,
} from './processes.ts';

/**
 * A program that was started with `processMarker` in its environment, and all processes that it
 * started. A process that was found once stays a member, even after its parent has exited. The
 * program has either its own session or a mark file.
 */
export class Descendants {
  readonly #leaderPid: number;
  readonly #processMarker: string;
  readonly #hasOwnProcessSession: boolean;
  readonly #markFd: number | null;
  #knownProcesses: readonly ProcessInfo[] = [];

  constructor(
    leaderPid: number,
    processMarker: string,
    hasSession: boolean,
    markFd: number | null = null,
  ) {
    this.#leaderPid = leaderPid;
    this.#processMarker = processMarker;
    this.#hasOwnProcessSession = hasSession;
    this.#markFd = markFd;
    if (hasSession) return;
    try {
      this.#knownProcesses = [readProcess(leaderPid) ?? []].flat();
    } catch {
      // See `#scan`.
    }
  }

  /** Returns the ids of the running members. */
  runningPids(): readonly number[] {
    let found = this.#scan();
    // Scan again before concluding that none is left: a scan can miss a child whose parent forks
    // and exits during the scan.
    if (found?.length === 0) found = this.#scan();
    if (found !== null) return found.map(({ pid }) => pid);
    return sendSignal(this.#hasOwnProcessSession ? -this.#leaderPid : this.#leaderPid, 0)
      ? [this.#leaderPid]
      : [];
  }

  /** Sends a signal to each member, once. `skipsOwnGroup` omits those in this process's group. */
  signal(name: NodeJS.Signals, skipsOwnGroup = false): void {
    // Scan first: the signal may end a parent, which is the only link to some of its children.
    const found = this.#scan();
    if (found === null) {
      if (!skipsOwnGroup)
        sendSignal(this.#hasOwnProcessSession ? -this.#leaderPid : this.#leaderPid, name);
      return;
    }
    const skipped = skipsOwnGroup ? readProcess(process.pid)?.group : undefined;
    const others = found.filter(({ group }) => group !== this.#leaderPid && group !== skipped);
    const isForwarded = others.length > 0 && name !== 'SIGKILL' && name !== 'SIGCONT';
    const nested = isForwarded ? this.#findPidsUnderNestedLock(found) : new Set();
    sendSignal(-this.#leaderPid, name);
    for (const { pid } of others) if (!nested.has(pid)) sendSignal(pid, name);
  }

  /**
   * Returns the processes that run under a nested `doozer lock` or `elect`, recognised by a second
   * marker in their environment. Those commands forward signals themselves, and many programs abort
   * a clean shutdown on a second signal.
   */
  #findPidsUnderNestedLock(members: readonly ProcessInfo[]): ReadonlySet<number> {
    let marked: readonly ProcessInfo[];
    try {
      marked = filterByEnvironment(members, `${this.#processMarker} doozer-hold-`);
    } catch {
      return new Set();
    }
    const outer = new Set(members.filter((one) => !marked.includes(one)).map(({ pid }) => pid));
    const nested = new Set(marked.filter(({ parent }) => outer.has(parent)).map(({ pid }) => pid));
    for (const id of nested)
      for (const { parent, pid } of members) if (parent === id) nested.add(pid);
    return nested;
  }

  /** Returns `null` if the system cannot list processes. Only the program or its group is reachable then. */
  #scan(): readonly ProcessInfo[] | null {
    try {
      const fd = this.#markFd;
      const marked =
        fd === null
          ? []
          : allProcesses().filter((one) => hasMarkFile(one, fd, this.#processMarker));
      const known = [...this.#knownProcesses, ...marked];
      this.#knownProcesses = findProgramProcesses(
        this.#processMarker,
        { pid: this.#leaderPid },
        known,
      );
      return this.#knownProcesses;
    } catch {
      return null;
    }
  }
}
