// A survey while programs are on their way to a node.
import { expect, onTestFinished, test } from 'vitest';
import { ClusterError, limits, utf8 } from '../../../../../src/base/index.ts';
import { memberIsAway, programsAreReturning } from '../../../../../src/protocol/native/index.ts';
import { ConfigFollowers } from '../../../../../src/server/api/rpc/config/followers.ts';
import { ConfigSurveyor } from '../../../../../src/server/api/rpc/config/surveyor.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { TestNodes } from '../../../daemon/support/test-nodes.ts';
import { FakeNode } from '../support/fake-node.ts';

const query = { files: [{ path: '/a', body: utf8('') }], isOffer: true, revision: 0, waitMs: 5000 };
const brief = { ...query, waitMs: limits.configBriefWaitMs };
const program = { id: '1', name: '', address: '', path: '/a', verdict: 'rejects', problem: 'no' };
const early = { programs: [], unchecked: [{ node: 'own', reason: programsAreReturning }] };

test('a node that expects programs waits for them, or says that a brief survey is incomplete', async () => {
  const clock = new FakeClock();
  const followers = new ConfigFollowers(clock, { stateAgeMs: () => 0, timeoutScale: 1 });
  expect(await followers.probe(query, 'own')).toEqual({ programs: [], unchecked: [] });
  followers.expectReturns();
  expect(await followers.probe(brief, 'own')).toEqual(early);
  const survey = followers.probe(query, 'own');
  await clock.advance(1000);
  followers.add({
    base: '/a',
    glob: null,
    notify: () => {},
    mayReceive: () => true,
    probe: (_, respond) => queueMicrotask(respond),
    describe: () => [program],
  });
  await clock.advance(limits.configReturnMs);
  expect(await survey).toEqual({ programs: [program], unchecked: [] });
});

/** A node whose only other member has `program`, and responds while `other.isUp`. */
function createPair() {
  const clock = new FakeClock();
  const other = { address: 'other', isLinked: true, isUp: false, silentMs: null };
  const addresses = new Map([
    ['A', 'own'],
    ['B', 'other'],
  ]);
  const surveyor = new ConfigSurveyor({
    clock,
    node: {
      id: 'A',
      status: () => ({ peers: [other], raft: { membership: { addresses } } }),
      view: () => new FakeNode().view(),
    },
    nodeInfo: {
      address: () => 'own',
      surveyNode: async () => {
        if (other.isUp) return { programs: [program], unchecked: [] };
        throw new ClusterError('ERR_UNREACHABLE', '');
      },
    },
    replicas: new Map(),
    followers: { probe: async () => ({ programs: [], unchecked: [] }) },
  });
  /** Returns a function that returns the result so far. */
  async function start() {
    let result = null;
    const client = { getRefusal: () => null, getWriteRefusal: () => null, scope: null };
    void surveyor.survey(client, query).then((survey) => (result = survey));
    await clock.quiet();
    return () => result;
  }
  return { clock, other, start };
}

test('a survey waits for a member that has paused', async () => {
  const { clock, other, start } = createPair();
  const result = await start();
  await clock.advance(2000);
  other.isUp = true;
  await clock.advance(limits.configSilentFailoverMs);
  expect(result()).toEqual({ programs: [program], unchecked: [] });
});

test('a member that stays away delays one survey, until it has returned', async () => {
  const { clock, other, start } = createPair();
  const first = await start();
  other.isLinked = false;
  await clock.advance(limits.configSilentFailoverMs);
  expect(first().unchecked).toEqual([{ node: 'other', reason: 'it does not respond' }]);
  expect((await start())().unchecked).toEqual([{ node: 'other', reason: memberIsAway }]);
  Object.assign(other, { isLinked: true, isUp: true });
  expect((await start())()).toEqual({ programs: [program], unchecked: [] });
  Object.assign(other, { isLinked: false, isUp: false });
  const afterExit = await start();
  expect(afterExit()).toBeNull();
  await clock.advance(limits.configFailoverMs);
  expect(afterExit().unchecked).toEqual([{ node: 'other', reason: memberIsAway }]);
});

test.each([
  ['member', 'exited', false, 100],
  ['member', 'stopped responding', true, 3000],
  ['replica', 'stopped responding', true, 3000],
])(
  'a short survey finds a program that moves from a %s that has %s',
  async (kind, _, isLinked, moveMs) => {
    const clock = new FakeClock();
    const programs = [];
    const isMember = kind === 'member';
    const addresses = new Map([['A', 'own'], ...(isMember ? [['B', 'dead']] : [])]);
    const surveyor = new ConfigSurveyor({
      clock,
      node: {
        id: 'A',
        status: () => ({
          peers: isMember ? [{ address: 'dead', isLinked }] : [],
          raft: { membership: { addresses } },
        }),
        view: () => new FakeNode().view(),
      },
      nodeInfo: {
        address: () => 'own',
        surveyNode: () => Promise.reject(new ClusterError('ERR_UNREACHABLE', '')),
      },
      replicas: new Map(isMember ? [] : [[{}, { address: 'dead' }]]),
      followers: { probe: async () => ({ programs: [...programs], unchecked: [] }) },
    });
    const survey = surveyor.survey(
      { getRefusal: () => null, getWriteRefusal: () => null, scope: null },
      { ...query, waitMs: 1000 },
    );
    await clock.quiet();
    await clock.advance(moveMs);
    programs.push(program);
    await clock.advance(1000);
    expect(await survey).toMatchObject({ programs: [program], unchecked: [{ node: 'dead' }] });
  },
);

test('a node expects programs after a restart, but not at its first start', async () => {
  const nodes = new TestNodes();
  onTestFinished(() => nodes.end());
  const first = await nodes.start('a');
  const client = await nodes.clientWith({ addresses: [first.address], onlyThese: true });
  const others = [
    await nodes.start('b', { attach: [first.address] }),
    await nodes.start('c', { attach: [first.address], isReplica: true }),
  ];
  for (const { address } of [first, ...others]) {
    const { admin } = await nodes.clientWith({ addresses: [address], onlyThese: true });
    const { unchecked } = await admin.surveyConfig(brief);
    expect(unchecked.map(({ reason }) => reason)).not.toContain(programsAreReturning);
  }
  await first.stop();
  const startedMs = performance.now();
  await nodes.start('a', { listen: first.address });
  await client.admin.surveyConfig(query);
  // A slower machine only makes this longer.
  expect(performance.now() - startedMs).toBeGreaterThan(limits.configReturnMs - 50);
});
