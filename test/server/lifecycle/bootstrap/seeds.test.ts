import { describe, expect, test } from 'vitest';
import { ClusterError, type NodeId, nodeId } from '../../../../src/base/index.ts';
import {
  type DiscoveryResponse,
  discover,
} from '../../../../src/server/lifecycle/bootstrap/discovery.ts';
import { discoverBySeeds } from '../../../../src/server/lifecycle/bootstrap/seeds/discover.ts';
import { evaluateSeeds } from '../../../../src/server/lifecycle/bootstrap/seeds/unanimous.ts';
import { FakeClock } from '../../../support/fake-clock.ts';
import { silentLogger } from '../../api/rpc/support/silent.ts';

const list = ['a:1', 'b:1', 'c:1'];
const idAt = (address: string): NodeId =>
  nodeId(`${address[0]?.toUpperCase()}AAAAAAAAAAAAAAA`.slice(0, 16));
const empty = (address: string, seeds = list): DiscoveryResponse => ({
  kind: 'responded',
  nodeId: idAt(address),
  belongsToCluster: false,
  seeds,
});
const member = (address: string): DiscoveryResponse =>
  ({ ...empty(address), belongsToCluster: true }) as DiscoveryResponse;
const failed = (
  code: 'ERR_UNREACHABLE' | 'ERR_ACCESS_DENIED',
  reason: string,
): DiscoveryResponse => ({
  kind: 'failed',
  error: new ClusterError(code, reason),
});

/** Returns the decision of the node at `address`, given the other seeds' responses. */
const evaluate = (address: string, responses: Record<string, DiscoveryResponse>, seeds = list) =>
  evaluateSeeds({ nodeId: idAt(address), address, seeds }, new Map(Object.entries(responses)));

describe('an empty node with a seed list', () => {
  test('bootstraps if it has the lowest address and all other seeds are empty and have the same list', () => {
    const others = { 'b:1': empty('b:1'), 'c:1': empty('c:1') };
    expect(evaluate('a:1', others)).toEqual({ kind: 'bootstrap' });
    expect(evaluate('a:1', {}, ['a:1'])).toEqual({ kind: 'bootstrap' });
  });

  test.each(['b:1', 'c:1'])(
    'waits for the node with the lowest address to bootstrap if its own address is %s',
    (address) => {
      const responses = Object.fromEntries(
        list.filter((each) => each !== address).map((each) => [each, empty(each)]),
      );
      expect(evaluate(address, responses)).toEqual({
        kind: 'wait',
        reason: 'for a:1 to bootstrap the cluster',
        needsOperator: false,
      });
    },
  );

  test.each([
    [undefined, 'x', 'wait'],
    ['y', 'x', 'wait'],
    ['x', 'x', 'bootstrap'],
    ['x', undefined, 'bootstrap'],
  ])('with the etcd snapshot %s, while a seed has %s, decides to %s', (ours, theirs, kind) => {
    const plan = { nodeId: idAt('a:1'), address: 'a:1', seeds: list, etcdSnapshot: ours };
    const others = { 'b:1': empty('b:1'), 'c:1': { ...empty('c:1'), etcdSnapshot: theirs } };
    expect(evaluateSeeds(plan, new Map(Object.entries(others))).kind).toBe(kind);
  });

  test('attaches through any seed that belongs to the cluster, regardless of the other responses', () => {
    const responses = { 'b:1': member('b:1'), 'c:1': failed('ERR_ACCESS_DENIED', 'no') };
    expect(evaluate('a:1', responses)).toEqual({ kind: 'attach', addresses: ['b:1'] });
    const other = { 'b:1': empty('b:1', ['x:1']), 'c:1': member('c:1') };
    expect(evaluate('a:1', other)).toEqual({ kind: 'attach', addresses: ['c:1'] });
  });

  test('waits for an unresponsive seed and reports its address and error', () => {
    const responses = { 'b:1': empty('b:1'), 'c:1': failed('ERR_UNREACHABLE', 'refused') };
    expect(evaluate('a:1', responses)).toEqual({
      kind: 'wait',
      reason: 'for c:1 (refused)',
      needsOperator: false,
      isUnresponsive: true,
    });
    expect(evaluate('a:1', { 'b:1': empty('b:1') })).toMatchObject({
      reason: 'for c:1 (not queried)',
    });
  });

  test('reports differing seed lists and shows both', () => {
    const responses = { 'b:1': empty('b:1', ['a:1', 'b:1']), 'c:1': empty('c:1') };
    expect(evaluate('a:1', responses)).toEqual({
      kind: 'wait',
      reason:
        'the seed lists differ: this node was given --seed a:1,b:1,c:1, b:1 was given --seed a:1,b:1',
      needsOperator: true,
    });
    const none = { 'b:1': empty('b:1', []), 'c:1': empty('c:1') };
    expect(evaluate('a:1', none)).toMatchObject({
      reason: expect.stringMatching(/b:1 was given no --seed$/),
    });
  });

  test('reports a mismatched secret', () => {
    const responses = { 'b:1': failed('ERR_ACCESS_DENIED', 'denied'), 'c:1': empty('c:1') };
    expect(evaluate('a:1', responses)).toMatchObject({
      needsOperator: true,
      reason: expect.stringContaining('DOOZERD_SECRET must be the same'),
    });
  });

  test('recognises a seed address as its own if connecting to that address reaches the node itself', () => {
    const met = { 'a:1': empty('x:9'), 'b:1': empty('b:1'), 'c:1': empty('c:1') };
    expect(evaluate('x:9', met)).toEqual({ kind: 'bootstrap' });
    const taken = { 'a:1': member('x:9'), 'b:1': empty('b:1'), 'c:1': empty('c:1') };
    expect(evaluate('x:9', taken)).toEqual({ kind: 'bootstrap' });
  });

  test('never bootstraps if it is not in its own list', () => {
    const all = { 'a:1': empty('a:1'), 'b:1': empty('b:1'), 'c:1': empty('c:1') };
    expect(evaluate('x:9', all)).toMatchObject({
      needsOperator: false,
      reason: 'for a cluster to attach to: x:9 is not in its own seed list a:1,b:1,c:1',
    });
  });

  test('reports two addresses that reach the same node', () => {
    const responses = { 'b:1': empty('b:1'), 'c:1': empty('b:1') };
    expect(evaluate('a:1', responses)).toMatchObject({
      needsOperator: true,
      reason: 'b:1 and c:1 in the --seed list are the same node',
    });
  });
});

test('attaches at the address from the backup if its seeds stay unresponsive', async () => {
  const clock = new FakeClock();
  const attached: string[] = [];
  const deps = {
    env: {
      clock,
      connect: async () => {
        throw new ClusterError('ERR_UNREACHABLE', 'refused');
      },
    },
    options: { clusterName: 'x', secrets: { rw: '' }, seeds: list },
    address: 'a:1',
    logger: silentLogger,
  };
  const context = {
    deps,
    nodeId: idAt('a:1'),
    attach: async (addresses: readonly string[]) => {
      attached.push(...addresses);
    },
    belongsToCluster: () => false,
    mayBootstrap: () => true,
    backup: { diagnoseWait: async () => ({ kind: 'attach', addresses: ['z:1'] }) },
  };
  const found = discoverBySeeds(context as never, new AbortController().signal);
  await clock.advance(9000);
  expect(attached).toEqual([]);
  await clock.advance(2000);
  expect(attached).toEqual(['z:1']);
  expect(await found).toBe(null);
});

test('notices a late seed promptly if the backup has no record of the cluster', async () => {
  const clock = new FakeClock();
  let [hasBackup, queryCount] = [false, 0];
  const diagnoseWait = async () => {
    queryCount++;
    return null;
  };
  const context = { deps: { env: { clock }, logger: silentLogger }, backup: { diagnoseWait } };
  const poll = async () =>
    hasBackup
      ? ({ kind: 'joined' } as const)
      : ({ kind: 'wait', reason: 'for c:1', needsOperator: false, isUnresponsive: true } as const);
  let isOver = false;
  const found = discover(context as never, poll, new AbortController().signal).then(() => {
    isOver = true;
  });
  await clock.advance(20_100);
  expect(queryCount).toBeLessThan(5);
  hasBackup = true;
  await clock.advance(300);
  expect(isOver).toBe(true);
  await found;
});

test('does not consult the backup when a seed that has been responding is briefly silent', async () => {
  const clock = new FakeClock();
  const overdue = [];
  const diagnoseWait = async (_, isOverdue) => overdue.push(isOverdue) && null;
  const context = { deps: { env: { clock }, logger: silentLogger }, backup: { diagnoseWait } };
  let result = { kind: 'wait', reason: 'for a:1', needsOperator: false };
  const found = discover(context, async () => result, new AbortController().signal);
  await clock.advance(600_000);
  result = { ...result, isUnresponsive: true };
  await clock.advance(9000);
  expect(overdue).toEqual([]);
  await clock.advance(300_000);
  expect([overdue.at(0), overdue.at(-1)]).toEqual([false, true]);
  result = { kind: 'joined' };
  await clock.advance(300);
  expect(await found).toBe(null);
});
