import { expect, test } from 'vitest';
import { ClusterError } from '../../../../src/base/index.ts';
import { SeedList } from '../../../../src/server/lifecycle/bootstrap/seeds/seed-list.ts';
import { FakeClock } from '../../../support/fake-clock.ts';

/** Queries the seeds of node A, which listens at own:1. `nodeByAddress` lists the addresses of the name a:1. */
async function findDoubt(address, seeds, nodeByAddress) {
  const clock = new FakeClock();
  const isOwn = (at) => at === 'own:1';
  const lookUp = async (at) => (at === 'a:1' ? Object.keys(nodeByAddress) : [at]);
  const connect = async ({ addresses, via }) => {
    const nodeId = { ...nodeByAddress, 'b:1': 'B' }[via ?? (await lookUp(addresses[0]))[0]];
    if (nodeId === null) throw new ClusterError('ERR_UNREACHABLE', 'no response');
    return {
      admin: { home: async () => ({ nodeId, belongs: false, seeds }) },
      close: async () => {},
    };
  };
  const env = {
    clock,
    connect,
    network: { lookUp, isListenAddress: isOwn, isOnThisMachine: isOwn },
  };
  const list = new SeedList({
    nodeId: 'A',
    deps: { address, env, options: { seeds, secrets: {} } },
  });
  await list.probe(new AbortController().signal);
  await clock.advance(2000);
  return (await list.probe(new AbortController().signal)).doubt?.reason ?? 'none';
}

test.each([
  ['a:1', ['a:1'], { 'nat:1': null }, 'none'],
  ['a:1', ['a:1'], { 'proxy:1': 'A' }, 'none'],
  ['a:1', ['a:1'], { 'proxy:1': 'C' }, 'leads to several nodes'],
  ['a:1', ['a:1'], { 'own:1': 'A', 'stale:1': null }, 'none'],
  ['own:1', ['a:1'], { 'own:1': 'A', 'other:1': null }, 'also resolves to other:1'],
  ['own:1', ['a:1', 'b:1'], { 'own:1': 'A', 'stale:1': null }, 'none'],
  ['own:1', ['a:1', 'b:1'], { 'own:1': 'A', 'other:1': 'C' }, 'leads to several nodes'],
])(
  'a node that advertises %s, with the seeds %j and %j, has the doubt: %s',
  async (address, seeds, nodes, doubt) => {
    expect(await findDoubt(address, seeds, nodes)).toContain(doubt);
  },
);
