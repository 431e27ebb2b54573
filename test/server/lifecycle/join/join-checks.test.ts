import { expect, test } from 'vitest';
import { soleMembership, utf8 } from '../../../../src/base/index.ts';
import {
  checkMayJoin,
  OccupiedAddressError,
} from '../../../../src/server/lifecycle/join/join-checks.ts';
import { idOf } from '../../../support/cluster.ts';

/** Checks a new node at `address`, for a cluster whose voter A is at a:1. */
function check(address: string, roster = {}) {
  const client = {
    get: async () => ({ body: utf8(JSON.stringify(roster)) }),
    admin: { members: async () => ({ membership: soleMembership(idOf('A'), 'a:1') }) },
  };
  const deps = {
    address,
    options: { needsVacantAddress: true, silenceMs: 0, dataDirectory: 'data' },
  };
  return checkMayJoin(deps as never, idOf('N'), client as never, {});
}

test('a wiped etcd member may not join at its address until its former self is removed', async () => {
  await expect(check('a:1')).rejects.toThrow(OccupiedAddressError);
  await expect(check('a:1', { removedNodeIds: [idOf('A')] })).resolves.toBeUndefined();
  await expect(check('b:1')).resolves.toBeUndefined();
});
