import { expect, test } from 'vitest';
import { formatOldSecret } from '../../../src/cli/doozer/status/security-rows.ts';
import type { Health } from '../../../src/client/index.ts';
import { oldSecretsOfNodes } from '../../../src/operations/status/old-secrets.ts';

type OldSecrets = Health['oldSecrets'];
const healths = (...all: OldSecrets[]) => all.map((oldSecrets) => ({ oldSecrets }) as Health);
const user = (program: string, address: string, connections: number, agoMs: number) => {
  return { program, address, connections, agoMs };
};

test('lists a client of several nodes once, with connected clients first', () => {
  const found = oldSecretsOfNodes(
    healths(
      [{ secret: 'rw', users: [user('job', 'b', 0, 185_000), user('shop 1.2', 'a', 1, 0)] }],
      [{ secret: 'rw', users: [user('shop 1.2', 'a', 0, 9000), user('', 'c', 0, 5000)] }],
      null,
    ),
    ['n:1'],
  );
  expect(found).toMatchObject([
    {
      secret: 'DOOZERD_OLD_SECRET',
      users: [user('shop 1.2', 'a', 1, 0), user('', 'c', 0, 5000), user('job', 'b', 0, 185_000)],
    },
  ]);
  expect(found.map(formatOldSecret)).toEqual([
    'DOOZERD_OLD_SECRET, used by shop 1.2 at a now, a client at c 5s ago, job at b 3m5s ago; once all of them use the new one, restart the nodes without DOOZERD_OLD_SECRET, one at a time',
  ]);
});

test('advises removing an unused old secret, and reports nothing if there is none', () => {
  const [unused] = oldSecretsOfNodes(healths([{ secret: 'ro', users: [] }], null), []);
  expect(unused && formatOldSecret(unused)).toBe(
    'DOOZERD_OLD_READ_ONLY_SECRET, not used so far; restart the nodes without DOOZERD_OLD_READ_ONLY_SECRET, one at a time',
  );
  expect(oldSecretsOfNodes(healths(null, undefined as never), [])).toEqual([]);
});

test('advises updating the nodes that lack the new secret before the clients', () => {
  const users = [user('doozerd B', 'b:1', 1, 0), user('job', 'a', 0, 0)];
  const [found] = oldSecretsOfNodes(healths([{ secret: 'rw', users }]), ['a:1', 'b:1']);
  expect(found?.next).toBe(
    'first restart b:1 with both secrets; until then, clients need the old one',
  );
});
