import type { Scratch } from '../support/processes.ts';
import { pause, until } from '../support/wait.ts';

/** The addresses that replace those in the manual's recipes. */
export type Setup = {
  readonly scratch: Scratch;
  readonly node: string;
  /** The gateway's admin port, as HOST:PORT. */
  readonly admin: string;
  readonly dnsPort: number;
  /** The port on which every instance listens. */
  readonly instancePort: number;
};

/** A running proxy or monitor that follows the service `web`. */
export type Follower = {
  readonly name: string;
  /** For a proxy, the HOST:PORT at which it serves `web.localhost`. */
  readonly proxy?: string;
  /** Returns the IP:PORT of each instance that the program currently uses. */
  readonly servers: () => Promise<readonly string[]>;
  /** Runs at the end, while the cluster is down. Returns a result to report, or throws. */
  readonly verify?: () => Promise<string>;
};

const sampleIntervalMs = 200;
const followWithinMs = 30_000;

/** Samples a follower's servers, and records flapping. */
export class Observer {
  readonly follower: Follower;
  /** Describes each time that a registered instance was dropped, or a dropped one returned. */
  readonly flaps: string[] = [];
  readonly #retired: ReadonlySet<string>;
  readonly #dropped = new Set<string>();
  #current: ReadonlySet<string> = new Set();
  #error: unknown = null;
  #isOver = false;

  /** @param retired The addresses that have been deregistered. The caller adds to it. */
  constructor(follower: Follower, retired: ReadonlySet<string>) {
    this.follower = follower;
    this.#retired = retired;
    void this.#run();
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Waits until the follower uses exactly these addresses. */
  async waitFor(addresses: readonly string[]): Promise<void> {
    await until(`${this.follower.name} to use all instances`, followWithinMs, () => {
      const known = addresses.filter((address) => this.#current.has(address)).length;
      if (known === addresses.length && known === this.#current.size) return true;
      throw this.#error ?? new Error(`it uses ${known} of them, and ${this.#current.size} in all`);
    });
  }

  /** Waits until the follower has stopped using an address, and returns the elapsed time. */
  async waitForDrop(address: string): Promise<number> {
    const isDropped = () => (this.#current.has(address) ? null : true);
    const what = `${this.follower.name} to drop ${address}`;
    return (await until(what, followWithinMs, isDropped, 50)).tookMs;
  }

  async #run(): Promise<void> {
    while (!this.#isOver) {
      try {
        this.#record(new Set(await this.follower.servers()));
        this.#error = null;
      } catch (error) {
        this.#error = error;
      }
      await pause(sampleIntervalMs);
    }
  }

  #record(servers: ReadonlySet<string>): void {
    for (const address of this.#current) {
      if (servers.has(address)) continue;
      this.#dropped.add(address);
      if (!this.#retired.has(address)) this.flaps.push(`dropped ${address}`);
    }
    for (const address of servers) {
      if (this.#dropped.delete(address)) this.flaps.push(`added ${address} again`);
    }
    this.#current = servers;
  }
}
