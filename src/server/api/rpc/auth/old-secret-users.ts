import { limits, sanitiseProgramName, unmapIpv4Address } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import type { OldSecretUser } from '../../../../protocol/native/index.ts';
import type { Cancel } from '../../../node/index.ts';

type User = Pick<OldSecretUser, 'program' | 'address'> & {
  connections: number;
  lastSeenAtMs: number;
};

/**
 * Tracks the clients that have presented one particular old secret to this node, up to
 * `limits.oldSecretUsersMax`.
 */
export class OldSecretUsers {
  readonly #clock: Pick<Clock, 'now'>;
  /** Ordered from least to most recently seen. */
  readonly #users = new Map<string, User>();

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /** @param program The name that the client reports for itself, or an empty string. */
  recordUse(from: string, program: string): User {
    const address = unmapIpv4Address(from);
    const name = sanitiseProgramName(program);
    const key = `${address} ${name}`;
    const user = this.#users.get(key) ?? {
      program: name,
      address,
      connections: 0,
      lastSeenAtMs: 0,
    };
    user.lastSeenAtMs = this.#clock.now();
    this.#users.delete(key);
    this.#users.set(key, user);
    if (this.#users.size > limits.oldSecretUsersMax) this.#evictOne();
    return user;
  }

  /** Records an open connection. Call the returned function when it closes. */
  trackConnection(...client: Parameters<OldSecretUsers['recordUse']>): Cancel {
    this.recordUse(...client).connections += 1;
    return () => {
      const user = this.recordUse(...client);
      user.connections = Math.max(0, user.connections - 1);
    };
  }

  all(): OldSecretUser[] {
    const nowMs = this.#clock.now();
    return [...this.#users.values()].map(({ lastSeenAtMs, ...user }) => ({
      ...user,
      agoMs: user.connections > 0 ? 0 : Math.round(nowMs - lastSeenAtMs),
    }));
  }

  /** Evicts the least recently seen client, preferring one that is disconnected. */
  #evictOne(): void {
    const users = [...this.#users];
    const [key] = users.find(([, { connections }]) => connections === 0) ?? users[0] ?? [''];
    this.#users.delete(key);
  }
}
