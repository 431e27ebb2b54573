// @slow
// Puts a node into every state in which it cannot serve, and checks everything that reports on it.
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { conditions } from '../../../src/core/health/node-evaluation.ts';
import type { Command } from '../../../src/core/tree/index.ts';
import { summariseCluster } from '../../../src/operations/status/cluster-status.ts';
import type { Node, NodeStatus } from '../../../src/server/node/index.ts';
import { Cluster } from '../../support/cluster.ts';
import { eventually } from '../../support/until.ts';
import { ProbedNode } from './probed-node.ts';

/** What the probes report for each kind of obstacle. `fails` stands for 503 with the state's name. */
const outcomes = {
  nothing: { ready: 'ok', etcd: 'ok', local: 'ok', unary: 'ok', stream: 'open' },
  all: { ready: 'fails', etcd: 'fails', local: 'fails', unary: 'rejected', stream: 'ended' },
  cluster: { ready: 'fails', etcd: 'fails', local: 'ok', unary: 'rejected', stream: 'ended' },
  freshness: { ready: 'fails', etcd: 'fails', local: 'ok', unary: 'ok', stream: 'ended' },
  'new-clients': { ready: 'fails', etcd: 'fails', local: 'ok', unary: 'ok', stream: 'open' },
  etcd: { ready: 'ok', etcd: 'fails', local: 'fails', unary: 'rejected', stream: 'open' },
  'etcd-writes': {
    ready: 'ok',
    etcd: 'fails',
    local: 'ok',
    unary: 'ok',
    stream: 'etcdserver: all keys were replaced from a snapshot of etcd; read them again',
  },
  'some-values': { ready: 'fails', etcd: 'ok', local: 'ok', unary: 'ok', stream: 'open' },
  'new-data': { ready: 'ok', etcd: 'ok', local: 'ok', unary: 'ok', stream: 'open' },
} as const;

type Fixture = { readonly cluster: Cluster; readonly node: Node; readonly probed: ProbedNode };

type State = {
  /** The obstacle, or `null` for a node that serves. */
  readonly name: string | null;
  readonly blocks: keyof typeof outcomes;
  /** The voters. The first is the leader, and the last is probed. Defaults to `ABC`. */
  readonly voters?: string;
  /** The verdict of `doozer status`. Defaults to `degraded`. */
  readonly verdict?: string;
  /** True if only the etcd port knows of the state. */
  readonly isEtcdOnly?: boolean;
  readonly enter: (fixture: Fixture) => unknown;
};

function overrideStatus(node: Node, changes: Partial<NodeStatus>): void {
  const status = node.status.bind(node);
  vi.spyOn(node, 'status').mockImplementation(() => ({ ...status(), ...changes }));
}

async function commit(cluster: Cluster, command: Command): Promise<void> {
  const outcome = cluster.propose('A', command);
  await cluster.until(() => outcome.value !== null, `${command.kind} is applied`);
  await cluster.converge();
}

const hangDisk =
  (letter: string) =>
  async ({ cluster }: Fixture) => {
    cluster.store(letter).isStuck = true;
    cluster.set('A', '/a', 'x');
    await cluster.run(limits.memberUnresponsiveMs + 100);
  };

const damageValues =
  (damage: Partial<NodeStatus['valueDamage']>) =>
  ({ node }: Fixture) =>
    overrideStatus(node, { valueDamage: { ...node.status().valueDamage, ...damage } });

async function startMirror({ cluster, node }: Fixture) {
  await commit(cluster, { kind: 'etcd', action: { kind: 'importBegin' } });
  const { importId } = node.view().etcd;
  const action = { kind: 'mirrorStart', importId, revision: 5, record: '{}' } as const;
  await commit(cluster, { kind: 'etcd', action });
}

const supersede = ({ node }: Fixture) => node.setSuperseded('restored elsewhere');

// biome-ignore format: the table is easier to read with one state per row.
const states: readonly State[] = [
  { name: null, blocks: 'nothing', verdict: 'healthy', enter: () => {} },
  { name: 'stopped', blocks: 'all', enter: ({ cluster }) => cluster.kill('C') },
  { name: 'draining', blocks: 'new-clients', enter: ({ node }) => node.drain() },
  { name: 'joining', blocks: 'cluster', enter: ({ node }) => overrideStatus(node, { phase: 'joining' }) },
  { name: 'condemned', blocks: 'all', enter: ({ node }) => vi.spyOn(node, 'isServing').mockReturnValue(false) },
  { name: 'superseded', blocks: 'cluster', enter: supersede },
  { name: 'superseded', blocks: 'cluster', voters: 'A', verdict: 'unhealthy', enter: supersede },
  { name: 'certificate-expired', blocks: 'new-clients',
    enter: ({ probed }) => probed.host.alarms.raise({ name: 'certificate-expired', cause: 'c', next: 'n' }) },
  { name: 'disk-stalled', blocks: 'cluster', enter: hangDisk('C') },
  { name: 'disk-stalled', blocks: 'cluster', voters: 'A', verdict: 'unhealthy', enter: hangDisk('A') },
  { name: 'no-leader', blocks: 'cluster', enter: ({ cluster }) => { cluster.isolate('C'); return cluster.run(3000); } },
  { name: 'awaiting-seeds', blocks: 'cluster', voters: 'A', verdict: 'unhealthy', enter: ({ node }) => overrideStatus(node, { missingVoterCount: 1 }) },
  { name: 'reserved-files', blocks: 'cluster', voters: 'A', verdict: 'unhealthy',
    enter: ({ cluster, node }) => { cluster.fail.add('A'); vi.spyOn(node, 'view').mockReturnValue({ ...node.view(), behaviourVersion: 2, directories: new Map([['/ctl/keys', null]]) }); } },
  { name: 'catching-up', blocks: 'freshness', enter: ({ node }) => vi.spyOn(node, 'stateAgeMs').mockReturnValue(null) },
  { name: 'behind', blocks: 'cluster', enter: ({ node }) => vi.spyOn(node, 'stateAgeMs').mockReturnValue(limits.memberUnresponsiveMs) },
  { name: 'etcd-importing', blocks: 'etcd', enter: ({ cluster }) => commit(cluster, { kind: 'etcd', action: { kind: 'importBegin' } }) },
  { name: 'etcd-starting', blocks: 'etcd', verdict: 'healthy', isEtcdOnly: true,
    enter: ({ cluster, node }) => { cluster.fail.add('C'); vi.spyOn(node, 'view').mockReturnValue({ ...node.view(), etcd: null }); } },
  { name: 'values-damaged', blocks: 'some-values', enter: damageValues({ lostCount: 1, lostNames: ['/a'] }) },
  { name: 'repairing-values', blocks: 'some-values', enter: damageValues({ isRepairing: true }) },
  { name: 'disk-full', blocks: 'new-data', enter: ({ node }) => overrideStatus(node, { isDiskFull: true }) },
  { name: 'memory-full', blocks: 'new-data', voters: 'A', verdict: 'unhealthy',
    enter: ({ node }) => overrideStatus(node, { memory: { usedBytes: 9, quotaBytes: 9, limitedBy: node.id } }) },
  { name: 'disk-quota-full', blocks: 'new-data', voters: 'A', verdict: 'unhealthy',
    enter: ({ node }) => overrideStatus(node, { disk: { usedBytes: 9, quotaBytes: 9, limitedBy: node.id } }) },
  { name: 'etcd-mirror', blocks: 'etcd-writes', verdict: 'healthy', enter: startMirror },
];

test('the table covers every obstacle', () => {
  expect([...new Set(states.flatMap(({ name }) => name ?? []))]).toEqual(
    conditions.map(({ name }) => name),
  );
});

test.each(states.map((state) => ({ voters: 'ABC', verdict: 'degraded', ...state })))(
  'all reports agree on the state $name among the voters $voters',
  async ({ name, blocks, voters, verdict, isEtcdOnly, enter }) => {
    const cluster = await Cluster.of(voters, { controller: { silenceMs: 60_000 } });
    await commit(cluster, { kind: 'etcd', action: { kind: 'enable', historyBytesMax: 2 ** 30 } });
    await cluster.run(200);
    const nodes = [...voters].map(
      (it) => new ProbedNode(cluster.node(it), cluster.clock, `${it}:8046`),
    );
    const probed = nodes.at(-1) as ProbedNode;
    const client = await probed.listen();
    client.headers.hasleader = 'true';
    const watch = client.stream('watch').send({ createRequest: { key: 'k' } });
    let stream = 'open';
    void watch.ended.then((error) => {
      stream = error?.message === 'etcdserver: no leader' ? 'ended' : `${error?.message}`;
    });
    await eventually(async () => {
      await cluster.run(limits.tickMs);
      expect(watch.responses).toMatchObject([{ created: true }]);
    });

    await enter({ cluster, node: probed.node, probed });
    await cluster.run(limits.etcdLeaderlessMs + 500);

    const words = name?.replaceAll('-', ' ');
    const outcome = outcomes[blocks];
    const toProbe = (result: string) => (result === 'fails' ? `503 ${words}` : result);
    const unlessFull = (result: string) => (blocks === 'new-data' ? '503 ALARM NOSPACE' : result);
    const unlessCorrupt = (failure: string, result: string) =>
      blocks === 'some-values' ? `503 ${failure}` : result;
    const healths = nodes.map((each) => each.health());
    const responsesByAddress = new Map(
      healths.map((health) => [
        health.address,
        { kind: 'health', health, clockOffset: null } as const,
      ]),
    );
    const status = summariseCluster({ freshestHealth: healths[0], responsesByAddress });
    // The response also shows that the client has received the end of the stream.
    const unary = await client.call('status').then(
      () => 'ok',
      () => 'rejected',
    );
    // A probe may wait for a read barrier.
    const probeEtcd = async (path: string) => {
      const result = probed.probe('etcd', path);
      while ((await Promise.race([result, setImmediate(null)])) === null)
        if (read.mock.calls.splice(0).length > 0) await cluster.run(100);
      return result;
    };
    const read = vi.spyOn(probed.node, 'read');
    expect({
      livez: [await probed.probe('main', '/livez'), await probeEtcd('/livez')],
      readyz: await probed.probe('main', '/readyz'),
      metric: await probed.metric('doozer_ready'),
      etcdReadyz: await probeEtcd('/readyz'),
      etcdLocalReadyz: await probeEtcd('/readyz?exclude=linearizable_read'),
      etcdHealth: await probeEtcd('/health'),
      etcdHealthWithoutSpace: await probeEtcd('/health?exclude=CORRUPT&exclude=NOSPACE'),
      etcdLocalHealth: await probeEtcd('/health?serializable=true'),
      unary,
      stream,
      verdict: status.verdict,
      state: status.members.at(-1)?.state,
      web: probed.webStatus().obstacle?.name ?? null,
    }).toEqual({
      livez: ['ok', 'ok'],
      readyz: toProbe(outcome.ready),
      metric: outcome.ready === 'ok' ? 1 : 0,
      etcdReadyz: unlessCorrupt(words, toProbe(outcome.etcd)),
      etcdLocalReadyz: unlessCorrupt(words, toProbe(outcome.local)),
      etcdHealth: unlessCorrupt('ALARM CORRUPT', unlessFull(toProbe(outcome.etcd))),
      etcdHealthWithoutSpace: toProbe(outcome.etcd),
      etcdLocalHealth: unlessFull(toProbe(outcome.local)),
      unary: outcome.unary,
      stream: outcome.stream,
      verdict,
      state: outcome.ready === 'ok' ? 'ready' : words,
      web: isEtcdOnly ? null : name,
    });
  },
);
