// The application without a bug.
import { type Client, connect, type Lock } from '../../src/client/connect/index.ts';
import { expect, nowMs, pause, slowMachineFactor } from '../support/wait.ts';
import type { Account } from './bugs.ts';

const timeoutMs = 5000 * slowMachineFactor;
const pauseMs = 50;

/** Holds a lock, and keeps using what a bug of its neighbour could exhaust. */
export class Shop {
  rounds = 0;
  slowestRoundMs = 0;
  readonly #account: Account;
  readonly #client: Client;
  readonly #lock: Lock;
  readonly #errors: unknown[] = [];
  readonly #running: Promise<void>;
  #isStopping = false;

  private constructor(account: Account, client: Client, lock: Lock) {
    this.#account = account;
    this.#client = client;
    this.#lock = lock;
    this.#running = this.#run();
  }

  static async start(account: Account): Promise<Shop> {
    const client = await connect({ ...account });
    return new Shop(account, client, await client.lock('/shop/leader', { lengthMs: timeoutMs }));
  }

  /** @throws the first error that the application has seen, or if it has lost its lock. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
    const isHeld = (await this.#client.get(this.#lock.path)) !== null && !this.#lock.lease.isLost;
    await this.#client.close();
    if (this.#errors.length > 0) throw this.#errors[0];
    expect(isHeld, 'the shop still holds its lock');
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      const startMs = nowMs();
      await this.#runRound().catch((error: unknown) => this.#errors.push(error));
      this.slowestRoundMs = Math.max(this.slowestRoundMs, nowMs() - startMs);
      this.rounds++;
      await pause(pauseMs);
    }
  }

  /** Starts as a new instance would: with a connection, a registration, a lock, a file and a watch. */
  async #runRound(): Promise<void> {
    await using client = await connect({ ...this.#account, openTimeoutMs: timeoutMs });
    const signal = AbortSignal.timeout(timeoutMs);
    await client.register('shop', { address: '127.0.0.1', port: 8080 }, { signal });
    const lock = await client.lock('/shop/checkout', { signal });
    const path = `/shop/orders/${this.rounds}`;
    const revision = await client.set(path, 'paid', { timeoutMs });
    const event = await client.wait(path, revision, { signal });
    expect(event.revision === revision, 'the wait reports the write');
    await client.delete(path, { timeoutMs });
    await lock.release();
  }
}
