// The operator commands, tested with fake responses and against a real three-node cluster in this
// process.
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { ClusterError, formatByteSize, logIndex, term } from '../../../src/base/index.ts';
import { summariseBackup } from '../../../src/cli/doozer/backup/status.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { checkQuorum, findMember, getLeaderView } from '../../../src/cli/doozer/members/changes.ts';
import { members as membersCommand } from '../../../src/cli/doozer/members/list.ts';
import { surveyCluster } from '../../../src/cli/doozer/status/survey.ts';
import { formatElapsed, formatTable } from '../../../src/cli/kit/output/table.ts';
import { wrapText } from '../../../src/cli/kit/output/wrap-text.ts';
import type { Health } from '../../../src/client/index.ts';
import { summariseCluster } from '../../../src/operations/status/cluster-status.ts';
import { toSurvey } from '../../../src/operations/status/survey.ts';
import type { Daemon } from '../../../src/server/daemon/index.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { clocks, createSurvey, health, idA, idB, idC, idD, member, three } from '../fake-survey.ts';
import { FakeTerminal } from '../fake-terminal.ts';

describe('cluster status', () => {
  test('is healthy if there is a leader, all members respond and no alarm is raised', () => {
    const found = summariseCluster(createSurvey(health(0), health(1), health(2)));
    expect(found).toMatchObject({ verdict: 'healthy', why: [], leader: idA });
    expect(found.members.map(({ part }) => part)).toEqual(['leader', 'voter', 'voter']);
  });

  test('does not count on a voter that has not answered, although the leader still does', () => {
    const getTolerance = (third: Health | string, members = three) =>
      summariseCluster(createSurvey(health(0, { members }), health(1), third, 'ECONNREFUSED'))
        .failureTolerance;
    expect(getTolerance(health(2))).toBe(1);
    expect(getTolerance('ECONNREFUSED')).toBe(0);
    // A spare has no vote, and a node that rejects the command runs.
    const withSpare = [...three, member(idD, 3, { part: 'spare', slot: null })];
    expect(getTolerance(health(2), withSpare)).toBe(1);
    expect(getTolerance('it accepts only TLS')).toBe(1);
  });

  test('is healthy while an upgrade is waiting to be finished', () => {
    const found = summariseCluster(
      createSurvey(health(0, { upgradeWaits: true }), health(1), health(2)),
    );
    expect(found).toMatchObject({ verdict: 'healthy', upgradeWaits: true });
    // Older nodes do not report this field.
    const before = createSurvey(health(0, { upgradeWaits: null }), health(1), health(2));
    expect(summariseCluster(before)).toMatchObject({ verdict: 'healthy', upgradeWaits: false });
  });

  test('is healthy while a new spare catches up, but not for ever', () => {
    const members = [...three, member(idD, 3, { part: 'spare', slot: null })];
    const alarms = [{ name: 'catching-up', cause: 'it has not caught up', next: 'wait' }];
    const summarise = (changes: Partial<Health>) =>
      summariseCluster(
        createSurvey(
          health(0, { members }),
          health(1),
          health(2),
          health(3, { nodeId: idD, alarms, ...changes }),
        ),
      );
    for (const life of ['joining', 'ready'] as const)
      expect(summarise({ life })).toMatchObject({ verdict: 'healthy', problems: [] });
    expect(summarise({ uptimeMs: 3_600_000 }).why).toEqual([`${idD} has catching-up`]);
  });

  test('lists each replica below its source', () => {
    const reader = (address: string, index: number) => ({ address, index: logIndex(index) });
    const alarm = { name: 'no-leader', cause: 'it finds no source', next: 'start it with --join' };
    const replica = (i: number, source: string, readers: Health['replicas'] = []) =>
      health(i, {
        alarms: i === 4 ? [alarm] : [],
        address: `n${i}:1`,
        role: 'follower',
        appliedIndex: logIndex(98),
        replica: { source, ageMs: 300 },
        replicas: readers,
      });
    const found = summariseCluster(
      createSurvey(
        health(0),
        health(1, { replicas: [reader('n3:1', 97), reader('gone:1', 60)] }),
        health(2),
        replica(3, 'n1:1', [reader('n4:1', 90)]),
        replica(4, 'n3:1'),
      ),
    );
    expect(found.verdict).toBe('degraded');
    expect(found.why).toEqual(['the replica at n4:1 is not ready (no leader)']);
    expect(found.problems).toMatchObject([{ ...alarm, at: 'n4:1' }]);
    expect(found.members).toHaveLength(3);
    expect(
      found.replicas.map(({ address, depth, lag, source }) => [address, depth, lag, source]),
    ).toEqual([
      ['n3:1', 0, 2, 'n1:1'],
      ['n4:1', 1, 2, 'n3:1'],
      ['gone:1', 0, 40, 'n1:1'],
    ]);
  });

  test('is degraded if a member does not respond, and takes its lag from the leader', () => {
    const found = summariseCluster(createSurvey(health(0), health(1), 'connection refused'));
    expect(found.verdict).toBe('degraded');
    expect(found.why).toEqual([`${idC} does not respond`]);
    expect(found.members[2]).toMatchObject({
      state: 'no answer',
      reason: 'connection refused',
      lag: 10,
    });
  });

  test.each([[{ silentMs: 3000 }], [{ silentMs: null }], [{ behindMs: 3000 }]])(
    'is degraded until a restarted voter has caught up: %j',
    (changes) => {
      const members = [...three.slice(0, 2), member(idC, 2, changes)];
      const found = summariseCluster(createSurvey(health(0, { members }), health(1), health(2)));
      expect(found.verdict).toBe('degraded');
      expect(found.why).toEqual([`${idC} has not caught up with the leader`]);
      expect(found.problems).toMatchObject([
        { at: 'n2:1', next: expect.stringContaining('do not stop') },
      ]);
    },
  );

  test("is degraded by an alarm, an empty slot, and a different node at a member's address", () => {
    const alarm = { name: 'disk-full', cause: 'no room', next: 'make room' };
    const found = summariseCluster(
      createSurvey(health(0, { emptySlots: ['3'] }), health(1, { alarms: [alarm] }), health(1)),
    );
    expect(found.verdict).toBe('degraded');
    expect(found.why).toEqual([
      `${idC} does not respond`,
      'slot 3 is empty',
      `${idB} has disk-full`,
    ]);
    expect(found.members[2]?.reason).toBe(`${idB} responds at that address`);
  });

  test('is unhealthy if no responding node is the leader', () => {
    const found = summariseCluster(createSurvey('no answer', health(1), 'no answer'));
    expect(found).toMatchObject({ verdict: 'unhealthy', leader: null });
    expect(found.why[0]).toBe('no responding node is the leader');
  });

  test('points to the logs while the initial nodes are waiting for each other', () => {
    const waiting = { role: 'follower', leader: null, life: 'joining', members: [] } as const;
    const found = summariseCluster(createSurvey(health(0, waiting), health(1, waiting)));
    expect(found).toMatchObject({ verdict: 'unhealthy', problems: [{ name: 'no-leader' }] });
    expect(found.problems[0]?.next).toMatch(/^check each node's log/);
  });
});

describe('backup status', () => {
  const backup = (changes: Partial<NonNullable<Health['backup']>> = {}) => ({
    store: 's3://b/p',
    keyFingerprint: null,
    state: 'standby' as const,
    newestMs: null,
    behindMs: 0,
    trouble: null,
    provedMs: null,
    restoreMs: null,
    proofTrouble: null,
    ...changes,
  });
  const copying = backup({ state: 'copying', newestMs: 1_000_000 });
  const statusOf = (...backups: (Health['backup'] | string)[]) =>
    summariseBackup(
      createSurvey(
        ...backups.map((it, i) =>
          typeof it === 'string' ? it : health(i, { backup: it, clockMs: 1_007_000, protocol: 6 }),
        ),
      ),
    );

  test('is healthy if one node writes the backup and the others stand by', () => {
    const proof = { provedMs: 900_000, restoreMs: 4000 };
    expect(statusOf(copying, backup(), backup(proof))).toMatchObject({
      verdict: 'healthy',
      ageMs: 7000,
      behindMs: 0,
      copiedBy: 'n0:1',
      proved: new Date(900_000).toISOString(),
      restoreMs: 4000,
      problems: [],
    });
  });

  test('is degraded if a node lacks --backup, uses another store, or failed a verification', () => {
    expect(statusOf(copying, null, 'no answer')).toMatchObject({
      verdict: 'degraded',
      problems: [{ at: ['n1:1'], what: expect.stringContaining('without --backup') }],
    });
    expect(statusOf(copying, backup({ store: '/mnt' })).problems).toMatchObject([
      { what: expect.stringContaining('s3://b/p, /mnt') },
    ]);
    expect(statusOf(copying, backup({ proofTrouble: 'no' }))).toMatchObject({
      verdict: 'degraded',
      problems: [{ at: ['n1:1'], what: 'no' }],
    });
    expect(statusOf({ ...copying, behindMs: 20_000 }).verdict).toBe('degraded');
  });

  test('reports the oldest missing change, although a restarted node knows only later ones', () => {
    const failing = (behindMs) => backup({ state: 'failing', trouble: 'no', behindMs });
    const restarted = { ...copying, behindMs: 2000 };
    expect(statusOf(restarted, failing(5000)).behindMs).toBe(5000);
    // A node that has failed for longer than the age of the newest copy adds only that age.
    expect(statusOf(restarted, failing(60_000)).behindMs).toBe(7000);
    expect(statusOf(copying, failing(60_000)).behindMs).toBe(0);
  });

  test('shows a warning about the set-up, and stays healthy', () => {
    expect(statusOf(copying, { ...copying, warning: 'not shared' })).toMatchObject({
      verdict: 'healthy',
      warning: 'not shared',
    });
  });

  test('ignores replicas, which have no --backup', () => {
    const replica = { source: 'n0:1', ageMs: 300 };
    const one = health(1, { replica, protocol: 6 });
    const member = health(0, { backup: copying, protocol: 6 });
    expect(summariseBackup(createSurvey(member, one))).toMatchObject({ verdict: 'healthy' });
    expect(summariseBackup(createSurvey('no answer', one))).toMatchObject({
      verdict: 'unhealthy',
      problems: [{ what: expect.stringContaining('no member responds') }],
    });
  });

  test('is unhealthy if no node writes the backup, and reports a shared problem once', () => {
    const failing = backup({ state: 'failing', trouble: 'mount it', behindMs: 5000 });
    expect(statusOf(failing, failing)).toMatchObject({
      verdict: 'unhealthy',
      problems: [{ at: ['n0:1', 'n1:1'], what: 'mount it' }],
    });
    expect(statusOf(null, null)).toMatchObject({ verdict: 'unhealthy', store: null });
    expect(summariseBackup(createSurvey(health(0))).problems).toMatchObject([
      { what: expect.stringContaining('upgrade') },
    ]);
  });
});

test('status reports clock skew and members that do not respond to the survey', () => {
  const seen = (aheadMs) => ({ aheadMs, uncertaintyMs: 100 });
  clocks.push(seen(0), seen(42_200), seen(-150));
  const found = summariseCluster(createSurvey(health(0), health(1), health(2)));
  clocks.length = 0;
  expect(found.verdict).toBe('degraded');
  expect(found.members.map(({ clockAheadMs }) => clockAheadMs)).toEqual([0, 42_000, 0]);
  expect(found.problems).toMatchObject([
    { name: 'clock-differs', at: 'n1:1', next: 'at n1:1: `timedatectl status`' },
  ]);
  const missing = summariseCluster(createSurvey(health(0), health(1), 'connection refused'));
  expect(missing.problems).toMatchObject([{ name: 'no-answer' }]);
});

test('status explains why a node does not respond and how to bring it back', () => {
  const silent = three.map((one, i) => (i === 2 ? { ...one, silentMs: 9000 } : one));
  const leader = health(0, {
    members: silent,
    replicas: [{ address: 'n3:1', index: logIndex(9) }],
  });
  const found = summariseCluster(
    createSurvey(leader, health(1), 'connection refused', 'no answer'),
  );
  expect(found.problems).toMatchObject([
    {
      name: 'voter-silent',
      cause: `voter ${idC} at n2:1 (connection refused) is unresponsive`,
      next: expect.stringMatching(/^at n2:1: `systemctl restart doozerd`; .*`journalctl /),
    },
    { name: 'no-answer', cause: 'the replica at n3:1 does not respond: no answer' },
  ]);
  // The node lost its data directory and rejoined under a new id.
  const rejoined = member(idD, 2, { part: 'spare', slot: null });
  const ownHealth = health(2, { nodeId: idD });
  const { problems } = summariseCluster(
    createSurvey(health(0, { members: [...silent, rejoined] }), health(1), ownHealth),
  );
  expect(problems).toMatchObject([
    { next: `if it is permanently lost, run \`doozer kick ${idC}\`` },
  ]);
  // The leader has just heard from the node, so it is running or has only just stopped.
  const heard = summariseCluster(createSurvey(health(0), health(1), 'network is unreachable'));
  expect(heard.problems[0]?.next).toMatch(/^retry, .*is unreachable from here/);
});

test('status does not advise restarting a node that is loading its data', () => {
  const loading = 'the node is loading its data';
  const members = three.map((one, i) => (i === 2 ? { ...one, silentMs: 9000 } : one));
  const leader = health(0, { members, replicas: [{ address: 'n3:1', index: logIndex(9) }] });
  const surveys = [
    createSurvey(leader, health(1), loading, loading),
    createSurvey(health(0, { role: 'follower', leader: null }), loading, loading),
  ];
  const advice = surveys.flatMap((one) => summariseCluster(one).problems.map(({ next }) => next));
  expect(advice).toEqual(Array(3).fill(expect.stringMatching(/^at n\d:1: wait/)));
  expect(advice.join()).not.toContain('systemctl restart');
});

test('status advises a removal only if the leader reports the member as unresponsive', () => {
  const advise = (silentMs: number, changes = {}, isLeaderReached = true) => {
    const members = [...three, member(idD, 3, { part: 'spare', slot: null, silentMs })];
    const [leader, ...others] = [0, 1, 2].map((i) => health(i, { members, ...changes }));
    const survey = createSurvey(isLeaderReached ? leader : 'no answer', ...others, 'no answer');
    return JSON.stringify(summariseCluster(survey).problems);
  };
  // The leader removes a spare by itself, after which the command would fail.
  expect(advise(9000)).toContain(`--member-timeout; only if that is 0, run \`doozer kick ${idD}`);
  expect(advise(2000)).not.toContain('kick');
  expect(advise(9000, { timeoutScale: 100 })).not.toContain('kick');
  // A follower never hears from a spare.
  expect(advise(9000, {}, false)).not.toContain('kick');
  // Two members that list the same address may both be running.
  const twins = [...three, member(idD, 2, { part: 'spare', slot: null })];
  const responses = [health(0, { members: twins }), health(1), health(2, { nodeId: idD })];
  expect(summariseCluster(createSurvey(...responses)).problems).toMatchObject([
    { next: expect.stringContaining('is unreachable from here') },
  ]);
});

test('status advises a new machine only for a slot that no running node is about to fill', () => {
  const members = three.slice(0, 2);
  const joining = health(2, { life: 'joining', leader: null, members: [] });
  const advise = (emptySlots: string[]) =>
    summariseCluster(
      createSurvey(health(0, { members, emptySlots }), health(1, { members }), joining),
    ).problems.map(({ next }) => next);
  expect(advise(['2'])).toEqual([expect.stringMatching(/^wait for n2:1 to join/)]);
  expect(advise(['2', '3'])).toEqual([expect.stringMatching(/^on a new machine/)]);
});

test('status is healthy between heartbeats that are 10 s apart', () => {
  const members = three.map((one, i) => ({ ...one, silentMs: i === 0 ? 0 : 9000 }));
  const leader = health(0, { members, timeoutScale: 100 });
  const found = summariseCluster(createSurvey(leader, health(1), health(2)));
  expect(found).toMatchObject({ verdict: 'healthy', problems: [] });
});

test.each([
  [1, [expect.stringContaining(`doozer kick ${idC}`)]],
  [100, []],
])('members judges 9 s of silence by the timeout scale %i', async (timeoutScale, expected) => {
  const members = [...three.slice(0, 2), member(idC, 2, { silentMs: 9000 })];
  const client = {
    admin: { health: async () => health(0, { members, timeoutScale }) },
    [Symbol.asyncDispose]: async () => {},
  };
  const [connect, notices] = [async () => client, []];
  const printNotice = (line) => notices.push(line);
  const context = { uri: 'doozer:?ca=n0:1', connect, connectTo: connect, print() {}, printNotice };
  await membersCommand(context, []);
  expect(notices).toEqual(expected);
});

test('the connection to the leader allows for the round trip to the first node', async () => {
  const roundTripMs = 400;
  const follower = { admin: { health: () => delay(roundTripMs, health(1)) } };
  const timeouts: number[] = [];
  const connectTo = async (_address: string, timeoutMs: number) => {
    timeouts.push(timeoutMs);
    return { admin: { health: async () => health(0) }, [Symbol.asyncDispose]: async () => {} };
  };
  await getLeaderView({ connect: async () => follower, connectTo });
  expect(timeouts[0]).toBeGreaterThan(7 * roundTripMs);
});

test('status finds the only node with data behind a name that leads to an empty one', async () => {
  const empty = health(1, { nodeId: idD, role: 'follower', leader: null, term: 0, members: [] });
  const survivor = health(0, { role: 'follower', leader: null });
  const nodes = { 'localhost:1': empty, 'n1:1': empty, '127.0.0.1:1': survivor, 'n0:1': survivor };
  const connectTo = async (address: string) => {
    if (!nodes[address]) throw new ClusterError('ERR_UNREACHABLE', 'connection refused');
    return { admin: { health: async () => nodes[address] }, [Symbol.asyncDispose]: async () => {} };
  };
  const context = { uri: 'doozer:?ca=localhost:1', connect: () => connectTo('n1:1'), connectTo };
  const [problem] = summariseCluster(await surveyCluster(context)).problems;
  expect(problem.cause).toContain('1 of 3 voters is up to date');
  expect(problem.next).toMatch(/^at n1:1: check that the data's disk is mounted/);
  expect(problem.next).toMatch(/permanently lost, .*`doozerd new-epoch --config FILE DIR`/);
});

test('status finds the node behind a name whose old data keeps it from filling a slot', async () => {
  const leader = health(0, { emptySlots: ['2'], members: [member(idA, 0)] });
  const old = health(1, { nodeId: idD, members: [member(idD, 1)] });
  const nodes = { 'localhost:1': leader, 'n0:1': leader, '127.0.0.1:1': old };
  const connectTo = async (address: string) => {
    if (!nodes[address]) throw new ClusterError('ERR_UNREACHABLE', 'connection refused');
    return { admin: { health: async () => nodes[address] }, [Symbol.asyncDispose]: async () => {} };
  };
  const context = { uri: 'doozer:?ca=localhost:1', connect: () => connectTo('n0:1'), connectTo };
  const [problem] = summariseCluster(await surveyCluster(context)).problems;
  expect(problem).toMatchObject({
    name: 'two-clusters',
    next: expect.stringContaining('127.0.0.1:1'),
  });
});

test('status is degraded if two clusters have the same name', () => {
  const other = health(1, { nodeId: idD, members: [member(idD, 1)], commitIndex: logIndex(900) });
  const best = health(0, { members: [member(idA, 0)] });
  const found = summariseCluster(createSurvey(best, other));
  expect(found).toMatchObject({ verdict: 'degraded', commitIndex: 100 });
  expect(found.problems[0]?.cause).toContain('another one called "t" responds at n1:1');
});

test('status blames the leader if its clock differs from the others', () => {
  const blamed = (...offsets: number[]) => {
    clocks.push(...offsets.map((aheadMs) => ({ aheadMs, uncertaintyMs: 100 })));
    const members = three.slice(0, offsets.length);
    const found = summariseCluster(createSurvey(...offsets.map((_, i) => health(i, { members }))));
    clocks.length = 0;
    return found.problems.filter(({ name }) => name === 'clock-differs').map(({ at }) => at);
  };
  expect(blamed(3_600_000, 0, 50)).toEqual(['n0:1']);
  // This machine's clock only breaks ties.
  expect(blamed(0, -3_600_000, -3_600_000)).toEqual(['n0:1']);
  expect(blamed(3_600_000, 0)).toEqual(['n0:1']);
  expect(blamed(3_600_000, 0, -3_600_000)).toEqual(['n0:1', 'n2:1']);
});

describe.each([
  ['staging', 'other-cluster'],
  ['t', 'two-clusters'],
])("a node of another cluster called %s at a member's address", (clusterName, name) => {
  const stranger = health(2, {
    ...{ clusterName, nodeId: idD, role: 'leader', term: term(99), members: [member(idD, 2)] },
    replicas: [{ address: 'theirs:1', index: logIndex(1) }],
  });

  test.each([
    [0, 'is unreachable from here'],
    [2000, `^start ${idC} .* another address$`],
    [9000, `^start ${idC} .* another address; .*doozer kick ${idC}`],
  ])('is reported after %i ms, with advice that spares it', (silentMs, advice) => {
    const members = [...three.slice(0, 2), member(idC, 2, { silentMs })];
    const found = summariseCluster(createSurvey(health(0, { members }), health(1), stranger));
    expect(found).toMatchObject({ cluster: 't', verdict: 'degraded', leader: idA, replicas: [] });
    expect(found.problems).toMatchObject([
      { name, next: expect.stringMatching(/leave (it|that cluster) running/) },
      { next: expect.stringMatching(advice) },
    ]);
  });

  test('is not mistaken for the cluster if it responds first', () => {
    const responses = new Map(
      [stranger, health(0), health(1)].map((it) => [it.address, { kind: 'health', health: it }]),
    );
    expect(toSurvey(stranger, responses, ['n0:1', 'n1:1', 'n2:1'])).toMatchObject({
      freshestHealth: { nodeId: idA },
      isConnectedToOtherCluster: true,
    });
  });
});

test('status names every node that an upgrade is waiting for', () => {
  const readers = (...is: number[]) => is.map((i) => ({ address: `n${i}:1`, index: logIndex(9) }));
  const replica = (i: number, protocol: number, replicas = readers()) =>
    health(i, { nodeId: idD, protocol, replicas, replica: { source: 'n0:1', ageMs: 0 } });
  const summarise = (upgradeWaits: boolean, protocolOfC: number) =>
    summariseCluster(
      createSurvey(
        health(0, { upgradeWaits }),
        health(1, { replicas: readers(3) }),
        health(2, { protocol: protocolOfC }),
        replica(3, 3, readers(4, 5)),
        replica(4, 2),
        'no response',
      ),
    );
  const replicas = [
    'the replica at n4:1 runs the older release 0.1.0',
    'the release of the replica at n5:1 is unknown (no response)',
  ];
  expect(summarise(true, 3)).toMatchObject({ upgradeWaits: false, upgradeBlockers: replicas });
  expect(summarise(false, 2).upgradeBlockers).toEqual([
    `${idC} at n2:1 runs the older release 0.1.0`,
    ...replicas,
  ]);
  expect(summarise(false, 3).upgradeBlockers).toEqual([]);
});

test('status adds up the rejected configurations, and counts a node with two addresses once', () => {
  const survey = createSurvey(
    health(0, { configRejections: 1, replicas: [{ address: 'n3:1', index: logIndex(9) }] }),
    health(1, { configRejections: 2 }),
    health(2, { configRejections: null }),
    health(3, { configRejections: 4, nodeId: idD, replica: { source: 'n0:1', ageMs: 0 } }),
  );
  survey.responsesByAddress.set('alias:1', survey.responsesByAddress.get('n1:1'));
  expect(summariseCluster(survey)).toMatchObject({ configRejections: 7, verdict: 'healthy' });
});

test('status is unhealthy for a cluster that a newer epoch has superseded', () => {
  const superseded = { name: 'superseded', cause: 'c', next: 'n' };
  const found = summariseCluster(
    createSurvey(health(0, { alarms: [superseded] }), health(1), health(2)),
  );
  expect(found).toMatchObject({ verdict: 'unhealthy', writes: false, problems: [superseded] });
});

test("status does not advise stopping a superseded cluster's successor", () => {
  const alarms = [{ name: 'superseded', cause: 'c', next: 'n' }];
  const successor = health(1, { nodeId: idD, members: [member(idD, 1)] });
  const old = health(0, { alarms, members: [member(idA, 0)] });
  expect(summariseCluster(createSurvey(old, successor)).problems).toMatchObject(alarms);
});

test("status does not advise repairing a superseded cluster whose successor has a member's address", () => {
  const alarms = [{ name: 'superseded', cause: 'c', next: 'n' }];
  const successor = health(2, { nodeId: idD, members: [member(idD, 2)] });
  const { problems } = summariseCluster(createSurvey(health(0, { alarms }), health(1), successor));
  expect(problems.map(({ next }) => next)).toEqual([
    expect.stringMatching(/^if n2:1 is the successor .* move their data directories aside/),
    'n',
  ]);
});

test('status is unhealthy if the leader cannot commit its entries', () => {
  const stuck = health(0, { uncommittedMs: 12_000 });
  const found = summariseCluster(createSurvey(stuck, health(1), health(2)));
  expect(found).toMatchObject({ verdict: 'unhealthy', writes: false, leader: idA });
  expect(found.why).toEqual(['writes are not being committed']);
});

test('wraps text to 80 columns without breaking commands', () => {
  const command = `doozerd ${'x'.repeat(90)}`;
  const text = wrapText(`${'word '.repeat(30)}: \`${command}\`; and more`, 10);
  const lines = text.split('\n').map((line) => line.trimEnd());
  expect(lines.filter((line) => line.length > 80)).toEqual([`${' '.repeat(14)}${command}`]);
  expect(lines.at(-1)).toBe(`${' '.repeat(10)}and more`);
});

describe('finding a member', () => {
  test('accepts an id, a unique id prefix, or an address', () => {
    expect(findMember(idB, { members: three }).id).toBe(idB);
    expect(findMember('ab', { members: three }).id).toBe(idB);
    expect(findMember('n2:1', { members: three }).id).toBe(idC);
    const usual = member(idD, 3, { address: 'db1.example:8046' });
    expect(findMember('DB1.example', { members: [...three, usual] }).id).toBe(idD);
  });

  test('prefers the member that fits the command if two members share an address', () => {
    const gone = member(idC, 1, { part: 'spare', silentMs: 7000 });
    const both = [gone, ...three.slice(0, 2)];
    expect(findMember('n1:1', { members: both }, (one) => one.part === 'voter').id).toBe(idB);
    expect(() => findMember('n1:1', { members: both })).toThrow(
      `is ambiguous: it matches ${idC} at n1:1, unresponsive for 7s, ${idB} at n1:1; give the id`,
    );
  });

  test.each([
    ['A', `"A" is ambiguous: it matches ${idA} at n0:1, ${idB} at n1:1`],
    ['', 'is ambiguous'],
    ['X', `no member "X"; the members are ${idA} at n0:1`],
  ])('rejects %j and lists the candidates', (text, words) => {
    expect(() => findMember(text, { members: three })).toThrow(words);
  });
});

test('requires a majority of the resulting voters to respond, unless forced', () => {
  const silent = [member(idA, 0), member(idB, 1, { silentMs: 5000 })];
  const plain = { lifts: () => false, optionFor: () => '--force' };
  const forced = { ...plain, lifts: (doubt) => doubt === 'no-majority' };
  expect(() => checkQuorum('kick X', silent, {}, plain)).toThrow(
    `cannot kick X: 2 of the resulting 2 voters must respond, but ${idB} at n1:1 is unresponsive; use --force`,
  );
  checkQuorum('kick X', silent, {}, forced);
  checkQuorum('kick X', silent, { timeoutScale: 100 }, plain);
  checkQuorum('kick X', [...silent, member(idC, 2)], {}, plain);
  expect(() => checkQuorum('kick X', [], {}, forced)).toThrow('no voters would remain');
});

test('formats sizes, times and tables for display', () => {
  expect([null, 0, 1023, 1536, 200 * 2 ** 30].map(formatByteSize)).toEqual([
    '-',
    '0 B',
    '1023 B',
    '1.5 KiB',
    '200 GiB',
  ]);
  expect([null, -5000, 999, 61_000, 3_700_000, 90_000_000].map(formatElapsed)).toEqual([
    '-',
    '0s',
    '0s',
    '1m1s',
    '1h1m',
    '1d1h',
  ]);
  expect(
    formatTable([
      ['a', 'b'],
      ['long', 'x'],
    ]),
  ).toBe('a     b\nlong  x\n');
});

describe('on a real cluster', () => {
  const testNodes = new TestNodes();
  let all: Daemon[] = [];
  beforeAll(async () => {
    const first = await testNodes.start('0');
    all = [first];
    for (const name of ['1', '2'])
      all.push(await testNodes.start(name, { attach: [first.address] }));
  });
  afterAll(() => testNodes.end());

  const addressOf = (i: number): string => all[i]?.address ?? '';
  async function run(...words: string[]) {
    const uri = `doozer:?${all.map(({ address }) => `ca=${address}`).join('&')}`;
    const terminal = new FakeTerminal('', { DOOZER_URI: uri });
    const status = await doozer(words, terminal);
    return { status, output: terminal.output, errors: terminal.errors };
  }
  const json = async (...words: string[]) => {
    const { output } = await run('-json', ...words);
    return output
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line));
  };

  test('promote, transfer, demote and kick each take effect before they return', async () => {
    const [own] = await json('members');
    expect(own).toMatchObject({ part: 'leader', slot: '0' });
    await withEnoughTime(2000, async (ms) => {
      const typo = await run('-t', `${ms}ms`, 'promote', '127.0.0.1:1');
      expect(typo).toMatchObject({ status: 2, output: '' });
      expect(typo.errors).toMatch(
        /^doozer: waiting for 127.0.0.1:1 to join .*\nError: no member "127/,
      );
    });
    expect((await run('promote', addressOf(1), '--', '--force')).errors).toContain(
      'must not begin with a dash',
    );
    expect(await run('promote', addressOf(1))).toMatchObject({
      status: 0,
      errors: expect.stringContaining('Two voters cannot tolerate a failure') as string,
    });
    // This timeout exceeds the longest delay of a timer.
    expect(await json('-t', '30d', 'promote', addressOf(2))).toEqual([
      expect.objectContaining({ address: addressOf(2), slot: '2', instead: null, voters: 3 }),
    ]);
    expect(await run('promote', addressOf(2))).toMatchObject({ status: 1, output: '' });

    const [led] = await json('transfer', addressOf(1));
    expect(led.before).toBe(own.node);
    expect((await run('transfer', led.leader)).output).toBe(
      `${led.leader} is already the leader\n`,
    );

    const [found] = await json('status');
    expect(found).toMatchObject({ cluster: 'test', leader: led.leader, verdict: 'healthy' });
    expect(found.members.map(({ slot }: { slot: string }) => slot)).toEqual(['0', '1', '2']);
    expect((await run('status')).output).toMatch(
      /^cluster test is healthy\n\nwrites +are committed, .*\ncan fail +1 of 3 voters/,
    );

    // Demoting the leader transfers its leadership first.
    expect(await json('demote', led.leader)).toEqual([
      expect.objectContaining({ demoted: led.leader, slot: '1', voters: 2 }),
    ]);
    expect(await run('demote', led.leader)).toMatchObject({ status: 1 });
    expect(await run('transfer', led.leader)).toMatchObject({
      status: 2,
      errors: `Error: ${led.leader} is not a voter, so it cannot become the leader\n`,
    });
    // Promote the node into a slot that another voter occupies.
    const [instead] = await json('promote', led.leader, '2');
    expect(instead).toMatchObject({ slot: '2', voters: 2 });
    expect(instead.instead).not.toBeNull();
    const kicked = await run('-json', 'kick', instead.instead);
    expect(JSON.parse(kicked.output)).toMatchObject({ kicked: instead.instead, emptySlot: null });
    expect(kicked.errors).toContain('If its process is still running');
  });

  test('sets the log level of one node or all nodes, and rejects an invalid level', async () => {
    expect(await json('log-level', 'debug', addressOf(0))).toEqual([
      expect.objectContaining({ address: addressOf(0), level: 'debug' }),
    ]);
    expect(all[0]?.logLevel()).toBe('debug');
    await run('log-level', 'error', 'all');
    expect(all[0]?.logLevel()).toBe('error');
    expect(all[1]?.logLevel()).toBe('error');
    expect(await run('log-level', 'loud')).toMatchObject({
      status: 2,
      errors: 'Error: invalid log level "loud": expected one of error, info, debug\n',
    });
  });
});

test('kick does not warn of two voters if a spare is ready @slow', async () => {
  const testNodes = new TestNodes();
  onTestFinished(() => testNodes.end());
  // This stretches the time for which the spare counts as ready to a minute.
  const timing = { tickMs: 50, heartbeatTicks: 2, electionTimeoutTicks: 1200 };
  const { address } = await testNodes.start('0', { timing });
  const run = async (...words: string[]) => {
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}` });
    expect(await doozer(['-t', '60s', ...words], terminal)).toBe(0);
    return terminal.errors;
  };
  const [second, third, spare] = await Promise.all(
    ['1', '2', '3'].map((name) => testNodes.start(name, { timing, attach: [address] })),
  );
  for (const voter of [second, third]) await run('promote', voter.address);
  await third.stop();
  const notices = await run('kick', third.address);
  expect(notices).toContain(`The spare at ${spare.address} is ready to take the slot.`);
  expect(notices).not.toContain('Two voters');
});

test('with secrets, changes need write permission and status needs read permission', async () => {
  const testNodes = new TestNodes();
  try {
    const node = await testNodes.start('0', { secrets: { rw: 'w', ro: 'r' } });
    const run = async (secret: string, ...words: string[]) => {
      const uri = `doozer:?ca=${node.address}${secret === '' ? '' : `&sk=${secret}`}`;
      const terminal = new FakeTerminal('', { DOOZER_URI: uri });
      return [await doozer(words, terminal), terminal.errors];
    };
    const denied = [2, expect.stringMatching(/^Error: permission denied: .*ERR_ACCESS_DENIED/)];
    expect(await run('', 'status')).toEqual(denied);
    expect(await run('r', 'status')).toEqual([0, '']);
    expect(await run('r', 'log-level', 'debug')).toEqual(denied);
    expect(await run('r', 'log-level')).toEqual([0, '']);
    expect(await run('w', 'log-level', 'error')).toEqual([0, '']);
  } finally {
    await testNodes.end();
  }
});
