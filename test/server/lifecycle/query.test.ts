// Querying a cluster when some of the known nodes are partitioned from it.
import { expect, test } from 'vitest';
import { ClusterError } from '../../../src/base/index.ts';
import type { Client } from '../../../src/client/index.ts';
import { queryWithLeader } from '../../../src/server/lifecycle/query.ts';
import type { NodeClientOptions } from '../../../src/server/lifecycle/types.ts';
import { idOf } from '../../support/cluster.ts';

type Kind = 'led' | 'leaderless' | 'dead' | 'foreign' | 'silent';

/** Fake nodes by address. Tracks which clients are still open. */
class Nodes {
  readonly open = new Set<string>();
  readonly #kinds: Readonly<Record<string, Kind>>;

  constructor(kinds: Readonly<Record<string, Kind>>) {
    this.#kinds = kinds;
  }

  readonly connect = async ({ addresses: [address = ''] }: NodeClientOptions): Promise<Client> => {
    const kind = this.#kinds[address];
    if (kind === 'silent') return new Promise(() => {});
    if (kind === 'dead') throw new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}`);
    if (kind === 'foreign')
      throw new ClusterError('ERR_WRONG_CLUSTER', `${address} belongs to another cluster`);
    this.open.add(address);
    return {
      admin: { status: async () => ({ leader: kind === 'led' ? 'LLLLLLLLLLLLLLLL' : null }) },
      close: async () => void this.open.delete(address),
    } as unknown as Client;
  };

  /** Runs a query and checks that only one connection stays open during it. */
  ask(): Promise<void> {
    const { connect } = this;
    const asker = { env: { connect }, options: { clusterName: 'test', secrets: { rw: '' } } };
    const addresses = Object.keys(this.#kinds);
    return queryWithLeader(asker as never, idOf('A'), { addresses }, async () => {
      await expect.poll(() => this.open.size).toBe(1);
    });
  }
}

test.each([
  { 'a:1': 'leaderless', 'b:1': 'silent', 'c:1': 'dead', 'd:1': 'led' },
  { 'a:1': 'led', 'b:1': 'led', 'c:1': 'led' },
] as const)(
  'given %o, queries a node that knows the leader without waiting for the others',
  async (kinds) => {
    const nodes = new Nodes(kinds);
    await nodes.ask();
    expect([...nodes.open]).toEqual([]);
  },
);

test.each([
  [{ 'a:1': 'dead', 'b:1': 'foreign', 'c:1': 'leaderless' }, 'ERR_NO_LEADER'],
  [{ 'a:1': 'dead', 'b:1': 'foreign' }, 'ERR_WRONG_CLUSTER'],
  [{ 'a:1': 'dead' }, 'ERR_UNREACHABLE'],
  [{}, 'ERR_UNREACHABLE'],
] as const)('given %o, reports the most informative error: %s', async (kinds, code) => {
  const nodes = new Nodes(kinds);
  await expect(nodes.ask()).rejects.toMatchObject({ code });
  expect([...nodes.open]).toEqual([]);
});
