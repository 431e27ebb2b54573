import { type Process, processesOf, sendSignal } from './processes.ts';

/**
 * A program that was started in its own session with `mark` in its environment, and all processes that it started. A process
 * that was found once stays a member, even after its parent has exited.
 */
export class Descendants {
  readonly #leader: number;
  readonly #mark: string;
  #known: readonly Process[] = [];

  constructor(leader: number, mark: string) {
    this.#leader = leader;
    this.#mark = mark;
  }

  /** Returns the ids of the running members. */
  running(): readonly number[] {
    let found = this.#scan();
    // A scan misses a child that is forked during it by a parent that exits at once.
    if (found?.length === 0) found = this.#scan();
    if (found !== null) return found.map(({ pid }) => pid);
    return sendSignal(-this.#leader, 0) ? [this.#leader] : [];
  }

  /** Sends a signal to each member, once. */
  signal(name: NodeJS.Signals): void {
    // Scan first: the signal may end a parent, which is the only link to some of its children.
    const found = this.#scan() ?? [];
    sendSignal(-this.#leader, name);
    for (const { group, pid } of found) if (group !== this.#leader) sendSignal(pid, name);
  }

  /** Returns `null` if the system cannot list processes. Only the process group is reachable then. */
  #scan(): readonly Process[] | null {
    try {
      this.#known = processesOf(this.#mark, { pid: this.#leader }, this.#known);
      return this.#known;
    } catch {
      return null;
    }
  }
}
