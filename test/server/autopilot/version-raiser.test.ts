import { expect, test } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { VersionRaiser } from '../../../src/server/autopilot/index.ts';
import { Cluster, idOf, pathOf } from '../../support/cluster.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { lineLogger } from '../../support/line-logger.ts';
import { FakeNode } from '../api/rpc/support/fake-node.ts';

const set = { kind: 'set', path: pathOf('/a'), body: utf8('x'), guard: -1 } as const;

function startRaiser(node, clock) {
  const log = [];
  new VersionRaiser({ node, clock, logger: lineLogger(log) }).start();
  return log;
}

test.each([2, 3, 4, 5, 6, 7])(
  'a write at behaviour version %i waits until the node has raised it',
  async (behaviourVersion) => {
    const cluster = await Cluster.found({ controller: null, behaviourVersion });
    const write = cluster.propose('A', set);
    await cluster.run(500);
    expect(write.calls).toBe(0);
    const log = startRaiser(cluster.node('A'), cluster.clock);
    await cluster.until(() => write.calls > 0, 'the write ends');
    expect([write.error, cluster.node('A').view().behaviourVersion]).toEqual([null, 8]);
    await cluster.run(2000);
    expect(log).toEqual([expect.stringContaining('behaviour version raised')]);
  },
);

test('a write that waits in vain fails without effect, and says why', async () => {
  const cluster = await Cluster.found({ controller: null, behaviourVersion: 7 });
  const write = cluster.propose('A', set);
  await cluster.until(() => write.calls > 0, 'the write ends');
  expect(write.error).toMatchObject({ effect: 'none', message: expect.stringContaining('0.11.0') });
});

test('a follower waits for a member that may be too old, but the leader does not', async () => {
  const [node, clock] = [new FakeNode(), new FakeClock()];
  node.found({}, 7);
  node.behind = [{ id: idOf('B'), isConnected: false }];
  node.isLeader = () => false;
  startRaiser(node, clock);
  await clock.advance(5000);
  expect(node.state.behaviourVersion).toBe(7);
  node.isLeader = () => true;
  await clock.advance(1000);
  expect(node.state.behaviourVersion).toBe(8);
});

test.each(['/ctl/access', '/ctl/keys'])(
  'data of 0.1.0 with its own files in %s is left to the operator',
  async (directory) => {
    const [node, clock] = [new FakeNode(), new FakeClock()];
    node.found({}, 2);
    node.set(`${directory}/mine`, 'x');
    const log = startRaiser(node, clock);
    await clock.advance(5000);
    expect(node.state.behaviourVersion).toBe(2);
    expect(log).toEqual([expect.stringContaining(`has files in ${directory},`)]);
  },
);
