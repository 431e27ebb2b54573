import { expect, until } from '../support/wait.ts';
import { Etcdctl } from './etcdctl.ts';
import type { Sides } from './sides.ts';

const key = '/straggler';
const ttlSeconds = 10;
/** etcdctl renews three times per TTL, so these span two TTLs. */
const renewalCount = 7;

/** A client that bypasses the proxy, and so still renews its lease in etcd after the cut-over. */
export class Straggler {
  readonly #sides: Sides;
  readonly #etcdctl: Etcdctl;

  private constructor(sides: Sides, lease: bigint) {
    const args = ['lease', 'keep-alive', lease.toString(16)];
    this.#sides = sides;
    this.#etcdctl = new Etcdctl(sides, 'straggler', sides.etcdUrls.join(), args);
  }

  static async start(sides: Sides): Promise<Straggler> {
    const lease = await sides.withClient('etcd', async (client) => {
      const { id } = await client.call('leaseGrant', { ttl: ttlSeconds });
      await client.call('put', { key, lease: id });
      return id;
    });
    const straggler = new Straggler(sides, lease);
    await straggler.#waitForRenewals(1);
    return straggler;
  }

  /** @throws unless the key stays in doozer while the client renews its lease, and then expires. */
  async expectBridged(): Promise<void> {
    await this.#waitForRenewals(renewalCount);
    expect(await this.#hasKey(), 'a lease that is renewed in etcd does not expire in doozer');
    await this.#etcdctl.stop('SIGKILL');
    const hasExpired = async (): Promise<true | null> => ((await this.#hasKey()) ? null : true);
    await until('the abandoned lease to expire in doozer', 30_000, hasExpired, 500);
  }

  async #waitForRenewals(count: number): Promise<void> {
    const countRenewals = (): number => this.#etcdctl.output.split('keepalived').length - 1;
    const total = countRenewals() + count;
    await this.#etcdctl.waitFor('renewals in etcd', () => countRenewals() >= total || null);
  }

  async #hasKey(): Promise<boolean> {
    const { count } = await this.#sides.withClient('doozer', (client) =>
      client.call('range', { key }),
    );
    return count > 0;
  }
}
