// Compares users and roles with those of the `etcd` on PATH. It takes the variables of differential.test.ts.

import { inspect } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { createPrng } from '../../../../../src/base/index.ts';
import { startEtcd } from '../../../../support/etcd-process.ts';
import { hasPrograms } from '../../../../support/programs.ts';
import { scale } from '../../../../support/scale.ts';
import { startNode } from '../users/support.ts';
import { type AuthRequest, createAuthRequests, hasAllChecks, users } from './auth-requests.ts';
import { createGrpcDriver, createJsonDriver, type Driver } from './drivers.ts';
import { normalise, normaliseError } from './normalise.ts';

const seed = Number(process.env['RANDOM_SEED'] ?? 1);
const operations = Number(process.env['ETCD_OPERATIONS'] ?? scale(500, 200));

/** Sends each request to both servers, as a user who is logged in at both. */
class AuthRun {
  readonly outcomes = new Set<string>();
  readonly #drivers: readonly Driver[];
  readonly #passwords = new Map<unknown, unknown>();
  readonly #tokens = new Map<unknown, string[]>();

  constructor(drivers: readonly Driver[]) {
    this.#drivers = drivers;
  }

  async send(user: string, [name, request]: AuthRequest): Promise<void> {
    if (this.#passwords.has(user) && !this.#tokens.has(user)) {
      const responses = await this.#compare('', [
        'authenticate',
        { name: user, password: this.#passwords.get(user) },
      ]);
      if (responses)
        this.#tokens.set(
          user,
          responses.map(({ token }) => token),
        );
    }
    if (!this.#tokens.has(user) && name.startsWith('lease') && !hasAllChecks) return;
    if (!(await this.#compare(user, [name, request]))) return;
    const { name: changed, options, password } = request;
    if (name === 'authDisable') this.#tokens.clear();
    if (name === 'userDelete') this.#passwords.delete(changed);
    if (name === 'userAdd' ? !options?.noPassword : password && this.#passwords.has(changed))
      this.#passwords.set(changed, password);
    if (name === 'userDelete' || name === 'userChangePassword') {
      await this.#compare(changed, ['range', { key: 'b' }]);
      this.#tokens.delete(changed);
    }
  }

  /** Returns both responses, or `null` after an error. */
  async #compare(user: unknown, [name, request]: AuthRequest) {
    const both = await Promise.all(
      this.#drivers.map((driver, i) => driver.call(name, request, this.#tokens.get(user)?.[i])),
    );
    const [expected, actual] = both.map(({ error, response }) =>
      error ? normaliseError(error) : { ...normalise(name, request, response), token: null },
    );
    // Like later releases of etcd, doozer shows the role `root` with access to all keys.
    if (name === 'roleGet' && request.role === 'root' && !both[0].error)
      expected.perm = [{ key: '', permType: 'READWRITE', rangeEnd: '\0' }];
    expect(actual, `${user}: ${name} ${inspect(request, { depth: 9 })}`).toEqual(expected);
    this.outcomes.add(expected.message ?? name);
    return both[0].error ? null : both.map(({ response }) => response);
  }
}

it.runIf(hasPrograms('etcd')).for([
  ['gRPC', createGrpcDriver, operations],
  ['the JSON gateway', createJsonDriver, operations / 4],
])(
  'grants and denies the same requests as etcd over %s',
  { timeout: 300_000 + 20 * operations },
  async ([, createDriver, count]) => {
    const node = await startNode();
    const etcd = await startEtcd();
    onTestFinished(etcd.stop);
    const drivers = [etcd, node].map(({ address }) => createDriver(address));
    for (const { close } of drivers) onTestFinished(close);
    const run = new AuthRun(drivers);
    const { management, oneIn, pick, use } = createAuthRequests(createPrng(seed));
    const setUp: AuthRequest[] = [
      ...users.toReversed().map((name) => ['userAdd', { name, password: name }]),
      ['roleAdd', { name: 'one' }],
      ['userGrantRole', { user: 'alice', role: 'one' }],
      ['userGrantRole', { user: 'root', role: 'root' }],
    ];
    for (const request of setUp) {
      await run.send('', request);
      await run.send('', ['authEnable', {}]);
    }
    for (let i = 0; i < count; i++) {
      if (oneIn(3)) await run.send('root', management());
      else await run.send(pick(['', ...users]), oneIn(10) ? management() : use());
      if (hasAllChecks && oneIn(20)) await run.send('root', ['authStatus', {}]);
    }
    expect([...run.outcomes]).toEqual(
      expect.arrayContaining(['authenticate', 'range', 'etcdserver: permission denied']),
    );
  },
);
