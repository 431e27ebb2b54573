// Fake health responses for a three-node cluster.
import { logIndex, nodeId, revision, term } from '../../src/base/index.ts';
import type { Health } from '../../src/client/index.ts';
import {
  type ClockOffset,
  type NodeResponse,
  toSurvey,
} from '../../src/operations/status/survey.ts';

export const idA = nodeId('AAAAAAAAAAAAAAAA');
export const idB = nodeId('ABAAAAAAAAAAAAAA');
export const idC = nodeId('CAAAAAAAAAAAAAAA');
export const idD = nodeId('DAAAAAAAAAAAAAAA');

type Member = Health['members'][number];
export const member = (id: Member['id'], i: number, changes: Partial<Member> = {}): Member => ({
  id,
  address: `n${i}:1`,
  part: 'voter',
  slot: String(i),
  silentMs: 0,
  matchedIndex: logIndex(90),
  behindMs: 0,
  flow: 'replicate',
  ...changes,
});
export const three = [member(idA, 0), member(idB, 1), member(idC, 2)];

export const health = (i: number, changes: Partial<Health> = {}): Health => ({
  nodeId: three[i]?.id ?? idA,
  boot: 1 as Health['boot'],
  address: `n${i}:1`,
  version: '0.1.0',
  life: 'ready',
  role: i === 0 ? 'leader' : 'follower',
  leader: idA,
  term: term(3),
  commitIndex: logIndex(100),
  appliedIndex: logIndex(100),
  revision: revision(80),
  clusterName: 't',
  uptimeMs: 1000,
  logLevel: 'info',
  protocol: 3,
  changePending: false,
  serves: true,
  members: three,
  emptySlots: [],
  alarms: [],
  diskFreeBytes: 1,
  dataBytes: 1,
  uncommittedMs: 0,
  sinceCommitMs: 300,
  syncMs: 5,
  clockMs: null,
  backup: null,
  upgradeWaits: null,
  replica: null,
  replicas: null,
  oldSecrets: null,
  memory: null,
  etcd: null,
  disk: null,
  etcdHistoryCutoffMs: null,
  historyCapacity: null,
  program: null,
  timeoutScale: null,
  directoryUsage: null,
  etcdMirror: null,
  optionalSecurity: null,
  configRejections: null,
  anonymousAccess: null,
  recordedReplicas: null,
  ...changes,
});

/** The clock offset of each responding node, by index. Empty by default. */
export const clocks: ClockOffset[] = [];

export const createSurvey = (...healths: (Health | string)[]) => {
  const answers = new Map<string, NodeResponse>(
    healths.map((it, i) => [
      `n${i}:1`,
      typeof it === 'string'
        ? { kind: 'none', reason: it }
        : { kind: 'health', health: it, clockOffset: clocks[i] ?? null },
    ]),
  );
  const first = healths.find((it) => typeof it !== 'string') ?? health(0);
  return toSurvey(first, answers, [...answers.keys()]);
};
