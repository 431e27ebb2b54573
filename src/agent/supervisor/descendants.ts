import {
  findProgramProcesses,
  type ProcessInfo,
  sendSignal,
  withEnvironment,
} from './processes.ts';

/**
 * A program that was started in its own session with `mark` in its environment, and all processes that it started. A process
 * that was found once stays a member, even after its parent has exited.
 */
export class Descendants {
  readonly #leader: number;
  readonly #mark: string;
  #known: readonly ProcessInfo[] = [];

  constructor(leader: number, mark: string) {
    this.#leader = leader;
    this.#mark = mark;
  }

  /** Returns the ids of the running members. */
  running(): readonly number[] {
    let found = this.#scan();
    // Scan again before concluding that none is left: a scan can miss a child whose parent forks
    // and exits during the scan.
    if (found?.length === 0) found = this.#scan();
    if (found !== null) return found.map(({ pid }) => pid);
    return sendSignal(-this.#leader, 0) ? [this.#leader] : [];
  }

  /** Sends a signal to each member, once. */
  signal(name: NodeJS.Signals): void {
    // Scan first: the signal may end a parent, which is the only link to some of its children.
    const found = this.#scan() ?? [];
    const others = found.filter(({ group }) => group !== this.#leader);
    const isForwarded = others.length > 0 && name !== 'SIGKILL' && name !== 'SIGCONT';
    const nested = isForwarded ? this.#nested(found) : new Set();
    sendSignal(-this.#leader, name);
    for (const { pid } of others) if (!nested.has(pid)) sendSignal(pid, name);
  }

  /**
   * Returns the processes that run under a nested `doozer lock` or `elect`, recognised by a second
   * marker in their environment. Those commands forward signals themselves, and many programs abort
   * a clean shutdown on a second signal.
   */
  #nested(members: readonly ProcessInfo[]): ReadonlySet<number> {
    let marked: readonly ProcessInfo[];
    try {
      marked = withEnvironment(members, `${this.#mark} doozer-hold-`);
    } catch {
      return new Set();
    }
    const outer = new Set(members.filter((one) => !marked.includes(one)).map(({ pid }) => pid));
    const nested = new Set(marked.filter(({ parent }) => outer.has(parent)).map(({ pid }) => pid));
    for (const id of nested)
      for (const { parent, pid } of members) if (parent === id) nested.add(pid);
    return nested;
  }

  /** Returns `null` if the system cannot list processes. Only the process group is reachable then. */
  #scan(): readonly ProcessInfo[] | null {
    try {
      this.#known = findProgramProcesses(this.#mark, { pid: this.#leader }, this.#known);
      return this.#known;
    } catch {
      return null;
    }
  }
}
